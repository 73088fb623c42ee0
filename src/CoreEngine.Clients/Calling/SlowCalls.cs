using System.Collections.Immutable;
using CoreEngine.IO;

namespace CoreEngine.Clients.Calling;

/// <summary>Calls that should take about equally long.</summary>
/// <param name="Method">Empty unless the service is a replicated class.</param>
internal readonly record struct CallKind(string Service, string Method);

/// <summary>The kinds of calls for which a move has not helped, so their waits say nothing of a replica. Thread-safe.
/// </summary>
/// <remarks>A client cannot tell a call that waits from one that runs. So it moves once, and the next answer decides.
/// It holds at most one entry for each method of this release.</remarks>
internal sealed class SlowCalls
{
    private ImmutableDictionary<CallKind, Entry> _entries = ImmutableDictionary<CallKind, Entry>.Empty;

    internal bool Contains(CallKind kind) => _entries.TryGetValue(kind, out Entry it) && Ambient.TickCount < it.UntilMs;

    /// <summary>The client leaves a replica at which this kind has waited.</summary>
    internal void Suspect(CallKind kind)
    {
        if (!Contains(kind))
        {
            Set(kind, isCertain: false);
        }
    }

    internal void RecordAnswer(CallKind kind, bool isPrompt)
    {
        if (_entries.IsEmpty || !_entries.TryGetValue(kind, out Entry entry))
        {
            return;
        }

        if (Ambient.TickCount >= entry.UntilMs || (isPrompt && !entry.IsCertain))
        {
            _ = ImmutableInterlocked.TryRemove(ref _entries, kind, out _);
        }
        else if (!entry.IsCertain)
        {
            Set(kind, isCertain: true);
        }
    }

    private void Set(CallKind kind, bool isCertain)
    {
        var entry = new Entry(Ambient.TickCount + (long)ClientLimits.MoveInterval.TotalMilliseconds, isCertain);
        _ = ImmutableInterlocked.Update(ref _entries, all => all.SetItem(kind, entry));
    }

    private readonly record struct Entry(long UntilMs, bool IsCertain);
}
