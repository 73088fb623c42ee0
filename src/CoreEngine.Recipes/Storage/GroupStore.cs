using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Recipes.Storage;

/// <summary>The deterministic data of one group: versioned keys, locks and transaction decisions.</summary>
/// <remarks>To move a range, stop serving it, export it, import each chunk once and in order into a group that has
/// nothing in that range, serve it there, and drop it here.</remarks>
internal sealed class GroupStore(StoreLimits? limits = null)
{
    private const int DropKeysMax = 4096;
    private const int DecisionBytes = 64;
    private const int CollectionBudget = 4;

    internal StoreState State { get; private set; } = new(limits ?? StoreLimits.Default);

    internal WaitQueue Queue { get; } = new();

    internal StoreCounters Counters { get; } = new();

    internal ulong Digest => State.Digest;

    /// <summary>Whether the group holds as much live data as it may. Imports are accepted regardless.</summary>
    internal bool IsFull => State.IsFull;

    /// <summary>The approximate size of the current keys and values.</summary>
    internal long LiveBytes => State.Versions.LiveBytes;

    /// <summary>A client that has seen this makes IDs that have not expired, whatever its wall clock says.</summary>
    private ulong ReportedClock => ulong.Max(State.Clock, State.Decisions.Floor);

    /// <summary>Applies a command. The reply has at most <see cref="StoreLimits.CommandReplyBytesMax"/> bytes.
    /// </summary>
    /// <param name="command">An encoded <see cref="StoreRequest"/>.</param>
    /// <param name="entry">The entry that carries it.</param>
    /// <param name="stamp">The entry's stamp.</param>
    /// <param name="ownership">The keys that the group serves.</param>
    /// <param name="reply">Receives the reply, or null if none is wanted.</param>
    /// <returns>False if a key is not owned. Nothing was changed or written.</returns>
    internal bool Apply(
        ReadOnlySpan<byte> command,
        EntryCoordinate entry,
        ulong stamp,
        IKeyOwnership ownership,
        IBufferWriter<byte>? reply)
    {
        if (new PlainWrite(command) is { IsValid: true } write
            && write.TryCommit(State, Queue, entry, stamp, ownership) is { } timestamp)
        {
            State.Collect(stamp, CollectionBudget + 2);
            if (reply is not null)
            {
                write.WriteReply(reply, ReportedClock, timestamp, entry);
            }

            return true;
        }

        StoreReply result;
        if (StoreRequest.Decode(command) is not { IsQuery: false } request)
        {
            result = new StoreReply(StoreStatus.Malformed);
        }
        else if (!request.IsOwnedBy(ownership))
        {
            return false;
        }
        else
        {
            State.AdvanceClock(ulong.Max(stamp, request.Clock));
            result = Counters.Count(
                Queue.Observe(
                WaitQueue.Narrow(request, State),
                StoreCommands.Execute(State, request, entry, stamp, ownership),
                stamp));
            State.Collect(stamp, CollectionBudget + (2 * request.Writes.Count));
        }

        if (reply is not null)
        {
            result.WriteTo(reply, ReportedClock);
        }

        return true;
    }

    /// <summary>Answers a query, which must be linearizable. The reply has at most
    /// <see cref="StoreLimits.QueryReplyBytesMax"/> bytes.</summary>
    /// <returns>False if a key is not owned. Nothing was written.</returns>
    internal bool Query(ReadOnlySpan<byte> query, IKeyOwnership ownership, IBufferWriter<byte> reply)
    {
        if (PlainRead.TryAnswer(State, query, ownership, ReportedClock, reply))
        {
            return true;
        }

        if (StoreRequest.Decode(query) is not { IsQuery: true } request)
        {
            new StoreReply(StoreStatus.Malformed).WriteTo(reply, ReportedClock);
            return true;
        }

        if (!request.IsOwnedBy(ownership))
        {
            return false;
        }

        Counters.Count(StoreQueries.Execute(State, Queue, request)).WriteTo(reply, ReportedClock);
        return true;
    }

