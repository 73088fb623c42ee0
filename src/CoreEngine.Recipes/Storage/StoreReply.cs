using System;
using System.Buffers;
using System.Collections.Generic;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Recipes.Storage;

internal enum StoreStatus : byte
{
    Ok = 0,

    /// <summary>Only in a decision: somebody aborted the transaction.</summary>
    Aborted = 1,

    /// <summary>A checked key has a newer version.</summary>
    Conflict = 2,

    /// <summary>The timestamp is below the horizon of collected versions.</summary>
    TooOld = 3,

    /// <summary>The reply has the decision.</summary>
    Decided = 4,

    /// <summary>There is no decision yet.</summary>
    Undecided = 5,

    /// <summary>There is no decision and there never will be one, but there may have been one.</summary>
    Expired = 6,

    /// <summary>The reply has another transaction's lock.</summary>
    Locked = 7,

    /// <summary>The group's clock must be advanced to the read timestamp first.</summary>
    Behind = 8,

    /// <summary>A timestamp is too far ahead of the group's clock.</summary>
    ClockSkew = 9,

    /// <summary>There are too many locks, pins or unfinished decisions.</summary>
    Busy = 10,

    /// <summary>The group holds as much live data as it may.</summary>
    Full = 11,

    /// <summary>The request exceeds a limit, so the client did not send it.</summary>
    TooLarge = 12,

    Malformed = 13,
}

/// <summary>The reply to a <see cref="StoreRequest"/>.</summary>
internal sealed record StoreReply(StoreStatus Status)
{
    /// <summary>The group's clock, or its floor of IDs if that is higher.</summary>
    internal ulong Clock { get; private init; }

    /// <summary>Prepare: the lowest commit timestamp. Validate and Read: up to where the checks or the result
    /// are known to hold. FindTurn, and Advance with a ticket: the position in the queue.</summary>
    internal ulong Timestamp { get; init; }

    /// <summary>Read: from when the result holds.</summary>
    internal ulong ValidFrom { get; init; }

    /// <summary>Prepare: the entry.</summary>
    internal EntryCoordinate Entry { get; init; }

    internal IReadOnlyList<KeyWrite> Items { get; init; } = [];

    /// <summary>Read: the first key that was not examined, or null if the whole range was. For a list of keys: the
    /// last one that was examined.</summary>
    internal StoreKey? Next { get; init; }

    /// <summary>Locks, without their values. For FindTurn, and for a Prepare or Commit that was accepted: a range of
    /// its keys for which callers wait.</summary>
    internal IReadOnlyList<KeyLock> Locks { get; init; } = [];

    internal IReadOnlyList<Decision> Decisions { get; init; } = [];

    internal static StoreReply Of(Decision decision) => new(StoreStatus.Decided) { Decisions = [decision] };

    internal static StoreReply Of(KeyLock held) => new(StoreStatus.Locked) { Locks = [held with { Value = null }] };

    internal static StoreReply Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new WireReader(bytes);
        var reply = new StoreReply((StoreStatus)reader.ReadVarint((ulong)StoreStatus.Malformed))
        {
            Clock = reader.ReadTimestamp(),
            Timestamp = reader.ReadTimestamp(),
            ValidFrom = reader.ReadTimestamp(),
            Entry = reader.ReadEntry(),
            Items = reader.ReadList(StoreLimits.PageKeysMax, static (ref item) => item.ReadKeyWrite()),
            Next = reader.ReadBool() ? reader.ReadKey() : default(StoreKey?),
            Locks = reader.ReadList(int.MaxValue, StoreWire.ReadLock),
            Decisions = reader.ReadList(int.MaxValue, StoreWire.ReadDecision),
        };
        return reader.IsComplete ? reply : new StoreReply(StoreStatus.Malformed);
    }

    internal void WriteTo(IBufferWriter<byte> writer, ulong clock)
    {
        writer.WriteByte((byte)Status);
        writer.WriteVarint(clock);
        writer.WriteVarint(Timestamp);
        writer.WriteVarint(ValidFrom);
        writer.WriteEntry(Entry);
        writer.WriteKeyWrites(Items, laterBytes: Next?.Length ?? 0);
        writer.WriteBool(Next.HasValue);
        if (Next is { } next)
        {
            writer.WriteKey(next);
        }

        writer.WriteList(Locks, StoreWire.WriteLock);
        writer.WriteList(Decisions, StoreWire.WriteDecision);
    }
}
