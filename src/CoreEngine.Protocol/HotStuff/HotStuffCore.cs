using System;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>Orders opaque batches among the members of one epoch, of which fewer than a third may lie.</summary>
/// <remarks>
/// Deterministic and single-threaded; allocates only while its buffers grow. Proposals, votes, timeouts and batches
/// are sent only by <see cref="Tick"/>, so the host passes in a turn's events first and then ticks once.
/// </remarks>
internal sealed class HotStuffCore
{
    private readonly long[] _dropped = new long[(int)DropReason.OverBudget + 1];
    private readonly ReplicaState _state;
    private readonly CertificateReader _certificates;
    private readonly BatchPool _pool;
    private readonly BatchRelay _relay;
    private readonly Committer _committer;
    private readonly BlockSync _sync;
    private readonly Proposer _proposer;
    private readonly OriginVotes _origin;
    private readonly Voter _voter;
    private readonly Pacemaker _pacemaker;

    /// <param name="state">The last <see cref="CommittedBlock.State"/> of this epoch, or empty.</param>
    /// <param name="safety">The last safety record, or empty.</param>
    /// <param name="savedBlocks">The blocks saved in this epoch.</param>
    internal HotStuffCore(
        CoreOptions options,
        Committee committee,
        IHotStuffHost host,
        ReadOnlySpan<byte> state,
        ReadOnlySpan<byte> safety,
        IEnumerable<byte[]> savedBlocks)
    {
        Invariant.Holds(options.BaseTimeoutNs > 0);
        Invariant.Holds(options.RoundsPerLeader >= 0);
        _state = new ReplicaState(options, committee, host);
        _state.Safety.Restore(safety);
        RestoreChain(state, savedBlocks);
        _certificates = new CertificateReader(_state);
        _pool = new BatchPool(_state);
        _relay = new BatchRelay(_state, _pool);
        _committer = new Committer(_state, _pool);
        _sync = new BlockSync(_state, _committer);
        _proposer = new Proposer(_state, _pool);
        _origin = new OriginVotes(_state, _pool);
        _voter = new Voter(_state, _pool, _proposer, _origin);
        _pacemaker = new Pacemaker(_state, _pool, _relay);
        Reads = new ReadQuorum(_state);
    }

    internal ReadQuorum Reads { get; }

    /// <summary>When to tick next: 0 after any event, and <see cref="long.MaxValue"/> while idle.</summary>
    internal long Deadline => _state.Deadline;

    internal ulong Term => _state.Term;

    /// <summary>The replica ID of the current term's leader.</summary>
    internal uint Leader => _state.Committee.Ring[_state.Leader].Replica;

    /// <summary>The height of the last delivered block.</summary>
    internal ulong Height => _state.Root.Height;

    /// <inheritdoc cref="ReplicaState.PathNs"/>
    internal long PathNs => _state.PathNs;

    /// <inheritdoc cref="CoreOptions.TransferNsMax"/>
    internal long TransferNsMax => _state.TransferNsMax;

    internal bool IsVoting => _state.Safety.IsVoting;

    /// <summary>A term has timed out, and no later leader has had a block certified yet.</summary>
    internal bool IsChangingLeader => _state.Safety.HighTC.View.Term >= ulong.Max(_state.HighQC.View.Term, 1);

    /// <summary>The current term began with a timeout certificate.</summary>
    internal bool FollowsTimeout => _state.Term > 1 && _state.Safety.HighTC.View.Term + 1 == _state.Term;

    /// <summary>The core does not vote, because its stored state has batches that its safety record lacks.</summary>
    internal bool HasOutdatedRecord { get; private set; }

    /// <summary>Why the core has stopped: conflicting valid certificates or an invalid stored state.</summary>
    internal string? Fault => _state.Fault;

    /// <summary>The number of batches submitted here and not yet delivered.</summary>
    internal int OpenBatches => _state.Committee.Self < 0 ? 0 : _pool[_state.Committee.Self].Count;

    internal bool HasBadSigner => _state.Committee.HasBadSigner;

    private bool IsActive => IsVoting && !_state.HasEnded;

    internal long Dropped(DropReason reason) => _dropped[(int)reason];

    /// <param name="nowNs">Monotonic time, not negative.</param>
    /// <param name="wallNs">Unix time, for block timestamps.</param>
    internal void Tick(long nowNs, long wallNs)
    {
        _state.BeginTick(nowNs);
        if (IsActive)
        {
            _voter.SendDurableVote();
            _ = Count(_origin.Certify());
        }

        _committer.DeliverReady();
        if (IsActive)
        {
            Reads.Tick();
            _relay.Tick(_pacemaker.TimeoutNs);
            _proposer.Tick(wallNs, _pacemaker.TimeoutNs);
            _ = Count(_voter.Vote(wallNs, _pacemaker.PatienceNs));
            _pacemaker.Tick();
        }

        _proposer.AnnounceQC();
        if (!_state.HasEnded)
        {
            _sync.Tick();
            _state.Safety.SaveIfStopped();
        }
    }

