using CoreEngine.Protocol;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Raft;
using CoreEngine.Recovery;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>
/// Checks a replica with a corrupt disk (Raft S18, S19): it leads only after repair, applies only entries that it can
/// read, and loses no acknowledged state without detecting the possible loss.
/// </summary>
internal sealed class RepairChecker(World world)
{
    private readonly bool[] _corrupt = new bool[world.Options.Replicas + 1];
    private readonly int[] _bootIds = new int[world.Options.Replicas + 1];

    /// <summary>Entries that were fetched from peers, by all replicas across restarts.</summary>
    internal long Repaired { get; private set; }

    private readonly ulong[] _applied = new ulong[world.Options.Replicas + 1];
    private readonly long[] _repaired = new long[world.Options.Replicas + 1];
    private readonly long[] _scrubbed = new long[world.Options.Replicas + 1];
    private readonly long[] _found = new long[world.Options.Replicas + 1];

    internal void Observe(SimulatedReplica replica)
    {
        RaftState core = replica.Core;
        bool isCorrupt = CorruptionRules.NeedsRepair(core);
        ref bool was = ref _corrupt[replica.Id];
        if (_bootIds[replica.Id] != replica.BootId)
        {
            _bootIds[replica.Id] = replica.BootId;
            _repaired[replica.Id] = 0;
            _scrubbed[replica.Id] = 0;
            _found[replica.Id] = 0;
            _applied[replica.Id] = 0;
            was = false;
        }

        Repaired += core.Repair.Repaired - _repaired[replica.Id];
        _repaired[replica.Id] = core.Repair.Repaired;
        world.Check(
            Monitor.LeadsWhole,
            !isCorrupt || core.Role != Role.Leader,
            $"replica {replica.Id} leads term {core.Term}: {replica.Core.Log.Holes.Count} holes");
        ref ulong applied = ref _applied[replica.Id];
        ulong before = applied;
        applied = core.Frontiers.Applied;
        world.Check(
            Monitor.ReadableApplied,
            core.Frontiers.Applied <= before || !core.Log.Holes.Touches(before + 1, core.Frontiers.Applied),
            $"replica {replica.Id} applied {core.Frontiers.Applied}, it can read {core.Log.Holes.ReadableLast}");
        if (was && !isCorrupt)
        {
            world.Monitors.Rare.Sometimes(RareState.MadeWhole);
            ForgiveRot(replica);
        }

        was = isCorrupt;
        CheckFound(replica);
        long scrubbed = replica.Loop!.Shard.Counters.CorruptionsRepaired;
        if (scrubbed != _scrubbed[replica.Id])
        {
            _scrubbed[replica.Id] = scrubbed;
            world.Monitors.Rare.Sometimes(RareState.RotScrubbed);
            ForgiveRot(replica);
        }
    }

    /// <summary>Checks that scrubbing reports corruption only where it exists.</summary>
    private void CheckFound(SimulatedReplica replica)
    {
        long found = replica.Loop!.Shard.Counters.CorruptionsFound;
        if (found != _found[replica.Id])
        {
            _found[replica.Id] = found;
            DiskFaults mishaps = replica.Disk.Faults;
            world.Check(
                Monitor.Recovery,
                mishaps.WasHarmed || mishaps.HasFailedReads || replica.Disk.IsRotten,
                $"replica {replica.Id} reported corruption on an intact disk");
        }
    }

    /// <summary>Called when a replica has recovered after a restart.</summary>
    internal void Restarted(SimulatedReplica replica, RecoveredGroup found)
    {
        RareStates rare = world.Monitors.Rare;
        rare.Sometimes(RareState.OpenedWithClaims, found.Suffix.Holes.Count > 0);
        rare.Sometimes(RareState.OpenedInDoubt, found.PossibleLoss != StateLoss.None);
        rare.Sometimes(RareState.OpenedWithoutItsSnapshot, found.LostBase > 0);
    }

    /// <summary>Treats a fully repaired disk as intact, so that it may be corrupted again.</summary>
    private static void ForgiveRot(SimulatedReplica replica)
    {
        if (replica.Disk.Faults.Harm == DiskHarm.Rotten && replica.IsDiskIntact)
        {
            replica.Disk.Faults.Harm = DiskHarm.None;
        }
    }
}
