using System;
using System.Collections.Generic;
using CoreEngine.IO.Transport;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>Checks the commits and reads for which a follower counts itself and its leader.</summary>
internal sealed class PairChecker(World world)
{
    /// <summary>The highest index of a durable notice to a replica in a term.</summary>
    private readonly Dictionary<(uint Replica, ulong Term), ulong> _notices = [];

    private readonly Dictionary<(uint Replica, ulong Term, ulong Sequence), (long SentNs, ulong Incarnation)>
        _requests = [];

    /// <summary>For each valid certificate without a round, when the latest request that it answers was sent.</summary>
    private readonly Dictionary<(uint Replica, ReadCertificate Proof), long> _confirmed = [];

    /// <summary>The indexes that a follower committed before its leader, in order.</summary>
    private readonly List<(long TimeNs, ulong Index)> _commits = [];

    /// <summary>Whether a certificate claims that a quorum confirmed the leader, but names no round.</summary>
    internal static bool IsPaired(in ReadCertificate proof) =>
        proof is { Proof: ReadProof.QuorumBarrier or ReadProof.ClosedTimestamp, Round: 0 };

    internal void Sent(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        SimulatedReplica sender = world[header.From];
        switch ((MessageType)header.Type)
        {
            case MessageType.DurableNotice:
                world.Monitors.Durability.Claimed(sender, header.Term, header.Sequence);
                Held(sender, header.Term, header.Sequence);
                _notices[(header.To, header.Term)] =
                    ulong.Max(header.Sequence, _notices.GetValueOrDefault((header.To, header.Term)));
                break;
            case MessageType.ReadIndexRequest when (header.Flags & PairQuorum.ConfirmsFlag) != 0:
                _requests[(header.From, header.Term, header.Sequence)] = (world.Now, sender.Core.Incarnation);
                break;
            case MessageType.ReadIndexReply
                when ReadIndexReplyBody.TryRead(body, header.Group, header.Term, out ReadIndexReplyBody reply)
                && IsPaired(reply.Proof):
                Replied(header, reply.Proof);
                break;
        }
    }

    /// <summary>Runs after each turn of a replica, before its commit joins the committed prefix.</summary>
    internal void Observe(SimulatedReplica replica)
    {
        (RaftState core, CommitCertificate proof) = (replica.Core, replica.Core.CommitProof);
        if (!_notices.TryGetValue((replica.Id, proof.Term), out ulong noticed))
        {
            return;
        }

        // The follower counts its own flush even if it cannot send the acknowledgement.
        Held(replica, proof.Term, ulong.Min(ulong.Min(noticed, proof.Index), replica.Runtime.Frontiers.Durable));
        if (proof.Index > world.Monitors.Prefix.Length)
        {
            world.Monitors.Rare.Sometimes(RareState.FollowerCommittedFirst);
            _commits.Add((world.Now, proof.Index));
            ulong term = core.Log.TermAt(proof.Index);
            world.Check(
                Monitor.CommitCertificate,
                term == proof.Term,
                $"follower {replica.Id} of term {proof.Term} counted holders of index {proof.Index} of term {term}");
        }
    }

    /// <summary>A read index must cover earlier commits, even if the replica happens to have applied them.</summary>
    internal void CheckReadIndex(uint replica, long askedNs, ulong index)
    {
        ulong floor = _commits.FindLast(commit => commit.TimeNs < askedNs).Index;
        world.Check(
            Monitor.LinearizableRead,
            index >= floor,
            $"replica {replica} got read index {index}, a follower had committed {floor} before the call");
    }

    /// <summary>A read without a round needs the reply to a request, which follows it unless it may be stale.</summary>
    internal void Granted(uint replica, long askedNs, in ReadCertificate proof)
    {
        world.Monitors.Rare.Sometimes(RareState.ReadWithoutRound);
        ReadCertificate sent = proof with { Proof = ReadProof.QuorumBarrier, AgeNs = 0, Stamp = 0 };
        bool isConfirmed = _confirmed.TryGetValue((replica, sent), out long sentNs);
        world.Check(Monitor.ReadEvidence, isConfirmed, $"{proof}: no leader sent it to replica {replica}");
        world.Check(
            Monitor.ReadRound,
            sentNs >= askedNs || proof.Proof == ReadProof.ClosedTimestamp,
            $"replica {replica}'s read of {askedNs} ns was confirmed by its request of {sentNs} ns");
    }

    private void Held(SimulatedReplica replica, ulong term, ulong index) =>
        world.Monitors.Certificates.Evidence.HeldDurably(replica.Id, replica.Core.Incarnation, term, index);

    private void Replied(FrameHeader header, in ReadCertificate proof)
    {
        bool isRequested = _requests.TryGetValue((header.To, header.Term, header.Sequence), out var request);
        Configuration counted = world.Monitors.Configurations.Of(proof.Term, proof.ConfigEpoch) ?? Configuration.None;
        ulong pair = world.Monitors.Configurations.PlacesOf(counted, (replica, member) =>
            replica.Id == header.From || (replica.Id == header.To && member.Incarnation == request.Incarnation));
        world.Check(
            Monitor.ReadEvidence,
            isRequested && proof.Voters == pair,
            $"{proof}: its voters are not the leader and a member that asked in its term");
        _confirmed[(header.To, proof)] = long.Max(request.SentNs, _confirmed.GetValueOrDefault((header.To, proof)));
    }
}
