using System;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>Fills blocks from the pool, taking one batch from each origin in turn.</summary>
internal sealed class BlockBuilder(BatchPool pool, int members)
{
    private readonly (int Origin, ulong Sequence)[] _selected = new (int, ulong)[Block.MaxBatches];

    /// <summary>The origin served first. It rotates, so a large batch cannot starve.</summary>
    private int _first;

    /// <summary>Appends a child of <paramref name="parent"/>, whose sequences are overwritten.</summary>
    internal Block Append(ByteList target, ChainState parent, ulong term, long wallNs)
    {
        int start = target.Length;
        int count = Select(parent.Sequences);
        Block.WriteHeader(target, parent.Height + 1, term, long.Max(wallNs, parent.TimestampNs), parent.Id, count);
        foreach ((int origin, ulong sequence) in _selected.AsSpan(0, count))
        {
            target.Append(pool[origin].Find(sequence)[..BatchHeader.Bytes]);
        }

        foreach ((int origin, ulong sequence) in _selected.AsSpan(0, count))
        {
            target.Append(pool[origin].Find(sequence)[BatchHeader.Bytes..]);
        }

        return new Block(target.Span[start..]);
    }

    private int Select(Span<ulong> sequences)
    {
        int count = 0;
        int space = Block.MaxBytes - Block.HeaderBytes;
        int misses = 0;
        for (int origin = _first; misses < members && count < Block.MaxBatches; origin = (origin + 1) % members)
        {
            ReadOnlySpan<byte> batch = pool.Proposable(origin, sequences[origin]);
            misses++;
            if (!batch.IsEmpty && batch.Length <= space)
            {
                sequences[origin] = new BatchHeader(batch).Sequence;
                _selected[count++] = (origin, sequences[origin]);
                space -= batch.Length;
                misses = 0;
            }
        }

        _first = (_first + 1) % members;
        return count;
    }
}