    /// <param name="from">The authenticated sender.</param>
    internal DropReason Receive(uint from, MessageType type, ReadOnlySpan<byte> body)
    {
        int member = _state.Committee.Ring.IndexOf(from);
        if (member < 0 || member == _state.Committee.Self)
        {
            return Count(DropReason.NonMember);
        }

        _state.WakeAt(0);
        if (_state.Budget.IsExhausted(member, _state.Now))
        {
            return Count(DropReason.OverBudget);
        }

        long verified = _state.Committee.Verifications;
        DropReason reason = _state.HasEnded ? DropReason.Stale : Dispatch(member, type, body);
        if (reason != DropReason.None)
        {
            bool isInvalid = reason is DropReason.Malformed or DropReason.Forged;
            long penalty = isInvalid ? 1 + (body.Length / PeerBudget.BytesPerToken) : 0;
            _state.Budget.Charge(member, _state.Committee.Verifications - verified + penalty, _state.Now);
        }

        _committer.DeliverReady();
        if (_state.HasEnded)
        {
            // The others need the QC that ends the epoch, and the host need not tick this core again.
            _proposer.AnnounceQC();
        }

        return Count(reason);
    }

    internal void Persisted(ulong ticket)
    {
        _state.Safety.Persisted(ticket);
        _state.WakeAt(0);
    }

    /// <summary>Signs a valid batch and retransmits it until it commits. Batches commit once, in order.</summary>
    /// <returns>False if too many are open or this replica does not vote.</returns>
    internal bool TrySubmit(ReadOnlySpan<byte> body, out ulong sequence)
    {
        sequence = 0;
        if (!IsActive || !_pool.TrySubmit(body, out sequence))
        {
            return false;
        }

        _state.WakeAt(0);
        return true;
    }

    /// <summary>Replaces the open batches with a new one. They can still commit before it, but never after it.
    /// </summary>
    internal bool TryReplaceOpen(ReadOnlySpan<byte> body, out ulong sequence)
    {
        sequence = 0;
        return IsActive && _pool.TryWithdraw() && TrySubmit(body, out sequence);
    }

    /// <summary>Verifies and delivers the block after <see cref="Height"/>, as a peer has stored it.</summary>
    internal bool Import(ReadOnlySpan<byte> encoded, ReadOnlySpan<byte> proof)
    {
        _state.WakeAt(0);
        return Count(_state.HasEnded ? DropReason.Stale : _committer.Import(new Block(encoded), proof))
            == DropReason.None;
    }

    /// <summary>Stops signing for the rest of the epoch, also after a restart. Blocks are still delivered.</summary>
    internal void StopVoting()
    {
        _state.Safety.StopVoting();
        _state.WakeAt(0);
    }

    private void RestoreChain(ReadOnlySpan<byte> state, IEnumerable<byte[]> savedBlocks)
    {
        if (!state.IsEmpty && !_state.Root.TryRead(state))
        {
            _state.End("The stored HotStuff state does not match the members. Open the group with its original keys.");
            return;
        }

        // A committed batch from a boot that the safety record lacks means that the record is outdated.
        if (IsVoting && _state.Root.Sequences[_state.Committee.Self] >> BatchHeader.CounterBits >= _state.Safety.Boot)
        {
            HasOutdatedRecord = true;
            StopVoting();
        }

        _state.Store.Add(_state.HighQC);
        foreach (byte[] encoded in savedBlocks)
        {
            var block = new Block(encoded);
            if (block.IsWellFormed(_state.Committee.Count) && block.Height > Height && block.BodiesMatchHead())
            {
                StoredBlock stored = _state.Store.Add(block.ComputeId(), block);
                (stored.IsSaved, stored.VotedIn) = (true, _state.Safety.Rules.LastVote.View);
            }
        }
    }

    private DropReason Dispatch(int from, MessageType type, ReadOnlySpan<byte> body) => type switch
    {
        MessageType.HotStuffProposal or MessageType.HotStuffTimeout or MessageType.HotStuffCertificates =>
            DispatchCertified(from, type, body),
        MessageType.HotStuffVote => _voter.OnVote(from, body),
        MessageType.HotStuffBatch => _pool.OnBatch(body),
        MessageType.HotStuffFetch => _sync.OnFetch(from, body),
        MessageType.HotStuffBlock => _sync.OnBlock(body),
        MessageType.HotStuffEvidence => _state.Witness.OnEvidence(body),
        MessageType.HotStuffReadQuery => Reads.OnQuery(from, body),
        MessageType.HotStuffReadAnswer => Reads.OnAnswer(from, body),
        _ => DropReason.Malformed,
    };

    private DropReason DispatchCertified(int from, MessageType type, ReadOnlySpan<byte> body)
    {
        DropReason reason = _certificates.Read(from, ref body, type == MessageType.HotStuffProposal);
        return reason != DropReason.None ? reason : type switch
        {
            MessageType.HotStuffProposal => _voter.OnProposal(from, _certificates.QC, _certificates.TC, body),
            MessageType.HotStuffTimeout => _pacemaker.OnTimeout(from, body),
            _ => body.IsEmpty ? DropReason.None : DropReason.Malformed,
        };
    }

    private DropReason Count(DropReason reason)
    {
        _dropped[(int)reason] += reason == DropReason.None ? 0 : 1;
        return reason;
    }
}
