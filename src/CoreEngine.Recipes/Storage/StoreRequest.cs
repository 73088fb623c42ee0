using System;
using System.Buffers;
using System.Collections.Generic;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Recipes.Storage;

/// <summary>The commands and queries of a <see cref="GroupStore"/>. Repeating any of them is harmless.</summary>
internal enum StoreOperation : byte
{
    /// <summary>Validates the checks, applies the writes at or after Timestamp and records the decision. Range covers
    /// what the Prepares locked. Limit is the nonce of a ticket whose place in the queue ends with the commit.
    /// </summary>
    Commit = 1,

    /// <summary>Validates the checks, locks them and stores the writes as intents.</summary>
    Prepare = 2,

    /// <summary>Records an abort unless there is a decision, and returns the decision.</summary>
    Abort = 3,

    /// <summary>Releases the owner's locks in Range. Intents commit at Timestamp, or are discarded if it is 0.
    /// </summary>
    Resolve = 4,

    /// <summary>Notes that all locks of a commit are resolved, so that its decision can be evicted.</summary>
    Finish = 5,

    /// <summary>Advances the clock to Timestamp. With an Owner, it also replaces that ticket's place in the
    /// <see cref="WaitQueue"/> with the Checks; Limit is the milliseconds since the place was last taken.</summary>
    Advance = 6,

    /// <summary>Keeps the versions of Timestamp for Limit milliseconds. A Limit of 0 removes the pin.</summary>
    Pin = 7,

    /// <summary>Query: at most Limit keys of Range at Timestamp. With Checks, it reads their keys instead, as far as
    /// they fit in a page. Range is then the first key.</summary>
    Read = 8,

    /// <summary>Query: the decision of an ID.</summary>
    FindDecision = 9,

    /// <summary>Query: some locks and unfinished decisions in Range that are older than Timestamp.</summary>
    FindAbandoned = 10,

    /// <summary>Query: how far, up to Timestamp, the checks hold, and the intent that is the limit if there is one.
    /// </summary>
    Validate = 11,

    /// <summary>Query: the position of a ticket's claims in the queue.</summary>
    FindTurn = 12,
}

/// <summary>A command or query. All operations have the same fields, and ignore those that they do not need.</summary>
internal sealed record StoreRequest(StoreOperation Operation)
{
    /// <summary>The highest clock that the client has seen at any group. A command advances the group's clock to it.
    /// </summary>
    internal ulong Clock { get; private init; }

    internal LockOwner Owner { get; init; }

    internal ulong Timestamp { get; init; }

    internal KeyRange Range { get; init; }

    internal int Limit { get; init; }

    internal IReadOnlyList<RangeCheck> Checks { get; init; } = [];

    internal IReadOnlyList<KeyWrite> Writes { get; init; } = [];

    internal EntryCoordinate[] Prepares { get; init; } = [];

    internal bool IsQuery => Operation >= StoreOperation.Read;

    /// <returns>Null if the bytes are malformed.</returns>
    internal static StoreRequest? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new WireReader(bytes);
        reader.Require(reader.ReadByte() == StoreWire.Version);
        var request = new StoreRequest((StoreOperation)reader.ReadVarint((ulong)StoreOperation.FindTurn))
        {
            Clock = reader.ReadVarint(HybridTime.CommandMax),
            Owner = reader.ReadOwner(),
            Timestamp = reader.ReadTimestamp(),
            Range = reader.ReadRange(),
            Limit = (int)reader.ReadVarint(int.MaxValue),
            Checks = reader.ReadList(StoreLimits.RequestChecksMax, StoreWire.ReadCheck),
            Writes = reader.ReadList(StoreLimits.TransactionWritesMax, StoreWire.ReadKeyWrite),
            Prepares = reader.ReadList(StoreLimits.ParticipantsMax, StoreWire.ReadEntry),
        };
        reader.Require(request.Operation != 0 && (request.IsQuery || request.Timestamp <= HybridTime.CommandMax));
        return reader.IsComplete ? request : null;
    }

    internal ReadOnlyMemory<byte> Encode(ulong clock = 0)
    {
        var writer = new ArrayBufferWriter<byte>(160);
        writer.WriteByte(StoreWire.Version);
        writer.WriteByte((byte)Operation);
        writer.WriteVarint(clock);
        writer.WriteOwner(Owner);
        writer.WriteVarint(Timestamp);
        writer.WriteRange(Range);
        writer.WriteCount(Limit);
        writer.WriteList(Checks, StoreWire.WriteCheck);
        writer.WriteList(Writes, StoreWire.WriteKeyWrite);
        writer.WriteList(Prepares, StoreWire.WriteEntry);
        return writer.WrittenMemory;
    }

    /// <summary>Whether a group owns every key that the request concerns.</summary>
    internal bool IsOwnedBy(IKeyOwnership ownership)
    {
        bool isOwned = Operation switch
        {
            StoreOperation.Prepare or StoreOperation.Advance or StoreOperation.Validate
                or StoreOperation.FindTurn => true,
            StoreOperation.Resolve or StoreOperation.Pin or StoreOperation.Read or StoreOperation.FindAbandoned =>
                ownership.Owns(Range),
            _ => ownership.Owns(Owner.Id.Anchor),
        };
        for (int i = 0; i < Checks.Count; i++)
        {
            isOwned &= ownership.Owns(Checks[i].Range);
        }

        for (int i = 0; i < Writes.Count; i++)
        {
            isOwned &= ownership.Owns(Writes[i].Key);
        }

        return isOwned;
    }
}
