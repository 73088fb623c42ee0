using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Ring;

namespace CoreEngine.Cli.Server;

/// <summary>Finds the member that can hold the least data, because every member must store every write.</summary>
/// <remarks>A member that is down keeps its limit, since it has to catch up. So the limits are stored. A lower capacity
/// does not last, because a restart empties its heap. A member that runs 0.6.0 gives no answer.</remarks>
internal sealed class PeerCapacities
{
    private const string Call = "coreengine.server.capacity";
    private const string LimitsFile = "member-limits";

    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(1);

    private readonly ServerState _state;
    private readonly Engine _engine;
    private readonly Group _group;
    private readonly MemoryBudget _memory;
    private readonly Dictionary<uint, (long Capacity, long Limit)> _answers = [];

    /// <summary>The limits in the file, by replica ID.</summary>
    private PeerCapacity[] _stored;

    internal PeerCapacities(ServerState state)
    {
        (_state, _engine, _group, _memory) = (state, state.Engine.Host, state.Group, state.Memory);
        _stored = Load();
        _memory.Smallest = _stored.MinBy(static it => it.Bytes);
    }

    private string Directory => _group.Runtime.EngineOptions.Directory;

    internal async Task RunAsync(CancellationToken stop)
    {
        // A faulty member could stop all writes.
        if (_group.Runtime.Options.Byzantine is not null)
        {
            return;
        }

        using IDisposable handler = _engine.Calls.Register(Call, (_, _, _) => new(Answer()));
        try
        {
            (ulong Applied, long Refusals) seen;
            do
            {
                seen = Activity();
                await AskAsync(stop);
            }
            while (await _engine.Host.Housekeeping.UntilAsync(
                () => Activity() != seen || Peers().Any(peer => !_answers.ContainsKey(peer)), stop));
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            // The server is stopping.
        }
    }

    private byte[] Answer() =>
        [.. BitConverter.GetBytes(_memory.Capacity), .. BitConverter.GetBytes(_memory.DataBytesMax)];

    /// <summary>An idle server asks nobody.</summary>
    private (ulong Applied, long Refusals) Activity() => (_group.Frontiers.Applied, _memory.Refusals);

    private IEnumerable<uint> Peers() => _group.Members.Members
        .Where(it => it.Replica != _engine.Replica && it.Kind != Model.MemberKind.Witness)
        .Select(static it => it.Replica);

    private async Task AskAsync(CancellationToken stop)
    {
        uint[] peers = [.. Peers()];
        CallResult[] results =
            await Task.WhenAll(peers.Select(peer => _engine.Calls.CallAsync(peer, Call, default, CallTimeout, stop)));
        foreach ((uint peer, CallResult result) in peers.Zip(results))
        {
            if (result is { Status: CallStatus.Replied, Reply: { Length: >= 2 * sizeof(long) } reply })
            {
                _answers[peer] = (BitConverter.ToInt64(reply.Span), BitConverter.ToInt64(reply.Span[sizeof(long)..]));
            }
            else if (result.Status == CallStatus.Unreachable
                && _answers.TryGetValue(peer, out (long Capacity, long Limit) last))
            {
                _answers[peer] = (last.Limit, last.Limit);
            }
            else if (result.Status is CallStatus.Replied or CallStatus.NoHandler)
            {
                // A member that is still starting has no handler either.
                long limit = Array.Find(_stored, it => it.Replica == peer)?.Bytes ?? long.MaxValue;
                _ = _answers.TryAdd(peer, (limit, limit));
            }
        }

        _memory.Smallest = Known(peers, static it => it.Capacity).MinBy(static it => it.Bytes);
        Store([.. Known(peers, static it => it.Limit).Where(static it => it.Bytes != long.MaxValue)]);
    }

    private IEnumerable<PeerCapacity> Known(uint[] peers, Func<(long Capacity, long Limit), long> bytes) => peers
        .Select(peer => _answers.TryGetValue(peer, out (long, long) answer)
            ? new(peer, bytes(answer))
            : Array.Find(_stored, it => it.Replica == peer))
        .OfType<PeerCapacity>();

    private PeerCapacity[] Load()
    {
        string path = Path.Combine(Directory, LimitsFile);
        try
        {
            return File.Exists(path)
                ? [.. JsonNode.Parse(File.ReadAllText(path))!.AsArray().Select(
                    static it => new PeerCapacity((uint)it![0]!, (long)it[1]!))]
                : [];
        }
        catch (Exception error)
        {
            // Any content may be there. The members that run repeat their limits, and the error is logged.
            _state.LogFailure($"reading the other members' memory limits from {path}", error);
            return [];
        }
    }

    private void Store(PeerCapacity[] limits)
    {
        if (limits.SequenceEqual(_stored))
        {
            return;
        }

        try
        {
            var json = new JsonArray([.. limits.Select(static it => new JsonArray(it.Replica, it.Bytes))]);
            DurableFile.Write(Directory, LimitsFile, json.ToJsonString());
            _stored = limits;
        }
        catch (IOException error)
        {
            // The next round tries again.
            _state.LogFailure("storing the other members' memory limits", error);
        }
    }
}

/// <summary>The keys and values that another member can hold.</summary>
internal sealed record PeerCapacity(uint Replica, long Bytes);
