using System.Buffers;

namespace CoreEngine.Protocol.Crdt;

/// <summary>The buffers of all event and edit logs. A stable cut frees a second's worth of them at once, which is too
/// much for each document to keep.</summary>
internal static class LogBuffers
{
    /// <summary>The only size that is pooled.</summary>
    internal const int PooledBytes = 16 * 1024;

    private const int PooledMax = 2048;
    private static readonly ArrayPool<byte> Pool = ArrayPool<byte>.Create(PooledBytes, PooledMax);

    /// <summary>A buffer of exactly this length, with arbitrary contents.</summary>
    internal static byte[] Rent(int length) => length == PooledBytes ? Pool.Rent(length) : new byte[length];

    /// <summary>Nothing may refer to the buffer afterwards.</summary>
    internal static void Return(byte[] buffer)
    {
        if (buffer.Length == PooledBytes)
        {
            Pool.Return(buffer);
        }
    }
}
