using System;
using System.Buffers.Binary;
using System.IO;
using System.Linq;
using System.Threading.Tasks;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>A batch of queries for all orders, encoded as coreengine.proto says.</summary>
internal static class UnreadQueries
{
    /// <summary>Fewer than a client may have in flight, so only their size can make a replica decline them.</summary>
    internal const int Count = 1000;

    private const int HeaderBytes = 5;
    private const int Varint = 0;
    private const int Delimited = 2;

    /// <returns>A gRPC message of the type <c>Calls</c>.</returns>
    internal static byte[] Message()
    {
        using var calls = new MemoryStream();
        using var writer = new BinaryWriter(calls);
        writer.Write(new byte[HeaderBytes]);
        byte[] call = Field(1, [.. Field(2, "Group:orders"u8), .. Field(6, Field(2, "All"u8))]);
        writer.Write([.. Enumerable.Repeat(call, Count).SelectMany(static it => it)]);

        // With this clock_ms, no call is late.
        writer.Write(Tag(2, Varint));
        writer.Write7BitEncodedInt64(long.MaxValue);
        byte[] message = calls.ToArray();
        BinaryPrimitives.WriteInt32BigEndian(message.AsSpan(1), message.Length - HeaderBytes);
        return message;
    }

    /// <returns>The bytes that have arrived when each query has its reply.</returns>
    internal static async Task<long> ReadRepliesAsync(Stream stream)
    {
        long bytes = 0;
        byte[] header = new byte[HeaderBytes];
        for (int replies = 0; replies < Count;)
        {
            await stream.ReadExactlyAsync(header);
            byte[] batch = new byte[BinaryPrimitives.ReadInt32BigEndian(header.AsSpan(1))];
            await stream.ReadExactlyAsync(batch);
            (replies, bytes) = (replies + CountReplies(batch), bytes + batch.Length);
        }

        return bytes;
    }

    private static int CountReplies(byte[] batch)
    {
        using var reader = new BinaryReader(new MemoryStream(batch));
        int count = 0;
        while (reader.BaseStream.Position < batch.Length)
        {
            (byte tag, long value) = (reader.ReadByte(), reader.Read7BitEncodedInt64());
            reader.BaseStream.Position += (tag & 7) == Delimited ? value : 0;
            count += tag == Tag(1, Delimited) ? 1 : 0;
        }

        return count;
    }

    private static byte[] Field(int number, ReadOnlySpan<byte> value) =>
        [Tag(number, Delimited), (byte)(sbyte)value.Length, .. value];

    private static byte Tag(int number, int type) => (byte)((number << 3) | type);
}
