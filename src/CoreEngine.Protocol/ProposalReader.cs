using System;
using System.Buffers.Binary;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol;

/// <summary>Identifies a forwarded proposal, so that its origin can complete the caller on applying it.</summary>
/// <param name="Replica">The proposing replica; 0 if the entry has no origin.</param>
/// <param name="BootId">That replica's random boot ID, so that old entries complete no callers after a restart.</param>
/// <param name="Correlation">The origin's ID for the proposal.</param>
internal readonly record struct EntryOrigin(uint Replica, uint BootId, ulong Correlation);

/// <summary>One proposal of a batch.</summary>
internal readonly ref struct Proposal(
    EntryOrigin origin, EntryFlags kind, Durability level, ReadOnlySpan<byte> payload)
{
    /// <summary>The durability at which the proposal is acknowledged.</summary>
    public readonly Durability Level = level;

    /// <summary>The flags for session, key, control and compression; none for a plain command.</summary>
    public readonly EntryFlags Kind = kind;

    public readonly EntryOrigin Origin = origin;

    /// <summary>The command, preceded by its identity if it has one.</summary>
    public readonly ReadOnlySpan<byte> Payload = payload;
}

/// <summary>Reads a batch of proposals without copying, from a proposal queue or a Forward message.</summary>
/// <remarks>
/// Layout, little endian, 8-byte aligned: <c>u32 payloadLength | u32 originReplica | u32 originBootId | u8 published |
/// u8 kind | u8 level below quorum | u8 executed | u64 correlation | payload | padding</c>. Only the queue uses the
/// byte <c>published</c>. The kind holds <see cref="EntryFlags"/>; with a session or key, the payload begins with an
/// <see cref="EntryIdentity"/>.
/// </remarks>
internal ref struct ProposalReader(ReadOnlySpan<byte> batch)
{
    internal const int HeaderBytes = 24;

    /// <summary>The largest command plus the largest identity.</summary>
    internal const int PayloadBytesMax = Limits.EntryBytesMax + EntryIdentity.BytesMax;

    /// <summary>The offset of the state word, by which the queue publishes a proposal.</summary>
    internal const int StateOffset = 12;

    internal const int PublishedBit = 1;

    /// <summary>The shard tracks the proposal in a separate record.</summary>
    internal const int TrackedBit = 2;

    private const int KindOffset = 13;
    private const int LevelOffset = 14;
    private const int ExecutedOffset = 15;

    private const int LevelShift = 16;

    /// <summary>The level, in the word at <see cref="StateOffset"/>.</summary>
    private const uint LevelBits = 3 << LevelShift;

    /// <summary>The state bits allowed on the fast path: published, compressed and the durability level.</summary>
    private const uint FastPathBits = PublishedBit | ((uint)EntryFlags.Packed << 8) | LevelBits;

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

    /// <summary>Builds the state word, with the published and tracked bits clear.</summary>
    internal static uint StateOf(in EntryIdentity identity, Durability level, bool isPacked) =>
        ((uint)(identity.Kind | (isPacked ? EntryFlags.Packed : EntryFlags.None)) << 8)
        | ((uint)(Durability.QuorumDurable - level) << LevelShift);

    /// <summary>
    /// Writes all but the state word. The publisher stores that word at once, because the processor stalls when it
    /// reads a word that was just written in parts.
    /// </summary>
    internal static void WriteAllButState(
        Span<byte> target, in EntryOrigin origin, in EntryIdentity identity, ReadOnlySpan<byte> command)
    {
        int length = identity.Bytes + command.Length;
        Invariant.Holds(target.Length == SizeOf(length));
        BinaryPrimitives.WriteUInt64LittleEndian(target, (uint)length | ((ulong)origin.Replica << 32));
        BinaryPrimitives.WriteUInt32LittleEndian(target[8..], origin.BootId);
        BinaryPrimitives.WriteUInt64LittleEndian(target[16..], origin.Correlation);
        identity.Write(target[HeaderBytes..]);
        command.CopyTo(target[(HeaderBytes + identity.Bytes)..]);
        target[(HeaderBytes + length)..].Clear();
    }

    /// <summary>Begins a proposal that is a call with its result. Only a leader passes one to its own core.</summary>
    /// <param name="target">Exactly <see cref="SizeOf"/> bytes.</param>
    /// <returns>The space for its payload.</returns>
    internal static Span<byte> WriteExecuted(Span<byte> target, scoped in Proposal call, int payloadLength)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(target[^sizeof(ulong)..], 0);
        BinaryPrimitives.WriteUInt64LittleEndian(target, (uint)payloadLength | ((ulong)call.Origin.Replica << 32));
        BinaryPrimitives.WriteUInt64LittleEndian(target[8..], call.Origin.BootId);
        BinaryPrimitives.WriteUInt64LittleEndian(target[16..], call.Origin.Correlation);
        (target[KindOffset], target[ExecutedOffset]) = ((byte)call.Kind, 1);
        return target.Slice(HeaderBytes, payloadLength);
    }

    /// <summary>Returns false at the end, or for malformed bytes, which also clear <see cref="IsValid"/>.</summary>
    internal bool TryRead(out Proposal proposal)
    {
        proposal = default;
        if (_rest.IsEmpty)
        {
            return false;
        }

        if (_rest.Length < HeaderBytes)
        {
            IsValid = false;
            return false;
        }

        int length = BinaryPrimitives.ReadInt32LittleEndian(_rest);
        var kind = (EntryFlags)_rest[KindOffset];
        bool isExecuted = AllowsResults && _rest[ExecutedOffset] == 1;
        bool isLong = length >= EntryIdentity.BytesOf(kind)
            && length <= PayloadBytesMax + (isExecuted ? ResultHead.OverheadBytesMax : 0);
        byte below = _rest[LevelOffset];
        if (!isLong || (kind & ~(EntryFlags.Key | EntryFlags.Packed)) != 0 || below > (byte)Durability.QuorumDurable
            || SizeOf(length) > _rest.Length || !(isExecuted || IsCommand(kind, _rest.Slice(HeaderBytes, length))))
        {
            IsValid = false;
            return false;
        }

        var origin = new EntryOrigin(
            BinaryPrimitives.ReadUInt32LittleEndian(_rest[4..]),
            BinaryPrimitives.ReadUInt32LittleEndian(_rest[8..]),
            BinaryPrimitives.ReadUInt64LittleEndian(_rest[16..]));
        kind |= isExecuted ? EntryFlags.Executed : EntryFlags.None;
        proposal = new Proposal(origin, kind, Durability.QuorumDurable - below, _rest.Slice(HeaderBytes, length));
        _rest = _rest[SizeOf(length)..];
        return true;
    }

    /// <summary>Peeks at the next proposal if it is a local, uncompressed command without an identity.</summary>
    /// <returns>False otherwise, also at the end or for malformed bytes; use <see cref="TryRead"/> then.</returns>
    internal readonly bool TryPeekCommand(out ReadOnlySpan<byte> command)
    {
        command = default;
        if (_rest.Length < HeaderBytes)
        {
            return false;
        }

        // The upper half is the origin replica, which must be 0.
        ulong start = BinaryPrimitives.ReadUInt64LittleEndian(_rest);
        uint state = BinaryPrimitives.ReadUInt32LittleEndian(_rest[StateOffset..]);
        if (start > PayloadBytesMax || (state & ~(PublishedBit | TrackedBit | LevelBits)) != 0
            || SizeOf((int)start) > _rest.Length)
        {
            return false;
        }

        command = _rest.Slice(HeaderBytes, (int)start);
        return true;
    }

    /// <summary>Advances past the command that <see cref="TryPeekCommand"/> returned.</summary>
    internal void Skip(int commandLength) => _rest = _rest[SizeOf(commandLength)..];

    /// <summary>Set only by the leader that has computed the results, so none can arrive from a peer.</summary>
    internal bool AllowsResults { get; init; }

    /// <summary>The number of unread bytes.</summary>
    internal readonly int Left => _rest.Length;

    /// <summary>
    /// Skips the next proposal if it is untracked and has no identity. The batch must be valid and not at its end.
    /// </summary>
    internal bool TrySkipFastPath(out ulong correlation, out Durability level)
    {
        correlation = 0;
        uint state = BinaryPrimitives.ReadUInt32LittleEndian(_rest[StateOffset..]);
        level = Durability.QuorumDurable - (byte)((state & LevelBits) >> LevelShift);
        if ((state & ~FastPathBits) != 0)
        {
            return false;
        }

        correlation = BinaryPrimitives.ReadUInt64LittleEndian(_rest[16..]);
        _rest = _rest[SizeOf(BinaryPrimitives.ReadInt32LittleEndian(_rest))..];
        return true;
    }

    /// <summary>False once a proposal did not parse.</summary>
    internal bool IsValid { get; private set; } = true;

    private static bool IsCommand(EntryFlags kind, ReadOnlySpan<byte> payload) =>
        (kind & EntryFlags.Packed) == 0 || PackedHead.TryRead(payload[EntryIdentity.BytesOf(kind)..], out _);
}
