using System;
using System.Linq;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Wire;
using CoreEngine.Recovery;
using CoreEngine.Simulation.Documents;
using CoreEngine.Simulation.Faults;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>Runs all monitors after every turn of every replica and on every frame.</summary>
internal sealed class Monitors(World world, RareStates rare) : IFrameWatcher
{
    private readonly (ulong Commit, int Files)[] _passed = new (ulong, int)[world.Options.Replicas + 1];
    private readonly bool[] _led = new bool[world.Options.Replicas + 1];

    internal HistoryChecker Committed { get; } = new(world);

    internal ElectionSafety Elections { get; } = new(world);

    internal CommittedPrefix Prefix { get; } = new(world);

    internal ConfigurationHistory Configurations { get; } = new(world);

    internal MemberChecker Members { get; } = new(world);

    internal FrontierChecker Frontiers { get; } = new(world);

    internal DurableQuorum Durability { get; } = new(world);

    internal ReadChecker Reads { get; } = new(world);

    internal LevelChecker Levels { get; } = new(world);

    internal ReadRounds Rounds { get; } = new(world);

    internal PairChecker Pairs { get; } = new(world);

    internal CertificateChecker Certificates { get; } = new(world);

    internal AuthorityChecker Authority { get; } = new(world);

    internal TransferChecker Transfers { get; } = new(world);

    internal SessionChecker Sessions { get; } = new(world);
    internal OtherGroups Others { get; } = new(world);

    internal DiskChecker Disks { get; } = new(world);

    internal QuiescenceChecker Quiescence { get; } = new(world);

    internal RepairChecker Repairs { get; } = new(world);

    internal SnapshotChecker Snapshots { get; } = new(world);

    /// <summary>The document's monitors, if the simulation has a document.</summary>
    internal DocumentMonitors Documents { get; init; } = new(world);

    internal RareStates Rare => rare;

    /// <summary>Whether turns and restarts are checked.</summary>
    internal bool IsEnabled { get; set; } = true;

    /// <summary>Injects faults at rare sites; null in scripted simulations.</summary>
    internal Buggify? Buggify { get; set; }

    /// <summary>Runs the checks after each turn of a replica.</summary>
    internal void Observe(SimulatedReplica replica)
    {
        if (!IsEnabled)
        {
            return;
        }

        Documents.Observe(replica);
        if (replica.IsGivenUp)
        {
            return;
        }

        bool isTruncated = Frontiers.Observe(replica);
        Pairs.Observe(replica);
        Prefix.Observe(replica);
        Configurations.Observe(replica);
        Rare.Sometimes(RareState.TailTruncated, isTruncated);
        Durability.Observe(replica, isTruncated);
        Authority.Observe(replica);
        Transfers.Observe(replica);
        Quiescence.Observe(replica);
        Others.Observe(replica);
        Visit(replica, isTruncated);
        Snapshots.Observe(replica);
        Disks.Observe(replica);
        Committed.Observe(replica);
        Sessions.Observe(replica);
        Repairs.Observe(replica);
        string? error = replica.Machine.Hosted?.Error;
        world.Check(Monitor.HostInvariant, error is null, $"replica {replica.Id}: {error}");
        if (Elections.Observe(replica))
        {
            Prefix.CheckLeader(replica);
            Certificates.Won(replica);
            Members.Won(replica);
            Transfers.Won(replica);
            Buggify?.Visit(BuggifySite.ElectionWon, replica.Id);
            Buggify?.Visit(BuggifySite.Winning, replica.Id);
            Buggify?.Visit(BuggifySite.Leading, replica.Id);
        }

        Rounds.Observe(replica);
        Levels.Observe(replica);
        Certificates.Observe(replica);
        MemoryChecker.Check(world, replica);
        bool leads = replica.IsLeader;
        if (leads != _led[replica.Id])
        {
            Rare.Sometimes(RareState.LeaderSteppedDown, !leads);
            _led[replica.Id] = leads;
            Rare.Sometimes(RareState.TwoLeadersAlive, leads && LeadersAlive() > 1);
        }
    }

    /// <summary>Visits the fault injection sites that a turn has reached.</summary>
    private void Visit(SimulatedReplica replica, bool truncated)
    {
        ref (ulong Commit, int Files) seen = ref _passed[replica.Id];
        (ulong commit, int files) = (replica.Core.CommitIndex, replica.Disk.Names.Count);
        if (truncated)
        {
            Buggify?.Visit(BuggifySite.Truncated, replica.Id);
        }

        if (files > seen.Files && seen.Files > 0)
        {
            Buggify?.Visit(BuggifySite.NewSegment, replica.Id);
        }

        if (commit > seen.Commit && replica.IsLeader)
        {
            Buggify?.Visit(BuggifySite.Committed, replica.Id);
        }

        seen = (commit, files);
    }

    /// <summary>Resets the expectations for a replica whose disk was deliberately wiped.</summary>
    internal void Wiped(SimulatedReplica replica)
    {
        Frontiers.Wiped(replica);
        Elections.Wiped(replica.Id);
        Documents.Wiped(replica);
    }