    /// <summary>Returns a key inside the range, after its start, before which about <paramref name="bytes"/> of
    /// versions or of decisions lie; or null if the whole range has less.</summary>
    internal StoreKey? FindSliceEnd(KeyRange range, long bytes)
    {
        StoreKey? end = FirstKeyAfter(bytes, range, VersionsIn);
        return FirstKeyAfter(bytes, range with { End = end ?? range.End }, DecisionsIn) ?? end;

        IEnumerable<(StoreKey, int)> VersionsIn(KeyRange part) => State.Versions.Chains.In(part).SelectMany(
            static chain => chain.Versions,
            static (chain, version) => (chain.Key, VersionTable.SizeOf(chain.Key, version.Value)));

        IEnumerable<(StoreKey, int)> DecisionsIn(KeyRange part) => State.Decisions.In(part)
            .Select(static decision => (decision.Id.Anchor, DecisionBytes + decision.Id.Anchor.Length));
    }

    /// <summary>Encodes the next chunk of a range that is not served. There is always at least one chunk.</summary>
    /// <param name="range">The range.</param>
    /// <param name="cursor">Empty for the first chunk.</param>
    /// <param name="maxBytes">The chunk ends once it has this size.</param>
    /// <returns>Null if the cursor is malformed.</returns>
    internal ExportedChunk? Export(KeyRange range, ReadOnlySpan<byte> cursor, int maxBytes) =>
        new RangeExport(State, range, maxBytes).Run(cursor);

    /// <returns>False if the chunk is malformed. Nothing was changed.</returns>
    internal bool Import(ReadOnlySpan<byte> chunk) => StoreChunk.TryImport(State, chunk);

    /// <summary>Removes a bounded part of what is stored about a range.</summary>
    /// <returns>True if nothing is left.</returns>
    internal bool Drop(KeyRange range)
    {
        VersionChain[] chains = [.. State.Versions.Chains.In(range).Take(DropKeysMax)];
        KeyLock[] locks = [.. State.Locks.In(range).Take(DropKeysMax)];
        Decision[] decisions = [.. State.Decisions.In(range).Take(DropKeysMax)];
        Array.ForEach(chains, chain => State.Versions.Remove(chain.Key));
        Array.ForEach(locks, held => State.Locks.Release(held, range));
        Array.ForEach(decisions, State.Decisions.Remove);
        return int.Max(chains.Length, int.Max(locks.Length, decisions.Length)) < DropKeysMax;
    }

    /// <summary>Refuses reads and transaction IDs from before a time, which belong to another history.</summary>
    internal void StartHistory(ulong timestamp)
    {
        State.AdvanceClock(timestamp);
        State.Versions.RaiseHorizon(timestamp);
        State.Decisions.RaiseFloor(HybridTime.Before(timestamp, TimeSpan.FromMilliseconds(1)));
    }

    /// <summary>Captures the state. What it writes marks its own end, so other bytes may precede or follow.</summary>
    internal ISnapshot Capture() => new StoreImage(State);

    /// <summary>Replaces the state with what <see cref="Capture"/> wrote.</summary>
    /// <exception cref="System.IO.InvalidDataException">The bytes are malformed.</exception>
    internal async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        State = new StoreState(State.Limits);
        await StoreImage.ReadAsync(State, reader, cancellationToken).ConfigureAwait(false);
    }

    /// <remarks>The group waits for this, so it skips the remaining records of a busy key.</remarks>
    private static StoreKey? FirstKeyAfter(
        long bytes, KeyRange range, Func<KeyRange, IEnumerable<(StoreKey Key, int Bytes)>> recordsIn)
    {
        foreach ((StoreKey key, int size) in recordsIn(range))
        {
            bytes -= size;
            if (bytes <= 0)
            {
                KeyRange rest = range with { Start = key.Successor() };
                return recordsIn(rest).Select(static record => (StoreKey?)record.Key).FirstOrDefault();
            }
        }

        return default;
    }
}
