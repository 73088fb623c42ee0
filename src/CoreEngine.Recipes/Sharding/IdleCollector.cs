using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>Makes the groups that this replica leads collect their garbage when writes do not.</summary>
/// <remarks>Every command collects two more versions and decisions for each write that it lists. An Advance ignores
/// its writes, so one that is padded with them only collects, and does so on every release.</remarks>
internal sealed class IdleCollector(IReplicaPort port)
{
    private const int PaddingBytesMax = 64 * 1024;

    /// <summary>Also how long garbage is left to ordinary commands.</summary>
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>Runs until it is cancelled.</summary>
    internal async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                await Task.Delay(Interval, port.Time, cancellationToken).ConfigureAwait(false);
                ulong overdue = HybridTime.Before(HybridTime.Of(port.Time.GetUtcNow()), Interval);
                await Task.WhenAll(port.Hosted
                    .Where(group => port.CollectAt(group.Self.Group) <= overdue)
                    .Select(group => CollectAsync(group, cancellationToken))).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The store is being disposed. The next leader continues.
        }
    }

    private async Task CollectAsync(GroupState group, CancellationToken cancellationToken)
    {
        // A group without keys is about to receive some or to be deleted.
        if (group.Owned.Ranges.FirstOrDefault(static range => range.Value != 0) is not (var owned, not 0))
        {
            return;
        }

        var padding = new KeyWrite(owned, null);
        int writesMax = owned.Length > StoreLimits.KeyBytesMax
            ? 0
            : int.Min(StoreLimits.TransactionWritesMax, PaddingBytesMax / (owned.Length + 3));
        for (int writes = int.Min(16, writesMax); ; writes = int.Min(4 * writes, writesMax))
        {
            var advance = new StoreRequest(StoreOperation.Advance) { Writes = [.. Enumerable.Repeat(padding, writes)] };
            var call = new GroupCall(
                CallKind.Propose, group.Self.Group, DataCommands.Storage(advance.Encode().Span), MaxReplyBytes: 64);
            GroupReply reply = await port.CallAsync(port.Replica, call, cancellationToken).ConfigureAwait(false);
            if (reply.Outcome != GroupOutcome.Applied || reply.Stamp < port.CollectAt(group.Self.Group))
            {
                return;
            }
        }
    }
}
