using System.Buffers;
using System.Collections.Concurrent;

namespace CoreEngine.Recipes.Transactions;

/// <summary>Lends the buffers into which a group on this replica writes a page of a scan. It is thread-safe.</summary>
internal static class PageBuffers
{
    private const int PooledMax = 32;

    private static readonly ConcurrentQueue<ArrayBufferWriter<byte>> Pool = new();

    internal static ArrayBufferWriter<byte> Rent() => Pool.TryDequeue(out var buffer) ? buffer : new();

    /// <summary>Only after a reply: a query that was cancelled or refused may still be using the buffer.</summary>
    internal static void Return(ArrayBufferWriter<byte> buffer)
    {
        if (Pool.Count < PooledMax)
        {
            buffer.ResetWrittenCount();
            Pool.Enqueue(buffer);
        }
    }
}
