using System;
using System.IO.Pipelines;
using CoreEngine.IO.Pools;

namespace CoreEngine.IO.Transport;

/// <summary>Pools connection buffers, which are costly: about 13 MiB of pinned memory for a bulk lane.</summary>
/// <remarks>
/// Thread-safe. Buffers return only after the connection's threads, the ring and the shard have finished with them, so
/// a late reader cannot see another peer's bytes.
/// </remarks>
internal sealed class ConnectionMemory(TransportOptions options) : IDisposable
{
    /// <summary>Indexed by lane.</summary>
    internal ColdPool<LanePipes>[] Pipes { get; } = ForLanes(
        options, lane => new LanePipes(options, lane), static pipes => pipes.TryReset());

    /// <summary>Indexed by lane.</summary>
    internal ColdPool<RingOutbound>[] Queues { get; } = ForLanes(
        options, lane => new RingOutbound(options.QueueBytesMax(lane)), static queue => queue.TryReset());

    /// <summary>Asserts that all buffers have been returned.</summary>
    public void Dispose()
    {
        Array.ForEach(Pipes, static pool => pool.Dispose());
        Array.ForEach(Queues, static pool => pool.Dispose());
    }

    /// <summary>Creates one pool per lane, each keeping at most one idle item per peer.</summary>
    private static ColdPool<T>[] ForLanes<T>(TransportOptions options, Func<Lane, T> make, Func<T, bool> isReusable)
        where T : class
    {
        int keptMax = int.Max(1, options.Peers.Count);
#pragma warning disable CA2000 // Disposed with the others.
        return
        [
            new ColdPool<T>(() => make(Lane.Control), isReusable, keptMax),
            new ColdPool<T>(() => make(Lane.Bulk), isReusable, keptMax),
        ];
#pragma warning restore CA2000
    }
}

/// <summary>A connection's send and receive pipes.</summary>
internal sealed class LanePipes
{
    private const int ControlBlockBytes = 64 * 1024;
    private const int BulkBlockBytes = 256 * 1024;

    internal LanePipes(TransportOptions options, Lane lane)
    {
        int blockBytes = lane == Lane.Control ? ControlBlockBytes : BulkBlockBytes;
        Out = BlockPool.NewPipe(blockBytes, options.QueueBytesMax(lane), pauseAt: 0);
        In = BlockPool.NewPipe(blockBytes, options.InboundBytesMax, options.InboundBytesMax);
    }

    internal Pipe Out { get; }

    internal Pipe In { get; }

    /// <summary>Empties the unused pipes for the next connection.</summary>
    internal bool TryReset()
    {
        foreach (Pipe pipe in (ReadOnlySpan<Pipe>)[Out, In])
        {
            pipe.Writer.Complete();
            pipe.Reader.Complete();
            pipe.Reset();
        }

        return true;
    }
}
