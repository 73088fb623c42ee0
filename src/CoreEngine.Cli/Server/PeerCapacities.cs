using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Cli.Server;

/// <summary>Finds the member that can hold the least data, because every member must store every write.</summary>
/// <remarks>A member that is down keeps its limit, since it has to catch up. A lower capacity does not last, because a
/// restart empties its heap. A member that runs 0.6.0 gives no answer.</remarks>
internal sealed class PeerCapacities(Engine engine, Group group, MemoryBudget memory)
{
    private const string Call = "coreengine.server.capacity";

    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(1);

    private readonly Dictionary<uint, (long Capacity, long Limit)> _answers = [];

    internal async Task RunAsync(CancellationToken stop)
    {
        // A faulty member could stop all writes.
        if (group.Runtime.Options.Byzantine is not null)
        {
            return;
        }

        using IDisposable handler = engine.Calls.Register(Call, (_, _, _) => new(Answer()));
        try
        {
            (ulong Applied, long Refusals) seen;
            do
            {
                seen = Activity();
                await AskAsync(stop);
            }
            while (await engine.Host.Housekeeping.UntilAsync(
                () => Activity() != seen || Peers().Any(peer => !_answers.ContainsKey(peer)), stop));
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            // The server is stopping.
        }
    }

    private byte[] Answer() =>
        [.. BitConverter.GetBytes(memory.Capacity), .. BitConverter.GetBytes(memory.DataBytesMax)];

    /// <summary>An idle server asks nobody.</summary>
    private (ulong Applied, long Refusals) Activity() => (group.Frontiers.Applied, memory.Refusals);

    private IEnumerable<uint> Peers() => group.Members.Members
        .Where(it => it.Replica != engine.Replica && it.Kind != Model.MemberKind.Witness)
        .Select(static it => it.Replica);

    private async Task AskAsync(CancellationToken stop)
    {
        uint[] peers = [.. Peers()];
        CallResult[] results =
            await Task.WhenAll(peers.Select(peer => engine.Calls.CallAsync(peer, Call, default, CallTimeout, stop)));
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
                _ = _answers.TryAdd(peer, (long.MaxValue, long.MaxValue));
            }
        }

        memory.Smallest = peers.Where(_answers.ContainsKey)
            .Select(peer => new PeerCapacity(peer, _answers[peer].Capacity)).MinBy(static it => it.Bytes);
    }
}

/// <summary>The keys and values that another member can hold.</summary>
internal sealed record PeerCapacity(uint Replica, long Bytes);
