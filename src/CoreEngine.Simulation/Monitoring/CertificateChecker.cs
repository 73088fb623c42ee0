using System.Collections.Generic;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>
/// Checks every certificate that leaves a replica again, from the recorded <see cref="Evidence"/> alone.
/// </summary>
/// <remarks>
/// A certificate is checked at the end of the turn that created it, when the leader's flushes from that turn have been
/// recorded.
/// </remarks>
internal sealed class CertificateChecker(World world)
{
    private readonly CommitCertificate[] _seen = new CommitCertificate[world.Options.Replicas + 1];
    private readonly ulong[] _led = new ulong[world.Options.Replicas + 1];
    private readonly List<CommitCertificate> _commits = [];
    private readonly List<ReadCertificate> _reads = [];

    /// <summary>The messages and flushes recorded so far.</summary>
    internal Evidence Evidence { get; } = new((term, epoch) => world.Monitors.Configurations.Of(term, epoch));

    /// <summary>Certificates up to this term predate a forced recovery and were checked before it.</summary>
    internal ulong PastTerm { get; set; }

    /// <summary>Certificates checked so far.</summary>
    internal long Judged { get; private set; }

    /// <summary>Queues a receipt's certificate for checking.</summary>
    internal void Shown(in CommitCertificate proof) => _commits.Add(proof);

    /// <summary>Queues a granted read's certificate for checking.</summary>
    internal void Shown(in ReadCertificate proof) => _reads.Add(proof);

    /// <summary>Records a replica's flushes and read rounds after a turn; checks its commit certificate.</summary>
    internal void Observe(SimulatedReplica replica)
    {
        RaftState core = replica.Core;
        NoteOwn(replica);

        CommitCertificate proof = core.CommitProof;
        if (proof != _seen[replica.Id])
        {
            _seen[replica.Id] = proof;
            if (proof.IsValid)
            {
                _commits.Add(proof);
                CheckCoupling(replica, proof);
            }
        }

        Judge();
    }

    /// <summary>Checks that the voters in a new leader's certificate have voted and form a quorum.</summary>
    internal void Won(SimulatedReplica leader)
    {
        RaftState core = leader.Core;
        Evidence.Voted(leader.Id, core.Incarnation, core.Term, leader.Id);
        string? refuted = core.Authority.IsValid ? Evidence.Refute(core.Authority) : "no certificate";
        world.Check(
            Monitor.AuthorityCertificate,
            refuted is null,
            $"replica {leader.Id} leads term {core.Term}: {refuted}");
    }

    /// <summary>Clears the leadership record of a restarted replica.</summary>
    internal void Restarted(SimulatedReplica replica) => _led[replica.Id] = 0;

    /// <summary>Records a leader's own flushes and read rounds, since it sends itself no messages.</summary>
    private void NoteOwn(SimulatedReplica replica)
    {
        RaftState core = replica.Core;
        bool leads = core.Role == Role.Leader;
        ulong term = leads ? core.Term : _led[replica.Id];
        _led[replica.Id] = leads ? term : 0;
        if (term != 0)
        {
            // It may have stepped down in the turn of its last commit, but still holds the committed entries.
            ulong durable = replica.Runtime.Frontiers.Durable;
            ulong held = leads ? durable : ulong.Min(durable, core.CommitIndex);
            Evidence.HeldDurably(replica.Id, core.Incarnation, term, held);
            Evidence.Confirmed(replica.Id, core.Incarnation, term, core.Round);
        }
    }

    /// <summary>A quorum counts for entries of its own term only, and for older ones through them (Figure 8).</summary>
    private void CheckCoupling(SimulatedReplica replica, in CommitCertificate proof)
    {
        RaftState core = replica.Core;
        bool isMaker = core.Role == Role.Leader && core.Term == proof.Term;
        ulong counted = isMaker ? core.Log.TermAt(proof.Index) : proof.Term;
        world.Check(
            Monitor.CommitCertificate,
            counted == proof.Term,
            $"leader {replica.Id} of term {proof.Term} counted holders of index {proof.Index} of term {counted}");
    }

    private void Judge()
    {
        foreach (CommitCertificate proof in _commits)
        {
            string? refuted = proof.Term <= PastTerm ? null : Evidence.Refute(proof);
            world.Check(Monitor.CommitCertificate, refuted is null, $"{proof}: {refuted}");
        }

        foreach (ReadCertificate proof in _reads)
        {
            string? refuted = Evidence.Refute(proof);
            world.Check(Monitor.ReadEvidence, refuted is null, $"{proof}: {refuted}");
        }

        Judged += _commits.Count + _reads.Count;
        _commits.Clear();
        _reads.Clear();
    }
}
