using System;
using System.Collections.Generic;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Encoding;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Transactions;

namespace CoreEngine.Recipes;

/// <summary>Saves a store at one timestamp, as the snapshots of a new store: a map that places nothing yet, and one
/// data group for each range. It reads like any client, so placement and moves do not concern it.</summary>
internal sealed class StoreBackup(StoreRouter router, StoreClient client, string name)
{
    /// <summary>Short and renewed, so that the pin of a process that has died does not keep versions for long.
    /// </summary>
    internal const int PinMs = 60_000;

    internal async IAsyncEnumerable<SavedGroup> RunAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        // This query finds nothing. Its replies correct the routes, and bring a clock that no earlier commit exceeds.
        var probe = new StoreRequest(StoreOperation.FindAbandoned);
        Require(await client.NewCall(cancellationToken).BroadcastAsync(probe).ConfigureAwait(false));
        RangeTable<uint> ranges = NumberRanges();
        ulong timestamp = ulong.Max(1, client.Clock.Groups);
        var unpin = new StoreRequest(StoreOperation.Pin)
        {
            Owner = new LockOwner(client.NewId(default).Value, 0),
            Timestamp = timestamp,
        };
        StoreRequest pin = unpin with { Limit = PinMs };
        var done = new TaskCompletionSource();
        Task renewing = RenewAsync(pin, done.Task);
        try
        {
            Require(await client.NewCall(cancellationToken).BroadcastAsync(pin).ConfigureAwait(false));
            uint next = router.MapGroup + 1 + (uint)ranges.Count;
            ReadOnlyMemory<byte> map = new MapState { NextGroup = next, Owners = ranges, IsRestoring = true }.Encode();
            yield return new SavedGroup(router.MapGroup, new BytesSnapshot(map), ShardingWire.Hash(map.Span));
            for (int index = 0; index < ranges.Count; index++)
            {
                var image = new RangeImage(this, ranges.RangeOf(index), timestamp);
                yield return new SavedGroup(ranges[index], DataMachine.Unplaced(image), 0);
            }
        }
        finally
        {
            done.SetResult();
            await renewing.ConfigureAwait(false);
            _ = await client.NewCall(CancellationToken.None).BroadcastAsync(unpin).ConfigureAwait(false);
        }
    }

    /// <summary>Gives the ranges the group IDs that <see cref="MapOperation.Create"/> will give them.</summary>
    private RangeTable<uint> NumberRanges()
    {
        List<(StoreKey Start, uint Group)> ranges = [];
        uint previous = 0;
        for (KeyRange? rest = KeyRange.All; rest is { } range;)
        {
            (uint group, KeyRange part) = router.FirstPart(range);
            if (group != previous)
            {
                ranges.Add((part.Start, router.MapGroup + 1 + (uint)ranges.Count));
            }

            (previous, rest) = (group, range.After(part));
        }

        return new(ranges);
    }

    /// <summary>A renewal that fails is left to the reads, which are refused once their versions are gone.</summary>
    private async Task RenewAsync(StoreRequest pin, Task done)
    {
        while (await Task.WhenAny(done, router.DelayAsync(PinMs / 4, default)).ConfigureAwait(false) != done)
        {
            _ = await client.NewCall(CancellationToken.None).BroadcastAsync(pin).ConfigureAwait(false);
        }
    }

    private async ValueTask<ReadPage> ReadAsync(KeyRange range, ulong timestamp, CancellationToken cancellationToken)
    {
        try
        {
            return await client.ReadAsync(client.NewCall(cancellationToken), range, timestamp, int.MaxValue)
                .ConfigureAwait(false);
        }
        catch (StoreException error)
        {
            throw Failure(error.Refusal);
        }
    }

    private void Require(StoreRefusal? refusal)
    {
        if (refusal is { } reason)
        {
            throw Failure(reason);
        }
    }

    private BackupException Failure(StoreRefusal reason)
    {
        string cause = reason.Code == StoreRefusalCode.SnapshotTooOld
            ? "A group dropped versions that the backup needs, because too much was overwritten meanwhile or it lost "
                + "its quorum. Try again, with a faster destination or fewer writes."
            : $"{reason.Message} A store is saved whole, which needs a quorum for every range, also with allowStale.";
        RefusalCode code = reason.Code == StoreRefusalCode.Closed ? RefusalCode.GroupFaulted : RefusalCode.NoLeader;
        return new($"Cannot back up store '{name}': {cause}", new StoreException(reason)) { Refusal = new(code) };
    }

    /// <summary>The <see cref="StoreImage"/> of a range, with one chunk for each page that is read.</summary>
    private sealed class RangeImage(StoreBackup backup, KeyRange range, ulong timestamp) : ISnapshot
    {
        public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken)
        {
            // Outcomes are not saved. The floor expires the ID of every transaction whose writes are.
            ulong floor = timestamp + HybridTime.Of(StoreLimits.ClockSkewMax);
            for (KeyRange? rest = range; rest is { } next;)
            {
                ReadPage page = await backup.ReadAsync(next, timestamp, cancellationToken).ConfigureAwait(false);
                var chunk = new StoreChunk(timestamp, timestamp, floor, []);
                foreach ((StoreKey key, byte[]? value) in page.Items)
                {
                    chunk.Add(key, new KeyVersion(timestamp, value));
                }

                await StoreImage.WriteChunkAsync(writer, chunk.Bytes, cancellationToken).ConfigureAwait(false);
                rest = next.After(page.Range);
            }

            await StoreImage.WriteChunkAsync(writer, default, cancellationToken).ConfigureAwait(false);
        }
    }
}
