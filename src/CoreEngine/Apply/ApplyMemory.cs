using System;
using System.Collections.Generic;
using CoreEngine.Proposals;

namespace CoreEngine.Apply;

/// <summary>The buffers for applying one batch, lent to a group for that batch only.</summary>
internal sealed class ApplyMemory
{
    internal ReplyBuffer Replies { get; } = new();

    internal DecompressedCommands Restored { get; } = new();

    /// <summary>A copy of the batch, if a worker applies it.</summary>
    internal byte[] Copy { get; private set; } = [];

    internal void Take(ReadOnlySpan<byte> records)
    {
        if (Copy.Length < records.Length)
        {
            Copy = new byte[int.Max(records.Length, 2 * Copy.Length)];
        }

        records.CopyTo(Copy);
    }
}

/// <summary>A shard's apply buffers. Their number follows the concurrent batches, not the number of groups.</summary>
/// <remarks>Shard's thread only.</remarks>
internal sealed class ApplyMemoryPool
{
    private readonly Stack<ApplyMemory> _free = new();

    internal ApplyMemory Rent() => _free.TryPop(out ApplyMemory? memory) ? memory : new ApplyMemory();

    internal void Return(ApplyMemory memory) => _free.Push(memory);
}
