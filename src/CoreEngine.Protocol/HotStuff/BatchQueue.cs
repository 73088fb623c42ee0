using System;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>One origin's verified, uncommitted batches, stored back to back in sequence order.</summary>
internal sealed class BatchQueue
{
    internal const int MaxBatches = 64;
    internal const int MaxBytes = 2 * 1024 * 1024;

    /// <summary>When to retransmit; 0 while no batch is waiting for the leader.</summary>
    public long RetryAt;

    private readonly ByteList _batches = new();

    internal int Bytes => _batches.Length;

    internal int Count { get; private set; }

    /// <summary>The time and the committed height at which the next batch began to wait.</summary>
    internal (Wait Wait, ulong Height) WaitingSince { get; set; }

    /// <summary>Since when the next batch could have committed, whatever the term.</summary>
    internal Wait DueSince { get; set; }

    /// <summary>When the next batch was last sent again.</summary>
    internal long CopiedNs { get; set; }

    /// <summary>Until then, further copies go only to members that may have lost one.</summary>
    internal long CopyToAllAt { get; set; }

    /// <summary>The terms that have timed out while the next batch waited.</summary>
    internal int FailedTerms { get; set; }

    internal bool HasSpace(int bytes) => Count < MaxBatches && _batches.Length + bytes <= MaxBytes;

    internal void Add(ReadOnlySpan<byte> batch)
    {
        batch.CopyTo(_batches.Insert(OffsetAfter(new BatchHeader(batch).Sequence, out _), batch.Length));
        Count++;
    }

    /// <summary>The first batch with a higher sequence, or empty.</summary>
    internal ReadOnlySpan<byte> After(ulong sequence) => At(OffsetAfter(sequence, out _));

    /// <summary>The batch with a sequence, or empty.</summary>
    internal ReadOnlySpan<byte> Find(ulong sequence)
    {
        ReadOnlySpan<byte> batch = sequence == 0 ? [] : After(sequence - 1);
        return !batch.IsEmpty && new BatchHeader(batch).Sequence == sequence ? batch : [];
    }

    /// <summary>The batch to execute directly after a sequence, or empty. It is one of the origin's latest boot, with
    /// which the origin has withdrawn the earlier ones.</summary>
    internal ReadOnlySpan<byte> Following(ulong sequence)
    {
        int found = _batches.Length;
        for (int offset = 0; offset < _batches.Length; offset += At(offset).Length)
        {
            found = new BatchHeader(At(offset)).Follows(sequence) ? offset : found;
        }

        return At(found);
    }

    internal void RemoveThrough(ulong sequence)
    {
        _batches.RemoveFirst(OffsetAfter(sequence, out int removed));
        Count -= removed;
        (RetryAt, FailedTerms) = (0, 0);
    }

    private ReadOnlySpan<byte> At(int offset)
    {
        ReadOnlySpan<byte> rest = _batches.Span[offset..];
        return rest.IsEmpty ? rest : rest[..(BatchHeader.Bytes + new BatchHeader(rest).Length)];
    }

    private int OffsetAfter(ulong sequence, out int skipped)
    {
        int offset = 0;
        for (skipped = 0; skipped < Count && new BatchHeader(At(offset)).Sequence <= sequence; skipped++)
        {
            offset += At(offset).Length;
        }

        return offset;
    }
}
