using System;
using System.Buffers;
using System.IO;
using System.Threading;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Proposals;

/// <summary>
/// Compresses large commands on the proposing thread. They stay compressed in the queue, in memory, on disk and on the
/// wire, until they are applied.
/// </summary>
/// <remarks>The shard's thread never compresses, and has fewer bytes to copy and checksum.</remarks>
internal sealed class CommandCompressor(bool isWanted)
{
    /// <summary>Smaller commands share a disk page with others anyway.</summary>
    internal const int BytesMin = 4096;

    /// <summary>A command stays uncompressed unless that saves an eighth.</summary>
    private const int SavedShift = 3;

    /// <summary>After this many commands that did not compress, only one in this many is tried, until one does. A
    /// prime, so that alternating kinds of command all get a turn.</summary>
    internal const int ProbePeriod = 17;

    /// <summary>Large commands since the last compressed one. A lost update only moves the next attempt.</summary>
    private long _sincePacked;

    /// <summary>All members can read compressed commands.</summary>
    private bool _isAgreed;

    /// <summary>The shard's thread: enables compression for good once a committed feature level allows it.</summary>
    internal void Agreed(Configuration configuration)
    {
        if (isWanted && !_isAgreed && configuration.Members.Length > 0
            && configuration.Level >= FeatureLevels.PackedCommands)
        {
            Volatile.Write(ref _isAgreed, true);
        }
    }

    /// <summary>Any thread: queues a command, compressed if that pays. Returns false if the queue is full.</summary>
    internal bool TryEnqueue(
        ProposalQueue queue,
        ulong correlation,
        in EntryIdentity identity,
        ReadOnlySpan<byte> command,
        Durability level,
        QueueMarks marks = QueueMarks.None)
    {
        if (command.Length < BytesMin || !Volatile.Read(ref _isAgreed)
            || !TakeAttempt() || TryPack(command, out int length) is not { } packed)
        {
            return queue.TryEnqueue(correlation, identity, command, level, marks);
        }

        _sincePacked = 0;
        marks |= QueueMarks.Packed;
        bool isQueued = queue.TryEnqueue(correlation, identity, packed.AsSpan(0, length), level, marks);
        ArrayPool<byte>.Shared.Return(packed);
        return isQueued;
    }

    /// <summary>Compresses a command into an array that the caller must return to the shared pool.</summary>
    /// <returns>Null if too little would be saved.</returns>
    internal static byte[]? TryPack(ReadOnlySpan<byte> command, out int length)
    {
        int most = command.Length - (command.Length >> SavedShift);
        byte[] packed = ArrayPool<byte>.Shared.Rent(most);
        int stored = Lz4Block.Compress(command, packed.AsSpan(PackedHead.Bytes, most - PackedHead.Bytes));
        length = PackedHead.Bytes + stored;
        if (stored == 0)
        {
            ArrayPool<byte>.Shared.Return(packed);
            return null;
        }

        new PackedHead(command.Length, Crc32C.Compute(command)).Write(packed);
        return packed;
    }

    private bool TakeAttempt() => ++_sincePacked is var count && (count < ProbePeriod || count % ProbePeriod == 0);
}

/// <summary>The decompressed commands of one batch, valid until the next batch. One thread at a time.</summary>
internal sealed class DecompressedCommands
{
    /// <summary>A batch is split so that it decompresses to at most this, unless a single command is larger.</summary>
    internal const int BytesMax = 1024 * 1024;

    private byte[] _bytes = [];
    private int _used;

    internal void Clear() => _used = 0;

    /// <exception cref="InvalidDataException">The command is malformed or fails its checksum.</exception>
    /// <exception cref="InvalidDataException">It is not what was proposed.</exception>
    internal ReadOnlySpan<byte> Restore(ReadOnlySpan<byte> payload)
    {
        PackedHead head = HeadOf(payload);
        if (_bytes.Length - _used < head.Length)
        {
            // Spans returned earlier keep the old array alive.
            _bytes = new byte[int.Clamp(2 * _bytes.Length, head.Length, BytesMax + Limits.EntryBytesMax)];
            _used = 0;
        }

        Span<byte> command = _bytes.AsSpan(_used, head.Length);
        Expand(payload, head, command);
        _used += head.Length;
        return command;
    }

    /// <inheritdoc cref="Restore"/>
    internal static byte[] ToArray(ReadOnlySpan<byte> payload)
    {
        PackedHead head = HeadOf(payload);
        byte[] command = new byte[head.Length];
        Expand(payload, head, command);
        return command;
    }

    private static PackedHead HeadOf(ReadOnlySpan<byte> payload) => PackedHead.TryRead(payload, out PackedHead head)
        ? head
        : throw new InvalidDataException("a compressed command is malformed");

    private static void Expand(ReadOnlySpan<byte> payload, PackedHead head, Span<byte> command)
    {
        if (!Lz4Block.TryRestore(payload[PackedHead.Bytes..], command) || Crc32C.Compute(command) != head.Checksum)
        {
            throw new InvalidDataException("a compressed command cannot be restored");
        }
    }
}
