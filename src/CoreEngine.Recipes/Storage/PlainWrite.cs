using System;
using System.Buffers;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Recipes.Storage;

/// <summary>A <see cref="StoreOperation.Commit"/> that only writes its anchor, read and applied in place.</summary>
/// <remarks>Its bytes, effect and reply are those of <see cref="StoreRequest"/> and <see cref="StoreCommands"/>, to
/// which it leaves every case but success.</remarks>
internal readonly ref struct PlainWrite
{
    /// <summary>The longest reply has a lock, with three keys.</summary>
    internal const int ReplyBytesMax = (4 * StoreLimits.KeyBytesMax) - 1;

    private readonly ReadOnlySpan<byte> _owner;
    private readonly ReadOnlySpan<byte> _key;
    private readonly ReadOnlySpan<byte> _value;
    private readonly (ulong Timestamp, ulong Nonce, ulong Hash) _id;
    private readonly ulong _clock;
    private readonly bool _hasValue;

    internal PlainWrite(ReadOnlySpan<byte> command)
    {
        var reader = new WireReader(command);
        reader.Expect(Head);
        _clock = reader.ReadVarint(HybridTime.CommandMax);
        _owner = reader.Rest;
        _key = reader.ReadBytes(StoreLimits.KeyBytesMax);
        _id = (reader.ReadTimestamp(), reader.ReadUInt64(), reader.ReadUInt64());
        _owner = _owner[..^reader.Rest.Length];
        reader.Expect(OneWrite);
        reader.Require(reader.ReadBytes().SequenceEqual(_key));
        _hasValue = reader.ReadBool();
        _value = _hasValue ? reader.ReadBytes(StoreLimits.ValueBytesMax) : default;
        reader.Expect([0]);
        IsValid = reader.IsComplete;
    }

    /// <summary>False if the bytes are any other request.</summary>
    internal bool IsValid { get; }

    private static ReadOnlySpan<byte> Head => [StoreWire.Version, (byte)StoreOperation.Commit];

    /// <summary>No timestamp, range, limit or checks, and one write.</summary>
    private static ReadOnlySpan<byte> OneWrite => [0, 0, 0, 0, 0, 1];

    /// <summary>No timestamps, entry, items, next key or locks, and one decision.</summary>
    private static ReadOnlySpan<byte> OneDecision => [0, 0, 0, 0, 0, 0, 0, 0, 1];

    internal static void Encode(
        ArrayBufferWriter<byte> writer, ulong clock, RequestId id, bool hasValue, ReadOnlySpan<byte> value)
    {
        StableHash hash = default(StableHash).Add(id.Anchor.Span);
        writer.Write(Head);
        writer.WriteVarint(clock);
        writer.WriteOwner(new LockOwner(id, (hasValue ? hash.Add(value) : hash.AddValue(null)).Value | 1));
        writer.Write(OneWrite);
        writer.WriteKey(id.Anchor);
        writer.WriteBool(hasValue);
        if (hasValue)
        {
            writer.WriteBytes(value);
        }

        writer.WriteByte(0);
    }

    internal byte[]? CopyValue() => _hasValue ? _value.ToArray() : null;

    /// <returns>The commit timestamp, or null if anything is in the way. At most the clock has advanced then.</returns>
    internal ulong? TryCommit(
        StoreState state, WaitQueue queue, EntryCoordinate entry, ulong stamp, IKeyOwnership ownership)
    {
        // The decision shares the stored key.
        StoreKey key = state.Versions.Chains.Find(_key)?.Key ?? new StoreKey(_key);
        if (!ownership.Owns(key) || queue.MustObserve(key, stamp))
        {
            return null;
        }

        state.AdvanceClock(ulong.Max(stamp, _clock));
        var owner = new LockOwner(new RequestId(key, _id.Timestamp, _id.Nonce), _id.Hash);
        if (_id.Timestamp <= state.Decisions.Floor || StoreCommands.IsTooFarAhead(state, _id.Timestamp) || state.IsFull
            || (state.Locks.Intents.Find(key) ?? state.Locks.FindWriteBlocker(key, owner)) is not null
            || !state.Decisions.TryAddCommit(owner, state.Clock + 1, entry))
        {
            return null;
        }

        state.Versions.Append(key, new KeyVersion(state.Tick(), _hasValue ? state.Versions.CopyOf(_value) : null));
        return state.Clock;
    }

    internal void WriteReply(IBufferWriter<byte> reply, ulong clock, ulong timestamp, EntryCoordinate entry)
    {
        reply.WriteByte((byte)StoreStatus.Decided);
        reply.WriteVarint(clock);
        reply.Write(OneDecision);
        reply.Write(_owner);
        reply.WriteByte((byte)StoreStatus.Ok);
        reply.WriteVarint(timestamp);
        reply.WriteEntry(entry);
        reply.Write<byte>([0, 0]);
    }

    /// <returns>Null unless the reply says that this write committed.</returns>
    internal (ulong Clock, ulong Timestamp, EntryCoordinate Entry)? ReadReply(ReadOnlySpan<byte> reply)
    {
        var reader = new WireReader(reply);
        reader.Expect([(byte)StoreStatus.Decided]);
        ulong clock = reader.ReadTimestamp();
        reader.Expect(OneDecision);
        reader.Expect(_owner);
        reader.Expect([(byte)StoreStatus.Ok]);
        (ulong timestamp, EntryCoordinate entry) = (reader.ReadTimestamp(), reader.ReadEntry());
        reader.Expect([0, 0]);
        return reader.IsComplete ? (clock, timestamp, entry) : null;
    }
}
