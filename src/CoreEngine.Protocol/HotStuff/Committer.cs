using System;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>Delivers committed blocks to the host, oldest first, each with its proof.</summary>
internal sealed class Committer(ReplicaState state, BatchPool pool)
{
    private readonly BatchRange[] _batches = new BatchRange[Block.MaxBatches];
    private readonly Certificate _imported = new(SignatureDomain.Vote);
    private readonly ByteList _buffer = new();

    private bool CanDeliver => !state.HasEnded && state.Host.CanCommit;

    internal void DeliverReady()
    {
        while (state.Store.CertificateAt(state.Root.Height + 2) is { } proof
            && state.Store.Find(proof.Statement.ParentId) is { } stored && CanDeliver)
        {
            Deliver(stored.Block, proof);
        }
    }

    /// <summary>Verifies and delivers the next committed block from an untrusted source.</summary>
    internal DropReason Import(Block block, ReadOnlySpan<byte> proof)
    {
        if (!block.IsWellFormed(state.Committee.Count) || !_imported.TryRead(ref proof, state.Committee)
            || !proof.IsEmpty || _imported.Statement.Height != block.Height + 1)
        {
            return DropReason.Malformed;
        }

        if (block.Height != state.Root.Height + 1 || !CanDeliver)
        {
            return DropReason.Stale;
        }

        if (block.ComputeId() != _imported.Statement.ParentId || !state.Verify(_imported) || !block.BodiesMatchHead())
        {
            return DropReason.Forged;
        }

        state.AdoptQC(_imported);
        if (!state.HasEnded)
        {
            Deliver(block, _imported);
        }

        return DropReason.None;
    }

    private void Deliver(Block block, Certificate proof)
    {
        if (!state.Root.IsParentOf(block))
        {
            state.EndWithFork(state.Root.Height);
            return;
        }

        Invariant.Holds(proof.Statement.Height == block.Height + 1);
        state.Root.Advance(proof.Statement.ParentId, block);
        pool.OnCommitted(block);
        for (int i = 0, offset = block.HeadBytes; i < block.BatchCount; offset += block[i++].Length)
        {
            uint origin = state.Committee.Ring[block[i].Origin].Replica;
            _batches[i] = new BatchRange(origin, block[i].Sequence, offset, block[i].Length);
        }

        proof.WriteTo(_buffer.Clear());
        int split = _buffer.Length;
        state.Root.WriteTo(_buffer);
        var committed = new CommittedBlock(
            block, _buffer.Span[..split], _buffer.Span[split..], _batches.AsSpan(0, block.BatchCount));
        if (!state.Host.Commit(committed))
        {
            state.End(null);
        }
    }
}
