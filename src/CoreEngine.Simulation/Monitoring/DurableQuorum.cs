using System.Collections.Generic;
using System.Numerics;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;
using CoreEngine.Recovery;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>
/// Checks that nothing is acknowledged before it is on a quorum of disks. Each receipt is checked against the replicas'
/// durable indexes. An audit reads the disks as recovery would.
/// </summary>
internal sealed class DurableQuorum(World world)
{
    /// <summary>How many advances of the durable index after a truncation are compared with the disk.</summary>
    private const int LooksAfterTruncation = 3;

    private readonly List<(ulong Index, ulong Term)> _acknowledged = [];
    private readonly Standing[] _standing = new Standing[world.Options.Replicas + 1];

    /// <summary>
    /// Checks the durable index after a turn. It must not advance after a disk failure. After a truncation it is
    /// compared with the disk, because a late write completion could cover removed entries (Raft S16).
    /// </summary>
    internal void Observe(SimulatedReplica replica, bool isTruncated)
    {
        ref Standing before = ref _standing[replica.Id];
        ulong durable = replica.Runtime.Frontiers.Durable;
        bool isSameBoot = before.BootId == replica.BootId;
        if (isSameBoot && before.HasFailed)
        {
            world.Check(
                Monitor.FailClosed,
                durable <= before.Durable,
                $"replica {replica.Id} raised D from {before.Durable} to {durable} after its disk had failed");
        }

        int looks = isTruncated ? LooksAfterTruncation : isSameBoot ? before.Looks : 0;
        if (looks > 0 && durable > before.Durable)
        {
            looks--;
            CheckDisk(replica, durable);
        }

        before = new Standing(replica.BootId, durable, replica.Ring.HasFailed, looks);
    }

    /// <summary>Called when a proposer receives Committed.</summary>
    internal void Acknowledged(in Receipt receipt)
    {
        (ulong index, ulong term) = (receipt.Coordinate.Index, receipt.Coordinate.LeaderEpoch);
        _acknowledged.Add((index, term));
        CommitCertificate proof = receipt.Certificate;
        Configuration counted = world.Monitors.Configurations.Of(proof.Term, proof.ConfigEpoch) ?? Configuration.None;
        world.Check(
            Monitor.CommitCertificate,
            Majorities.Commit(counted, proof.Voters),
            $"index {index} was certified by {BitOperations.PopCount(proof.Voters)} voters of configuration "
            + $"{proof.ConfigEpoch}");
        world.Monitors.Rare.Sometimes(
            RareState.CommittedByFewerThanHalf,
            2 * BitOperations.PopCount(proof.Voters) <= Majorities.VotersOf(counted));
        ulong holders = world.Monitors.Configurations.PlacesOf(counted, (replica, member) =>
        {
            // A disk corrupted or replaced since then still counts, because such faults are outside the fault model.
            bool isPast = replica.Disk.Faults.IsHarmed || replica.Incarnation != member.Incarnation;
            bool hasHeld = isPast && ((proof.Voters >> counted.IndexOf(member.Replica)) & 1) != 0;
            return !replica.IsRunning || hasHeld || Holds(replica, index, term);
        });
        world.Check(
            Monitor.AnswerDurable,
            Majorities.Commit(counted, holders),
            $"index {index} was acknowledged and is durable at {BitOperations.PopCount(holders)} replicas only");
    }

    /// <summary>Checks the durable index that a replica sends in an AppendReply.</summary>
    internal void Claimed(SimulatedReplica replica, ulong term, ulong durable)
    {
        if (replica.Core.Term == term)
        {
            ulong held = replica.Runtime.Frontiers.Durable;
            world.Check(
                Monitor.AnswerDurable,
                durable <= held,
                $"replica {replica.Id} claims {durable} and holds {held}");
        }
    }

    /// <summary>Reads every disk as a power cut at this instant would leave it.</summary>
    internal void Audit(ElectionSafety elections)
    {
        Configuration newest = world.Monitors.Configurations.Newest;
        ulong[] lacking = new ulong[_acknowledged.Count];
        foreach (SimulatedReplica replica in world.Replicas)
        {
            if (replica.Disk.Faults.IsHarmed)
            {
                // Such disks are outside the fault model, and fault injection leaves a majority intact.
                continue;
            }

            RecoveredGroup disk = replica.ReadDisk();
            world.Check(
                Monitor.Recovery,
                disk.Error is null,
                $"the disk of replica {replica.Id} says: {disk.Error}");
            elections.CheckDisk(replica.Id, disk.Term, disk.Vote);
            int place = newest.IndexOf(replica.Id);
            for (int i = 0; i < lacking.Length && place >= 0; i++)
            {
                (ulong index, ulong term) = _acknowledged[i];
                bool holds = index <= disk.Suffix.LastIndex && disk.Suffix.IsAt(index, term);
                lacking[i] |= holds ? 0 : 1UL << place;
            }
        }

        for (int i = 0; i < lacking.Length; i++)
        {
            // If the replicas that lack the entry could elect a leader, that leader would overwrite it.
            (ulong index, ulong term) = _acknowledged[i];
            world.Check(
                Monitor.AnswerOnMedia,
                !Majorities.Elect(newest, lacking[i]),
                $"index {index} of term {term} was acknowledged and is stored on "
                + $"{newest.Members.Length - BitOperations.PopCount(lacking[i])} disks");
        }
    }

    private void CheckDisk(SimulatedReplica replica, ulong durable)
    {
        if (replica.Disk.Faults.IsHarmed)
        {
            return;
        }

        RecoveredGroup disk = replica.ReadDisk();
        world.Check(
            Monitor.DurableOnMedium,
            disk.Suffix.LastIndex >= durable
            && disk.Suffix.IsAt(durable, replica.Core.Log.TermAt(durable)),
            $"replica {replica.Id} says that it holds {durable} durably, its disk ends at "
            + $"{disk.Suffix.LastIndex} of term {disk.Suffix.LastTerm}");
    }

    private static bool Holds(SimulatedReplica replica, ulong index, ulong term)
    {
        RaftState core = replica.Core;
        return replica.Runtime.Frontiers.Durable >= index && core.Log.IsAt(index, term);
    }

    /// <summary>A replica's disk state at the end of its previous turn.</summary>
    private readonly record struct Standing(int BootId, ulong Durable, bool HasFailed, int Looks);
}
