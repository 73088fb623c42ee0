using System;
using System.Buffers;
using System.Buffers.Binary;
using System.IO;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Typed;

/// <summary>A serialized in-memory state, stored after a format tag, its length and the rejection digest.</summary>
internal sealed class StateSnapshot<TState> : ISnapshot
{
    private const int HeaderBytes = 16;
    private const int ChunkBytes = 64 * 1024;

    private readonly ArrayBufferWriter<byte> _state = new();
    private readonly byte[] _header = new byte[HeaderBytes];
    private readonly ISerializer<TState> _serializer;

    internal StateSnapshot(TState state, ulong digest, ISerializer<TState> serializer)
    {
        _serializer = serializer;
        serializer.Serialize(state, _state);
        Tag.CopyTo(_header);
        BinaryPrimitives.WriteInt32LittleEndian(_header.AsSpan(4), _state.WrittenCount);
        BinaryPrimitives.WriteUInt64LittleEndian(_header.AsSpan(8), digest);
    }

    private static ReadOnlySpan<byte> Tag => "TSM1"u8;

    public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken)
    {
        RequireRoundTrip();
        writer.Write(_header);
        for (ReadOnlyMemory<byte> rest = _state.WrittenMemory; !rest.IsEmpty;)
        {
            int length = int.Min(rest.Length, ChunkBytes);
            _ = await writer.WriteAsync(rest[..length], cancellationToken).ConfigureAwait(false);
            rest = rest[length..];
        }
    }

    internal static async Task<(TState State, ulong Digest)> ReadAsync(
        PipeReader reader, ISerializer<TState> serializer, CancellationToken cancellationToken)
    {
        using Stream stream = reader.AsStream(leaveOpen: true);
        byte[] header = new byte[HeaderBytes];
        int read = await stream.ReadAtLeastAsync(header, HeaderBytes, false, cancellationToken).ConfigureAwait(false);
        if (read < HeaderBytes || !header.AsSpan().StartsWith(Tag))
        {
            throw new InvalidDataException(
                "The snapshot was written by another kind of state machine. Open the group with that one.");
        }

        byte[] state = new byte[BinaryPrimitives.ReadInt32LittleEndian(header.AsSpan(4))];
        await stream.ReadExactlyAsync(state, cancellationToken).ConfigureAwait(false);
        return (serializer.Deserialize(state), BinaryPrimitives.ReadUInt64LittleEndian(header.AsSpan(8)));
    }

    /// <summary>The log is trimmed after a snapshot, so whatever cannot be read back would be lost for good.</summary>
    private void RequireRoundTrip()
    {
        var again = new ArrayBufferWriter<byte>();
        _serializer.Serialize(_serializer.Deserialize(_state.WrittenSpan), again);
        if (!again.WrittenSpan.SequenceEqual(_state.WrittenSpan))
        {
            throw new InvalidDataException(
                $"{typeof(TState).Name} changes when it is serialized and read back. Give each property a public "
                + "setter or a constructor parameter, and use collections that keep their order.");
        }
    }
}
