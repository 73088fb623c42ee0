using System;
using CoreEngine.Model.Signing;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>Ends terms: sends timeouts, joins those of f + 1 others, and forms timeout certificates.</summary>
/// <remarks>Timeout: <c>QC | TC | signed statement</c>. The certificates prove the sender's term, so the receiver is
/// in that term or a later one and needs to collect timeouts for its current term only.</remarks>
internal sealed class Pacemaker(ReplicaState state, BatchPool pool, BatchRelay relay)
{
    private readonly LeaderTimer _timer = new(state);
    private readonly Certificate _timeouts = new(SignatureDomain.Timeout);
    private ulong _ticket;
    private long _resendAt;

    internal long TimeoutNs => _timer.TimeoutNs;

    /// <inheritdoc cref="LeaderTimer.PatienceNs"/>
    internal long PatienceNs => _timer.PatienceNs;

    private SafetyRules Rules => state.Safety.Rules;

    private bool HasWork =>
        pool.HasBatchAfter(state.Root) || state.HasUndeliveredBatches(state.HighQC.Statement)
        || (state.Store.Proposal.View.Term == state.Term && state.Store.Proposal.View > state.HighQC.View
            && state.HasUndeliveredBatches(state.Store.Proposal));

    /// <summary>Rotation returns to a leader that is down, and would wait for it each time. A stable leader gets its
    /// full timeout, because a replica that times out alone loses its vote for the whole term.</summary>
    private bool SkipsLeader =>
        state.Options.RoundsPerLeader > 0 && state.Host.IsDown(state.Committee.Ring[state.Leader].Replica);

    internal void Tick()
    {
        // A replica that is behind cannot know whether its work is done.
        bool hasWork = !state.IsBehind && HasWork;
        bool suspects = _timer.Tick(hasWork) || (hasWork && (SkipsLeader || relay.IsCensored(2 * _timer.LimitNs)));
        bool joins = _timeouts.View.Term == state.Term && _timeouts.Count > state.Committee.Ring.Faults;
        if ((suspects || joins) && Rules.TryTimeOut(state.Term, state.HighQC.View))
        {
            (_ticket, _resendAt) = (state.Safety.Save(), 0);
        }

        if (Rules.LastTimeout.View.Term == state.Term && state.Safety.EnsureDurable(_ticket)
            && state.IsDue(ref _resendAt, state.Options.BaseTimeoutNs))
        {
            SignedStatement timeout = state.Witness.Sign(SignatureDomain.Timeout, Rules.LastTimeout);
            ByteList message = state.WriteCertificates(state.Outbox.Begin());
            timeout.WriteTo(message);
            state.Outbox.Broadcast(MessageType.HotStuffTimeout, message.Span);
            _ = Collect(state.Committee.Self, timeout);
        }
    }

    internal DropReason OnTimeout(int from, ReadOnlySpan<byte> body)
    {
        if (!SignedStatement.TryRead(ref body, out SignedStatement timeout) || !body.IsEmpty
            || timeout.Statement != Statement.ForTimeout(timeout.Statement.View.Term, timeout.Statement.Justify))
        {
            return DropReason.Malformed;
        }

        if (timeout.Statement.View.Term != state.Term)
        {
            return DropReason.Stale;
        }

        bool isValid = state.Witness.Verify(from, SignatureDomain.Timeout, timeout);
        return isValid ? Collect(from, timeout) : DropReason.Forged;
    }

    private DropReason Collect(int member, in SignedStatement timeout)
    {
        // No leader could use a TC that reports a QC which nobody has.
        if (timeout.Statement.Justify > state.HighQC.View)
        {
            return DropReason.Malformed;
        }

        if (_timeouts.View.Term != state.Term)
        {
            _timeouts.Reset(Statement.ForTimeout(state.Term, default));
        }

        if (_timeouts.Contains(member))
        {
            return DropReason.Stale;
        }

        _timeouts.Add(member, timeout);
        if (_timeouts.Count >= state.Committee.Quorum)
        {
            state.AdoptTC(_timeouts);
            state.BroadcastCertificates();
            state.WakeAt(0);
        }

        return DropReason.None;
    }
}