    /// <summary>Called when a replica has recovered after a restart.</summary>
    internal void Restarted(SimulatedReplica replica, RecoveredGroup found)
    {
        if (!IsEnabled)
        {
            return;
        }

        ulong recovered = found.Suffix.LastIndex;
        _passed[replica.Id] = (0, replica.Disk.Names.Count);
        Rare.Sometimes(RareState.CommittedTailTorn, replica.Report!.IsTailTorn && recovered < Prefix.Length);
        _led[replica.Id] = false;
        Frontiers.Restarted(replica, recovered, (found.PossibleLoss & StateLoss.Log) != 0, found.NeedsSnapshotMarker);
        Repairs.Restarted(replica, found);
        Prefix.Restarted(replica);
        Quiescence.Restarted(replica);
        Certificates.Restarted(replica);
        Rare.Sometimes(RareState.TornTailCut, replica.Report!.IsTailTorn);
    }

    /// <summary>Checks the receipt of a completed proposal.</summary>
    internal void Answered(SimulatedReplica replica, ulong value, in Receipt receipt)
    {
        world.Check(
            Monitor.ReceiptEvidence,
            ReceiptLabels.IsJustified(receipt, isSigned: false),
            $"value {value} is {receipt.Outcome} and labelled {receipt.Guarantee}");
        if (receipt.Outcome == Outcome.Committed)
        {
            Committed.Acknowledge(value, receipt);
            Levels.Acknowledged(receipt);
            CheckCommitted(replica, receipt);
            Durability.Acknowledged(receipt);
            Certificates.Shown(receipt.Certificate);
            Rare.Sometimes(RareState.ForwardedAnswered, !replica.IsLeader);
            Buggify?.Visit(BuggifySite.Answered, replica.Id);
        }

        if (receipt.Outcome == Outcome.Acknowledged)
        {
            CheckAcknowledged(value, receipt);
        }

        Rare.Sometimes(RareState.ProposalUnknown, receipt.Outcome == Outcome.Unknown);
        Rare.Sometimes(RareState.ProposalSuperseded, receipt.Refusal.Code == RefusalCode.Superseded);
        Rare.Sometimes(RareState.DiskFull, receipt.Refusal.Code == RefusalCode.LogFull);
    }

    /// <summary>Checks the result of a completed read.</summary>
    internal void ReadEnded(
        SimulatedReplica replica, in Read read, int floor, long askedNs, in QueryResult<int> result)
    {
        if (result.Point.IsGranted)
        {
            bool isFresh = !read.HasKey && !result.Point.IsDegraded
                && (read.Level is ReadLevel.Linearizable or ReadLevel.Lease);
            if (isFresh)
            {
                Reads.Ended(replica.Id, floor, result);
                Pairs.CheckReadIndex(replica.Id, askedNs, result.Point.Certificate.Index);
                Rare.Sometimes(RareState.ReadAtFollower, replica.IsRunning && !replica.IsLeader);
                Rare.Sometimes(
                    RareState.ReadByLease, result.Point.Certificate.Proof == Model.Certificates.ReadProof.Lease);
            }

            if (PairChecker.IsPaired(result.Point.Certificate))
            {
                Pairs.Granted(replica.Id, askedNs, result.Point.Certificate);
            }
            else if (result.Point.Certificate.Proof == Model.Certificates.ReadProof.QuorumBarrier)
            {
                Rounds.Granted(replica.Id, askedNs, result.Point.Certificate);
            }

            if (result.Point.Certificate.IsValid)
            {
                Certificates.Shown(result.Point.Certificate);
            }

            Rare.Sometimes(RareState.ReadStale, read.Level == ReadLevel.Stale);
            Rare.Sometimes(RareState.ReadByToken, read.Level == ReadLevel.AtLeast);
        }

        Levels.Ended(replica, read, floor, askedNs, result);
        Rare.Sometimes(RareState.LeaseReadRefused, result.Point.Refusal.Code == RefusalCode.LeaseNotHeld);
        Rare.Sometimes(RareState.TooStale, result.Point.Refusal.Code == RefusalCode.NotFresh);

        Rare.Sometimes(RareState.ReadRefusedNoQuorum, result.Point.Refusal.Code == RefusalCode.NoQuorum);
    }

    /// <summary>Whether a frame is node-level or for the monitored group. Group 0 is for documents.</summary>
    private static bool IsWatched(in FrameHeader header) => header.Group == 1
        || (MessageType)header.Type is MessageType.NodeBeat or MessageType.LifeRequest or MessageType.LifeReply;

