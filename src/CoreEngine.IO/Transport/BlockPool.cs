using System;
using System.Buffers;
using System.IO.Pipelines;
using System.Threading;
using CoreEngine.IO.Pools;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport;

/// <summary>Fixed-size blocks for one pipe, carved from a slab that is allocated with the pool.</summary>
/// <remarks>
/// Each pipe has its own pool, so a late reader never sees another pipe's bytes. Blocks are reused last in, first out,
/// so an idle pipe touches one or two and the rest of the slab never becomes resident. Thread-safe; the lock is taken
/// per block, not per frame.
/// </remarks>
internal sealed class BlockPool : MemoryPool<byte>
{
    /// <summary>A partly read block, a partly written one, and one just rented for a receive.</summary>
    private const int SpareBlocks = 3;

    private readonly Lock _gate = new();
    private readonly int _blockBytes;
    private readonly Block[] _free;
    private int _count;

    private BlockPool(int blockBytes, int blocks)
    {
        _blockBytes = blockBytes;
        _free = new Block[blocks];

        // Untouched blocks count against a heap limit too, so a small heap gets the others on first use.
        blocks = HeapLimit.IsSmall ? SpareBlocks : blocks;

        // Pinned heap: the garbage collector never moves what the kernel reads and writes.
        byte[] slab = GC.AllocateUninitializedArray<byte>(blockBytes * blocks, pinned: true);
        for (int i = blocks - 1; i >= 0; i--)
        {
            _free[_count++] = new Block(this, slab.AsMemory(i * blockBytes, blockBytes));
        }
    }

    /// <inheritdoc/>
    public override int MaxBufferSize => _blockBytes;

    /// <summary>
    /// Creates a pipe with inline schedulers and its own pool, sized for <paramref name="bytesMax"/>.
    /// </summary>
    /// <param name="pauseAt">Unread bytes at which a flush waits; 0: never.</param>
    internal static Pipe NewPipe(int blockBytes, int bytesMax, int pauseAt)
    {
#pragma warning disable CA2000 // A pool holds memory only, and lives as long as its pipe.
        BlockPool pool = new(blockBytes, (bytesMax / blockBytes) + SpareBlocks);
#pragma warning restore CA2000
        return new Pipe(new PipeOptions(
            pool,
            PipeScheduler.Inline,
            PipeScheduler.Inline,
            pauseAt,
            pauseAt / 2,
            blockBytes,
            useSynchronizationContext: false));
    }

    /// <inheritdoc/>
    /// <remarks>If the slab is used up, a new block is allocated, and kept if the pool has room.</remarks>
    public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(minBufferSize, _blockBytes);
        lock (_gate)
        {
            if (_count > 0)
            {
                Block block = _free[--_count];
                block.Rented = true;
                return block;
            }
        }

        return new Block(this, GC.AllocateUninitializedArray<byte>(_blockBytes, pinned: true)) { Rented = true };
    }

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
    }

    private void Return(Block block)
    {
        lock (_gate)
        {
            Invariant.Holds(block.Rented);
            block.Rented = false;
            if (_count < _free.Length)
            {
                _free[_count++] = block;
            }
        }
    }

    private sealed class Block(BlockPool pool, Memory<byte> memory) : IMemoryOwner<byte>
    {
        /// <summary>True from rent to return.</summary>
        internal bool Rented { get; set; }

        public Memory<byte> Memory => memory;

        public void Dispose() => pool.Return(this);
    }
}
