using System;
using System.Buffers.Binary;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol;

/// <summary>
/// Who proposed an entry, when it was not the leader itself: the origin finds its waiting caller by this when it
/// applies the entry.
/// </summary>
/// <param name="Replica">The proposing replica; 0 means that the entry has no origin.</param>
/// <param name="Life">Random at each start of that replica: a later life must not answer for an earlier one.</param>
/// <param name="Correlation">The origin's own number for the proposal.</param>
internal readonly record struct EntryOrigin(uint Replica, uint Life, ulong Correlation);

/// <summary>One proposal of a batch.</summary>
internal readonly ref struct Proposal(
    EntryOrigin origin, EntryFlags kind, Durability level, ReadOnlySpan<byte> payload)
{
    /// <summary>When it is acknowledged.</summary>
    public readonly Durability Level = level;

    /// <summary>Session, key or control, none of them for a plain command; and whether it is compressed.</summary>
    public readonly EntryFlags Kind = kind;

    public readonly EntryOrigin Origin = origin;

    /// <summary>The command, behind its identity when it has one.</summary>
    public readonly ReadOnlySpan<byte> Payload = payload;
}

/// <summary>Walks a batch of proposals in place: in a host's queue and in a Forward message alike.</summary>
/// <remarks>
/// Layout, little endian, 8-byte aligned: <c>u32 payloadLength | u32 originReplica | u32 originLife | u8 published |
/// u8 kind | u8 level below quorum | u8 zero | u64 correlation | payload | padding</c>. The byte <c>published</c> is
/// the queue's own, <see cref="NotedBit"/> too; the kind is of <see cref="EntryFlags"/>; with one, the payload begins
/// with an <see cref="EntryIdentity"/>.
/// </remarks>
internal ref struct ProposalReader(ReadOnlySpan<byte> batch)
{
    internal const int HeaderBytes = 24;

    /// <summary>Largest payload: a command behind an identity.</summary>
    internal const int PayloadBytesMax = Limits.EntryBytesMax + EntryIdentity.BytesMax;

    /// <summary>Where the queue marks a proposal as published.</summary>
    internal const int StateOffset = 12;

    /// <summary>Published.</summary>
    internal const int PublishedBit = 1;

    /// <summary>The shard has a note of its own of the proposal.</summary>
    internal const int NotedBit = 2;

    private const int KindOffset = 13;
    private const int LevelOffset = 14;

    private const int LevelShift = 16;

    /// <summary>The level, in the word at <see cref="StateOffset"/>.</summary>
    private const uint LevelBits = 3 << LevelShift;

    /// <summary>What a plain command may have set in that word: published, packed, and a level below a quorum.
    /// </summary>
    private const uint PlainBits = PublishedBit | ((uint)EntryFlags.Packed << 8) | LevelBits;

    private ReadOnlySpan<byte> _rest = batch;

    /// <summary>Bytes that a proposal occupies in a batch.</summary>
    internal static int SizeOf(int payloadLength) => (HeaderBytes + payloadLength + 7) & ~7;

    /// <summary>Writes one proposal.</summary>
    /// <param name="target">Exactly <see cref="SizeOf"/> bytes.</param>
    internal static void Write(Span<byte> target, in EntryOrigin origin, ReadOnlySpan<byte> payload) =>
        Write(target, origin, default, payload);

    /// <summary>Writes one proposal with its identity.</summary>
    /// <param name="target">Exactly <see cref="SizeOf"/> bytes, the identity's counted.</param>
    internal static void Write(
        Span<byte> target,
        in EntryOrigin origin,
        in EntryIdentity identity,
        ReadOnlySpan<byte> command,
        Durability level = Durability.QuorumDurable,
        bool isPacked = false)
    {
        WriteAllButState(target, origin, identity, command);
        BinaryPrimitives.WriteUInt32LittleEndian(target[StateOffset..], StateOf(identity, level, isPacked));
    }

    /// <summary>The word at <see cref="StateOffset"/>: what a proposal is, not published and without a note.</summary>
    internal static uint StateOf(in EntryIdentity identity, Durability level, bool isPacked) =>
        ((uint)(identity.Kind | (isPacked ? EntryFlags.Packed : EntryFlags.None)) << 8)
        | ((uint)(Durability.QuorumDurable - level) << LevelShift);

    /// <summary>Leaves the word at <see cref="StateOffset"/> alone: who publishes a proposal by it writes it in one
    /// piece, for the processor waits where it reads a word that was just written in parts.</summary>
    internal static void WriteAllButState(
        Span<byte> target, in EntryOrigin origin, in EntryIdentity identity, ReadOnlySpan<byte> command)
    {
        int length = identity.Bytes + command.Length;
        Invariant.Holds(target.Length == SizeOf(length));
        BinaryPrimitives.WriteUInt64LittleEndian(target, (uint)length | ((ulong)origin.Replica << 32));
        BinaryPrimitives.WriteUInt32LittleEndian(target[8..], origin.Life);
        BinaryPrimitives.WriteUInt64LittleEndian(target[16..], origin.Correlation);
        identity.Write(target[HeaderBytes..]);
        command.CopyTo(target[(HeaderBytes + identity.Bytes)..]);
        target[(HeaderBytes + length)..].Clear();
    }

    /// <summary>
    /// The next proposal. False at the end, or when the bytes make no sense: then <see cref="IsSound"/> is false.
    /// </summary>
    internal bool TryRead(out Proposal proposal)
    {
        proposal = default;
        if (_rest.IsEmpty)
        {
            return false;
        }

        if (_rest.Length < HeaderBytes)
        {
            IsSound = false;
            return false;
        }

        int length = BinaryPrimitives.ReadInt32LittleEndian(_rest);
        var kind = (EntryFlags)_rest[KindOffset];
        bool isLong = length >= EntryIdentity.BytesOf(kind) && length <= PayloadBytesMax;
        byte below = _rest[LevelOffset];
        if (!isLong || (kind & ~(EntryFlags.Key | EntryFlags.Packed)) != 0 || below > (byte)Durability.QuorumDurable
            || SizeOf(length) > _rest.Length || !IsCommand(kind, _rest.Slice(HeaderBytes, length)))
        {
            IsSound = false;
            return false;
        }

        var origin = new EntryOrigin(
            BinaryPrimitives.ReadUInt32LittleEndian(_rest[4..]),
            BinaryPrimitives.ReadUInt32LittleEndian(_rest[8..]),
            BinaryPrimitives.ReadUInt64LittleEndian(_rest[16..]));
        proposal = new Proposal(origin, kind, Durability.QuorumDurable - below, _rest.Slice(HeaderBytes, length));
        _rest = _rest[SizeOf(length)..];
        return true;
    }

    /// <summary>The next proposal's command, when it is no more than that: made here, without identity, not
    /// compressed. It is still the next one until <see cref="Pass"/>.</summary>
    /// <returns>False also at the end, and for bytes that make no sense: <see cref="TryRead"/> says which.</returns>
    internal readonly bool TryPeekCommand(out ReadOnlySpan<byte> command)
    {
        command = default;
        if (_rest.Length < HeaderBytes)
        {
            return false;
        }

        // The upper half is the origin's replica: none.
        ulong start = BinaryPrimitives.ReadUInt64LittleEndian(_rest);
        uint state = BinaryPrimitives.ReadUInt32LittleEndian(_rest[StateOffset..]);
        if (start > PayloadBytesMax || (state & ~(PublishedBit | NotedBit | LevelBits)) != 0
            || SizeOf((int)start) > _rest.Length)
        {
            return false;
        }

        command = _rest.Slice(HeaderBytes, (int)start);
        return true;
    }

    /// <summary>Goes on behind a command that was peeked at.</summary>
    internal void Pass(int commandLength) => _rest = _rest[SizeOf(commandLength)..];

    /// <summary>Bytes that were not read yet.</summary>
    internal readonly int Left => _rest.Length;

    /// <summary>Passes over the next proposal of a batch that is known to be sound and not at its end, when it is a
    /// plain command: without identity, of which nobody has a note.</summary>
    internal bool TryPassPlain(out ulong correlation, out Durability level)
    {
        correlation = 0;
        uint state = BinaryPrimitives.ReadUInt32LittleEndian(_rest[StateOffset..]);
        level = Durability.QuorumDurable - (byte)((state & LevelBits) >> LevelShift);
        if ((state & ~PlainBits) != 0)
        {
            return false;
        }

        correlation = BinaryPrimitives.ReadUInt64LittleEndian(_rest[16..]);
        _rest = _rest[SizeOf(BinaryPrimitives.ReadInt32LittleEndian(_rest))..];
        return true;
    }

    /// <summary>False once a proposal did not parse.</summary>
    internal bool IsSound { get; private set; } = true;

    private static bool IsCommand(EntryFlags kind, ReadOnlySpan<byte> payload) =>
        (kind & EntryFlags.Packed) == 0 || PackedHead.TryRead(payload[EntryIdentity.BytesOf(kind)..], out _);
}