    public void OnSent(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        Documents.Sent(header);
        if (!IsWatched(header) || IsOfThePast(header))
        {
            return;
        }

        world.Tracer?.Sent(header, body);
        Quiescence.Sent(header);
        Pairs.Sent(header, body);
        if (header.Type is (byte)MessageType.VoteRequest or (byte)MessageType.TimeoutNow)
        {
            OnCampaign(header, body);
        }
        else if (header.Type is (byte)MessageType.PreVoteReply or (byte)MessageType.VoteReply)
        {
            OnVote(header, body);
        }
        else if (header.Type != (byte)MessageType.AppendReply)
        {
            PassEntries(header);
        }
        else if (AppendReplyBody.TryRead(body, out AppendReplyBody reply)
            && reply.Verdict != AppendVerdict.OldTerm)
        {
            Durability.Claimed(world[header.From], header.Term, reply.Durable);
            Buggify?.Visit(BuggifySite.AckSent, header.From);
            Certificates.Evidence.HeldDurably(header.From, reply.Incarnation, header.Term, reply.Durable);
            Certificates.Evidence.Confirmed(header.From, reply.Incarnation, header.Term, header.Sequence);
        }
    }

    private void OnVote(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (!VoteReplyBody.TryRead(body, out VoteReplyBody vote) || !vote.Granted)
        {
            return;
        }

        if (header.Type == (byte)MessageType.PreVoteReply)
        {
            Authority.PreVoted(world[header.From], header.Term, header.To);
            return;
        }

        Elections.Granted(header.From, world[header.From].Incarnation, header.Term, header.To);
        Certificates.Evidence.Voted(header.From, vote.Incarnation, header.Term, header.To);
        Buggify?.Visit(BuggifySite.VoteSent, header.From);
    }

    private void OnCampaign(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (header.Type == (byte)MessageType.TimeoutNow)
        {
            bool isTold = TimeoutNowBody.TryRead(body, out TimeoutNowBody told);
            Invariant.Holds(isTold);
            Transfers.Told(header, told);
            return;
        }

        if (VoteRequestBody.TryRead(body, out VoteRequestBody asked) && asked.IsTransfer)
        {
            Transfers.Campaigns(header.From, header.Term);
        }

        Authority.VoteAsked(header.From, header.Term);
    }

    /// <summary>Checks a receipt below quorum durability: it must meet its level and not claim a commit.</summary>
    private void CheckAcknowledged(ulong value, in Receipt receipt)
    {
        world.Check(
            Monitor.ReceiptEvidence,
            !receipt.Certificate.IsValid && receipt.Durability < Model.Durability.QuorumDurable,
            $"value {value} is acknowledged at {receipt.Durability}, with a certificate");
        ulong term = receipt.Coordinate.LeaderEpoch;
        ulong index = receipt.Coordinate.Index;
        world.Check(
            Monitor.AnswerDurable,
            receipt.Durability == Model.Durability.Memory || Certificates.Evidence.IsHeldDurably(term, index)
                || IsFlushed(term, index),
            $"value {value} is acknowledged at index {index} of term {term}, and no disk holds it");
        Rare.Sometimes(RareState.AcknowledgedInMemory, receipt.Durability == Model.Durability.Memory);
        Rare.Sometimes(RareState.AcknowledgedLocally, receipt.Durability == Model.Durability.LocalDurable);
    }

    /// <summary>Whether the entry was flushed in the current turn, whose flushes are not recorded yet.</summary>
    private bool IsFlushed(ulong term, ulong index) =>
        world.Replicas.Any(replica =>
            replica.IsRunning && replica.Core.Frontiers.Durable >= index && replica.Core.Log.TermAt(index) == term)
        || world.Replicas.Any(replica => replica.HasFlushed(index, term));

    /// <summary>Checks that a replica reports a commit only once it knows that the entry is committed.</summary>
    private void CheckCommitted(SimulatedReplica replica, in Receipt receipt)
    {
        ulong index = receipt.Coordinate.Index;
        ulong committed = replica.Core.CommitIndex;
        world.Check(
            Monitor.ReceiptEvidence,
            index <= committed,
            $"replica {replica.Id} answered index {index}, it knows {committed} committed");
    }

    /// <summary>Visits the site for sent entries, which may redeliver an old frame to the follower.</summary>
    private void PassEntries(in FrameHeader header)
    {
        if (header.Type == (byte)MessageType.AppendEntries)
        {
            Buggify?.Visit(BuggifySite.EntriesSent, header.From);
        }
    }

    public void OnDelivered(in FrameHeader header)
    {
        if (!IsWatched(header) || IsOfThePast(header))
        {
            return;
        }

        Quiescence.Delivered(header);
        SimulatedReplica replica = world[header.To];
        if (header.Type == (byte)MessageType.TimeoutNow)
        {
            Transfers.Arrived(header);
        }

        bool isLate = replica.IsRunning && header.Term < replica.Core.Term;
        Rare.Sometimes(RareState.LateAckHeard, isLate && header.Type == (byte)MessageType.AppendReply);
        Rare.Sometimes(RareState.LateVoteHeard, isLate && header.Type == (byte)MessageType.VoteReply);
    }

    /// <summary>Whether the sender or receiver was dropped by a forced recovery.</summary>
    private bool IsOfThePast(in FrameHeader header) => world[header.From].IsGivenUp || world[header.To].IsGivenUp;

    private int LeadersAlive() => world.Replicas.Count(static replica => replica.IsLeader);
}
