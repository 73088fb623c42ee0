using CoreEngine.Model;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>The start of a wait: the time, and <see cref="IHotStuffHost.TransferNs"/> then.</summary>
internal readonly record struct Wait(long StartNs, long TransferNs);

/// <summary>The state shared by the parts of a core, and the only place where certificates are adopted.</summary>
internal sealed class ReplicaState
{
    private readonly ChainState _tip;
    private bool _isRollbackReported;

    internal ReplicaState(CoreOptions options, Committee committee, IHotStuffHost host)
    {
        (Options, Committee, Host) = (options, committee, host);
        Safety = new SafetyRecord(options, committee, host);
        Outbox = new Outbox(committee, host);
        Witness = new Witness(committee, host, Outbox);
        Budget = new PeerBudget(committee.Count);
        Root = new ChainState(committee.Count);
        _tip = new ChainState(committee.Count);
    }

    internal CoreOptions Options { get; }

    internal Committee Committee { get; }

    internal IHotStuffHost Host { get; }

    internal SafetyRecord Safety { get; }

    internal Outbox Outbox { get; }

    internal Witness Witness { get; }

    internal PeerBudget Budget { get; }

    internal BlockStore Store { get; } = new();

    /// <summary>The state after the last delivered block.</summary>
    internal ChainState Root { get; }

    /// <summary>The monotonic time of the latest tick.</summary>
    internal long Now { get; private set; }

    /// <summary>What links and disks add to a round, beyond the little that the base timeout covers.</summary>
    internal long PathNs { get; private set; }

    internal long TransferNsMax => Options.TransferNsMax(Committee.Count);

    internal long Deadline { get; set; }

    internal bool HasEnded { get; private set; }

    internal string? Fault { get; private set; }

    internal Certificate HighQC => Safety.HighQC;

    /// <summary>The view of a QC that this replica formed as an origin, until a leader has sent it too.</summary>
    internal View? EarlyQC { get; set; }

    /// <summary>The current term. Only a certificate raises it.</summary>
    internal ulong Term => TermAfter(HighQC, Safety.HighTC);

    internal int Leader => LeaderOf(Term);

    /// <summary>Whether a committed block has not been delivered yet.</summary>
    internal bool IsBehind => Store.CommittedHeight > Root.Height;

    internal View Next(View view) => view.Next(Options.RoundsPerLeader);

    internal ulong TermAfter(Certificate qc, Certificate tc) => ulong.Max(Next(qc.View).Term, tc.View.Term + 1);

    internal int LeaderOf(ulong term) => Options.LeaderOrder.IsEmpty
        ? (int)((term - 1) % (ulong)Committee.Count)
        : Options.LeaderOrder.Span[(int)((term - 1) % (ulong)Options.LeaderOrder.Length)];

    internal void BeginTick(long nowNs)
    {
        (Now, Deadline) = (nowNs, long.MaxValue);
        PathNs = long.Max(Host.RoundNs(Committee.Ring[Leader].Replica) - (Options.RetryNs / 10), 0);
    }

    internal Wait BeginWait() => new(Now, Host.TransferNs);

    /// <summary>The length of a wait, less the time for which transfers have delayed it.</summary>
    /// <param name="rounds">The number of rounds that the wait may span.</param>
    internal long Elapsed(in Wait wait, int rounds = 1) =>
        long.Max(Now - wait.StartNs - long.Min(Host.TransferNs - wait.TransferNs, rounds * TransferNsMax), 0);

    /// <summary>A bitmap of the members that may have lost a block or batch which was sent since a time.</summary>
    internal ulong LostSince(long sinceNs)
    {
        ulong lost = 0;
        for (int member = 0; member < Committee.Count; member++)
        {
            lost |= Host.MayHaveLost(Committee.Ring[member].Replica, sinceNs) ? 1UL << member : 0;
        }

        return lost;
    }

    internal void WakeAt(long time) => Deadline = long.Min(Deadline, time);

    /// <summary>Polls a periodic timer and schedules a tick for its next expiry.</summary>
    internal bool IsDue(ref long timer, long interval)
    {
        bool isDue = Now >= timer;
        timer = isDue ? Now + interval : timer;
        WakeAt(timer);
        return isDue;
    }

    internal void End(string? fault) => (HasEnded, Fault) = (true, Fault ?? fault);

    internal void EndWithFork(ulong height) => End(
        $"Valid certificates conflict at height {height}: more than {Committee.Ring.Faults} of {Committee.Count} "
        + "members are faulty or have lost state. Keep the data directories and examine the evidence.");

    internal void ReportRollback()
    {
        if (Safety.IsVoting && !_isRollbackReported)
        {
            _isRollbackReported = true;
            Host.RollbackDetected();
        }
    }

    /// <summary>A scratch copy of the state after the root or a stored child of it; null for other blocks.</summary>
    internal ChainState? StateAfter(in Digest id)
    {
        _tip.CopyFrom(Root);
        if (id != Root.Id && Store.Find(id) is { } stored && Root.IsParentOf(stored.Block))
        {
            _tip.Advance(id, stored.Block);
        }

        return _tip.Id == id ? _tip : null;
    }

    /// <summary>Whether a statement's block is undelivered and not known to be empty.</summary>
    internal bool HasUndeliveredBatches(in Statement statement) =>
        statement.Height > Root.Height && Store.Find(statement.BlockId) is not { Block.BatchCount: 0 };

    /// <summary>Verifies every signature, and checks that this replica remembers its own.</summary>
    internal bool Verify(Certificate certificate)
    {
        for (int member = 0; member < Committee.Count; member++)
        {
            if (certificate.Contains(member)
                && !Witness.Verify(member, certificate.Domain, certificate.SignedBy(member)))
            {
                return false;
            }
        }

        View last = certificate.Domain == HighQC.Domain ? Safety.Rules.LastVote.View : Safety.Rules.LastTimeout.View;
        if (Safety.IsVoting && certificate.Contains(Committee.Self) && certificate.View > last)
        {
            ReportRollback();
        }

        return true;
    }

    /// <summary>Adopts a verified QC.</summary>
    internal void AdoptQC(Certificate qc)
    {
        if (Conflicts(qc.Statement))
        {
            EndWithFork(qc.Statement.Height);
            return;
        }

        Store.Add(qc);
        if (qc.View > HighQC.View)
        {
            HighQC.CopyFrom(qc);
            Store.Prune(qc.View);
        }
    }

    /// <summary>Adopts a verified TC. The next leader needs a QC at least as high as any that it reports.</summary>
    internal void AdoptTC(Certificate tc)
    {
        Invariant.Holds(tc.HighestReported <= HighQC.View);
        if (tc.View.Term >= Term)
        {
            Safety.HighTC.CopyFrom(tc);
        }
    }

    /// <summary>Writes the proof of the current term: the highest QC, and the TC if the QC is not enough.</summary>
    internal ByteList WriteCertificates(ByteList target)
    {
        HighQC.WriteTo(target);
        if (Next(HighQC.View).Term < Term)
        {
            Safety.HighTC.WriteTo(target);
        }
        else
        {
            target.Extend(Certificate.HeaderBytes).Clear();
        }

        return target;
    }

    internal void BroadcastCertificates() =>
        Outbox.Broadcast(MessageType.HotStuffCertificates, WriteCertificates(Outbox.Begin()).Span);

    private bool Conflicts(in Statement qc) =>
        (qc.View == HighQC.View && qc != HighQC.Statement)
        || (qc.Height == Root.Height + 1 && qc.ParentId != Root.Id)
        || (Store.CertificateAt(qc.Height) is { } other && other.Statement.ParentId != qc.ParentId);
}
