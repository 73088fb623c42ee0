using System;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>Signs, validates and holds batches until they commit.</summary>
internal sealed class BatchPool
{
    private readonly ReplicaState _state;
    private readonly BatchQueue[] _queues;
    private ulong _submitted;

    internal BatchPool(ReplicaState state)
    {
        _state = state;
        _queues = new BatchQueue[state.Committee.Count];
        for (int i = 0; i < _queues.Length; i++)
        {
            _queues[i] = new BatchQueue();
        }
    }

    internal BatchQueue this[int origin] => _queues[origin];

    /// <summary>Whether any batch could be put into a child of a block.</summary>
    internal bool HasBatchAfter(ChainState parent)
    {
        for (int origin = 0; origin < _queues.Length; origin++)
        {
            if (!Proposable(origin, parent.Sequences[origin]).IsEmpty)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>The batch that follows a sequence, or empty if there is none or it is overdue.</summary>
    internal ReadOnlySpan<byte> Proposable(int origin, ulong sequence)
    {
        ReadOnlySpan<byte> batch = _queues[origin].Following(sequence);
        return batch.IsEmpty || _state.Host.IsOverdue(batch[BatchHeader.Bytes..]) ? [] : batch;
    }

    internal bool TrySubmit(ReadOnlySpan<byte> body, out ulong sequence)
    {
        Invariant.Holds(body.Length <= BatchHeader.MaxBodyBytes);
        BatchQueue own = _queues[_state.Committee.Self];
        sequence = 0;
        if (!own.HasSpace(BatchHeader.Bytes + body.Length))
        {
            return false;
        }

        sequence = (_state.Safety.Boot << BatchHeader.CounterBits) + ++_submitted;
        Invariant.Holds(sequence >> BatchHeader.CounterBits == _state.Safety.Boot);
        ByteList batch = _state.Outbox.Begin();
        BatchHeader.Write(batch, _state.Committee, sequence, body);
        own.Add(batch.Span);
        return true;
    }

    /// <summary>Gives up this replica's open batches. The next one starts a boot, and so may follow any of them.
    /// </summary>
    internal bool TryWithdraw()
    {
        if (!_state.Safety.TryRaiseBoot())
        {
            return false;
        }

        _queues[_state.Committee.Self].RemoveThrough(ulong.MaxValue);
        _submitted = 0;
        return true;
    }

    internal DropReason OnBatch(ReadOnlySpan<byte> batch)
    {
        if (!IsWellFormed(batch))
        {
            return DropReason.Malformed;
        }

        var header = new BatchHeader(batch);
        ulong committed = _state.Root.Sequences[header.Origin];
        if (header.Sequence <= committed || header.Origin == _state.Committee.Self)
        {
            return DropReason.Stale;
        }

        BatchQueue queue = _queues[header.Origin];
        if (!queue.Find(header.Sequence).IsEmpty)
        {
            return VerifySignature(header) ? DropReason.Stale : DropReason.Forged;
        }

        // An origin must not be able to fill the leader's queue with gaps and then accuse it of censorship.
        // The first batch of a later boot gets in too, because it withdraws those that fill the queue.
        ReadOnlySpan<byte> next = queue.Following(committed);
        bool unblocks = header.Follows(committed) && (next.IsEmpty || new BatchHeader(next).Sequence < header.Sequence);
        return unblocks || queue.HasSpace(batch.Length) ? Admit(queue, batch) : DropReason.OverBudget;
    }

    /// <summary>Checks that each batch of a proposed block is its origin's next, signed and valid.</summary>
    /// <param name="sequences">The last sequences as of the parent; overwritten.</param>
    internal DropReason Validate(Block block, Span<ulong> sequences)
    {
        for (int i = 0, offset = block.HeadBytes; i < block.BatchCount; offset += block[i++].Length)
        {
            BatchHeader header = block[i];
            if (!header.Follows(sequences[header.Origin]))
            {
                return DropReason.Malformed;
            }

            sequences[header.Origin] = header.Sequence;
            if (!IsSignedWithBlock(header, block) && !VerifySignature(header))
            {
                return DropReason.Forged;
            }

            if (!Contains(header) && !_state.Host.IsValidBatch(block.Encoded.Slice(offset, header.Length)))
            {
                return DropReason.Malformed;
            }
        }

        return DropReason.None;
    }

    /// <summary>Removes the batches of the block that has just become the root.</summary>
    internal void OnCommitted(Block block)
    {
        for (int i = 0; i < block.BatchCount; i++)
        {
            if (block[i].Origin == _state.Committee.Self && !Contains(block[i])
                && block[i].Sequence >> BatchHeader.CounterBits >= _state.Safety.Boot)
            {
                _state.ReportRollback();
            }
        }

        for (int i = 0; i < block.BatchCount; i++)
        {
            _queues[block[i].Origin].RemoveThrough(_state.Root.Sequences[block[i].Origin]);
        }
    }

    private bool IsWellFormed(ReadOnlySpan<byte> batch) =>
        batch.Length >= BatchHeader.Bytes && new BatchHeader(batch).IsInRange(_queues.Length)
        && batch.Length == BatchHeader.Bytes + new BatchHeader(batch).Length;

    /// <summary>The proposal's signature covers the leader's own batches. One that differs from the pooled batch with
    /// its sequence is still verified, because the two are evidence.</summary>
    private bool IsSignedWithBlock(BatchHeader header, Block block) =>
        header.Origin == _state.LeaderOf(block.Term) && _queues[header.Origin].Find(header.Sequence).IsEmpty;

    private bool Contains(BatchHeader header) =>
        _queues[header.Origin].Find(header.Sequence).StartsWith(header.Encoded);

    private DropReason Admit(BatchQueue queue, ReadOnlySpan<byte> batch)
    {
        var header = new BatchHeader(batch);
        ReadOnlySpan<byte> body = batch[BatchHeader.Bytes..];
        if (!VerifySignature(header) || Digest.Of(body) != header.BodyDigest)
        {
            return DropReason.Forged;
        }

        if (!_state.Host.IsValidBatch(body))
        {
            return DropReason.Malformed;
        }

        if (!queue.HasSpace(batch.Length))
        {
            queue.RemoveThrough(ulong.MaxValue);
        }

        queue.Add(batch);
        return DropReason.None;
    }

    private bool VerifySignature(BatchHeader header)
    {
        const SignatureDomain Domain = SignatureDomain.Batch;
        ReadOnlySpan<byte> pooled = _queues[header.Origin].Find(header.Sequence);
        if (pooled.StartsWith(header.Encoded))
        {
            return true;
        }

        bool isValid = _state.Witness.Verify(header.Origin, Domain, header.Signed);
        if (isValid && !pooled.IsEmpty)
        {
            _state.Witness.Compare(header.Origin, Domain, new BatchHeader(pooled).Signed, Domain, header.Signed);
        }

        return isValid;
    }
}
