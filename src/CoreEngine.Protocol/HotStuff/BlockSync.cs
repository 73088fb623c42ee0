using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>Fetches recent blocks from the memory of peers, one at a time. The host imports older ones.</summary>
/// <remarks>Request: <c>u64 height | block ID, or zero if unknown</c>. Reply: <c>u64 block length | block | commit
/// proof, if the peer has one</c>.</remarks>
internal sealed class BlockSync(ReplicaState state, Committer committer)
{
    private (ulong Height, Digest Id) _requested;
    private long _retryAt;
    private long _intervalNs;
    private long _requestedNs;
    private long? _missingSinceNs;
    private int _peer;

    internal void Tick()
    {
        if (Missing() is not { } id)
        {
            _missingSinceNs = null;
            return;
        }

        bool isNew = _requested != (state.Root.Height + 1, id);
        if (MayBeInFlight(isNew))
        {
            state.WakeAt(state.Now + state.Options.RetryNs);
            return;
        }

        (_retryAt, _intervalNs) = isNew ? (0, (state.Options.RetryNs / 2) + 1) : (_retryAt, _intervalNs);
        if (!state.IsDue(ref _retryAt, _intervalNs + (2 * state.PathNs)))
        {
            return;
        }

        // Each request may bring another copy of a large block.
        _intervalNs = long.Min(2 * _intervalNs, state.Options.BaseTimeoutNs);

        // Stay with a peer for as long as it replies.
        _peer = isNew ? _peer : (_peer + 1) % state.Committee.Count;
        _peer = _peer != state.Committee.Self ? _peer : (_peer + 1) % state.Committee.Count;
        (_requested, _requestedNs) = ((state.Root.Height + 1, id), state.Now);
        ByteList request = state.Outbox.Begin();
        request.Append(_requested.Height);
        id.Write(request.Extend(Digest.Bytes));
        state.Outbox.Send(_peer, MessageType.HotStuffFetch, request.Span);
    }

    internal DropReason OnFetch(int from, ReadOnlySpan<byte> body)
    {
        if (body.Length != sizeof(ulong) + Digest.Bytes || BinaryPrimitives.ReadInt64LittleEndian(body) <= 0)
        {
            return DropReason.Malformed;
        }

        Certificate? proof = state.Store.CertificateAt(BinaryPrimitives.ReadUInt64LittleEndian(body) + 1);
        if (state.Store.Find(proof?.Statement.ParentId ?? Digest.Read(body[sizeof(ulong)..])) is not { } stored)
        {
            return DropReason.Stale;
        }

        // Serving stops at half the budget, so that a peer that catches up can still send other messages.
        if (state.Budget.IsHalfUsed(from, state.Now))
        {
            return DropReason.OverBudget;
        }

        ByteList reply = state.Outbox.Begin();
        reply.Append((ulong)stored.Buffer.Length);
        reply.Append(stored.Buffer.Span);
        proof?.WriteTo(reply);
        state.Budget.Charge(from, 1 + (reply.Length / PeerBudget.BytesPerToken), state.Now);
        state.Outbox.Send(from, MessageType.HotStuffBlock, reply.Span);
        return DropReason.None;
    }

    internal DropReason OnBlock(ReadOnlySpan<byte> body)
    {
        if (!BinaryPrimitives.TryReadUInt64LittleEndian(body, out ulong length)
            || length > (ulong)(body.Length - sizeof(ulong)))
        {
            return DropReason.Malformed;
        }

        var block = new Block(body.Slice(sizeof(ulong), (int)length));
        ReadOnlySpan<byte> proof = body[(sizeof(ulong) + (int)length)..];
        if (!proof.IsEmpty)
        {
            return committer.Import(block, proof);
        }

        if (!block.IsWellFormed(state.Committee.Count))
        {
            return DropReason.Malformed;
        }

        Digest id = block.ComputeId();
        if (!state.Store.IsReferenced(block.Height, id) || state.Store.Find(id) is not null)
        {
            return DropReason.Stale;
        }

        if (!block.BodiesMatchHead())
        {
            return DropReason.Forged;
        }

        _ = state.Store.Add(id, block);
        return DropReason.None;
    }

    /// <summary>A certificate overtakes its proposal, and a reply can take longer than the retry interval.</summary>
    private bool MayBeInFlight(bool isNew)
    {
        _missingSinceNs ??= state.Now;
        long waitedNs = state.Now - (isNew ? _missingSinceNs.Value : _requestedNs);
        int sender = isNew ? state.LeaderOf(ulong.Max(state.HighQC.View.Term, 1)) : _peer;
        return waitedNs < state.PathNs
            || (waitedNs < state.TransferNsMax && state.Host.IsReceivingFrom(state.Committee.Ring[sender].Replica));
    }

    /// <summary>The child of the root to fetch: zero if only its height is known, null if there is none.</summary>
    private Digest? Missing()
    {
        ulong height = state.Root.Height + 1;
        if (!state.IsBehind)
        {
            bool isOpen = state.Store.Proposal.View.Term == state.Term && state.Store.Proposal.View > state.HighQC.View;
            return MissingOf(state.HighQC.Statement) ?? (isOpen ? MissingOf(state.Store.Proposal) : null);
        }

        if (!state.Host.CanCommit || state.Host.IsImporting
            || state.Store.CommittedHeight - height >= BlockStore.Window)
        {
            return null;
        }

        return state.Store.CertificateAt(height + 1)?.Statement.ParentId ?? default(Digest);
    }

    private Digest? MissingOf(in Statement statement) =>
        statement.Height == state.Root.Height + 1 && state.Store.Find(statement.BlockId) is null
            ? statement.BlockId
            : null;
}
