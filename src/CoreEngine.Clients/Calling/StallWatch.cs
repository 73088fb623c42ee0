using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Clients.Wire;
using CoreEngine.IO;

namespace CoreEngine.Clients.Calling;

/// <summary>Finds the services whose calls one replica leaves unanswered or keeps declining. Only
/// <see cref="HasStalled"/> is thread-safe.</summary>
/// <remarks>Any answer to a kind of call ends its wait, so a replica that works through a queue has not stalled.
/// </remarks>
internal sealed class StallWatch(SlowCalls slow)
{
    private const int TicksMax = 4;

    private readonly HashSet<CallKind> _answered = [];
    private readonly HashSet<CallKind> _declined = [];

    /// <summary>For how many ticks in a row each kind has had calls and no answer.</summary>
    private Dictionary<CallKind, int> _waits = [];
    private volatile string[] _stalled = [];

    internal bool HasStalled(string service) => Array.IndexOf(_stalled, service) >= 0;

    internal void Record(Attempt attempt, Reply reply)
    {
        if (!reply.HasDeclined)
        {
            _ = _answered.Add(attempt.Kind);
            slow.RecordAnswer(
                attempt.Kind, isPrompt: Ambient.TickCount - attempt.SentMs < TicksMax * Connection.TickMs);
        }
        else if (!attempt.IsCancelled)
        {
            _ = _declined.Add(attempt.Kind);
        }
    }

    internal void Tick(IEnumerable<Attempt> sent)
    {
        _waits = sent.Where(static it => !it.AwaitsChange).Select(static it => it.Kind).Concat(_declined)
            .Except(_answered).ToDictionary(static kind => kind, kind => _waits.GetValueOrDefault(kind) + 1);
        _stalled =
            [.. _waits.Where(it => it.Value >= TicksMax && !slow.Contains(it.Key)).Select(static it => it.Key.Service)];
        _answered.Clear();
        _declined.Clear();
    }

    /// <summary>The client moves because of this service. Its waiting calls must not cause the next move too.</summary>
    internal void Suspect(string service)
    {
        foreach (CallKind kind in _waits.Keys.Where(it => it.Service == service))
        {
            slow.Suspect(kind);
        }
    }
}
