using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Peers;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation;

/// <summary>
/// Chooses the replicas to heal after the faults: a random set of intact members that is a quorum in every
/// configuration still in use and can elect a leader.
/// </summary>
internal sealed class HealedQuorum
{
    /// <summary>The number of random orders to try, because an early pick may reject the other members.</summary>
    private const int TriesMax = 16;

    private readonly World _world;
    private readonly List<Configuration> _inPlay;
    private readonly bool[] _core;
    private readonly bool[] _candidates;
    private readonly ulong[] _heard;
    private readonly Configuration?[] _agreed;
    private readonly Dictionary<uint, Recovery.RecoveredGroup> _disks = [];

    private HealedQuorum(World world)
    {
        _world = world;
        _inPlay = world.Monitors.Configurations.InPlay();
        _core = new bool[world.Options.Replicas + 1];
        _candidates = new bool[world.Options.Replicas + 1];
        _heard = new ulong[world.Options.Replicas + 1];
        _agreed = new Configuration?[world.Options.Replicas + 1];
        foreach (Configuration configuration in _inPlay.ToArray())
        {
            _inPlay.Add(Promoted(configuration));
        }

        foreach (SimulatedReplica replica in world.Replicas)
        {
            _candidates[replica.Id] = _inPlay.Exists(configuration =>
                configuration.Find(replica.Id) is { } row
                && (row.IsVoter || row.IsOutgoingVoter)
                && !IsLost(replica, row));
        }

        foreach (SimulatedReplica replica in world.Replicas)
        {
            if (_candidates[replica.Id])
            {
                _heard[replica.Id] = HeardBy(replica);
                _agreed[replica.Id] = AgreedBy(replica);
            }
        }
    }

    /// <summary>Whether the member's disk has a persistent fault or a different incarnation than the configuration
    /// lists.</summary>
    internal static bool IsLost(SimulatedReplica replica, ConfigurationMember row) =>
        replica.Disk.Faults.IsHarmed || (row.Incarnation != 0 && row.Incarnation != replica.Incarnation);

    /// <summary>Whether the surviving members form a quorum, optionally excluding one of them.</summary>
    /// <param name="without">The replica to exclude, or 0.</param>
    internal static bool GoesOn(World world, Configuration configuration, uint without)
    {
        ulong places = world.Monitors.Configurations.PlacesOf(
            configuration, (replica, row) => row.Replica != without && !IsLost(replica, row));
        return Majorities.GoOn(configuration, places);
    }

    /// <summary>All current and prospective voters; null if any of them is lost.</summary>
    internal static bool[]? All(World world)
    {
        var all = new HealedQuorum(world);
        if (all.Voters().Any(row => IsLost(world[row.Replica], row)))
        {
            return null;
        }

        // A half of a joint configuration may need a witness that no voter with data can follow.
        all._candidates.CopyTo(all._core, 0);
        return all.IsEnough() && all.DoAllHearEachOther() ? all._candidates : null;
    }

    /// <summary>Chooses a random quorum.</summary>
    /// <param name="random">The RNG.</param>
    /// <param name="leftOut">A replica to exclude if the others suffice, or 0.</param>
    /// <param name="planned">Replicas that must be included.</param>
    /// <returns>Flags by replica ID; null if no intact quorum exists. The faults have then exceeded the fault model,
    /// and the group may stop.</returns>
    internal static bool[]? Draw(World world, Prng random, uint leftOut, IReadOnlyList<uint> planned)
    {
        var drawn = new HealedQuorum(world);
        foreach (uint replica in planned)
        {
            drawn._core[replica] = drawn._candidates[replica];
        }

        bool mayLeaveOut = leftOut != 0 && drawn._candidates[leftOut] && !drawn._core[leftOut];
        if (mayLeaveOut)
        {
            drawn._candidates[leftOut] = false;
        }

        bool[] begun = [.. drawn._core];
        for (int i = 0; i < TriesMax && !drawn.IsEnough(); i++)
        {
            if (mayLeaveOut && i == TriesMax / 2)
            {
                drawn._candidates[leftOut] = true;
            }

            begun.CopyTo(drawn._core, 0);
            drawn.Fill(random);
        }

        return drawn.IsEnough() ? drawn._core : null;
    }

    private void Fill(Prng random)
    {
        while (!IsEnough() && _world.Replicas.Any(one => _candidates[one.Id] && !_core[one.Id] && HearsAll(one.Id)))
        {
            long replica = random.Between(1, _core.Length);
            _core[replica] |= _candidates[replica] && HearsAll((uint)replica);
        }
    }

    /// <summary>The voters of every configuration still in use, including both halves of joint ones.</summary>
    private IEnumerable<ConfigurationMember> Voters() => _inPlay
        .SelectMany(static configuration => configuration.Members.ToArray())
        .Where(static row => row.IsVoter || row.IsOutgoingVoter);

    /// <summary>
    /// Whether the replica and the healed quorum accept each other's incarnations, directly or after a third member
    /// confirms them. A member that was down during a replacement rejects the new incarnation until an accepted peer
    /// confirms it. Without such a peer, neither restarting nor waiting helps.
    /// </summary>
    private bool HearsAll(uint replica)
    {
        bool wasIn = _core[replica];
        _core[replica] = true;
        ulong[] heard = HeardAfterAsking();
        bool hears = _world.Replicas.All(other =>
            other.Id == replica || !_core[other.Id] || IsMutual(heard, replica, other.Id));
        _core[replica] = wasIn;
        return hears;
    }

    /// <summary>Which healed replicas accept each other after querying peers about unknown incarnations.</summary>
    private ulong[] HeardAfterAsking()
    {
        ulong[] heard = [.. _heard];
        bool any = true;
        while (any)
        {
            any = false;
            for (uint one = 1; one < _core.Length; one++)
            {
                for (uint other = 1; other < _core.Length; other++)
                {
                    bool isUnheard = one != other && _core[one] && _core[other] && !Hears(heard, one, other);
                    if (isUnheard && IsTold(heard, one, other))
                    {
                        heard[one] |= 1UL << (int)other;
                        any = true;
                    }
                }
            }
        }

        return heard;
    }

    /// <summary>Whether an accepted peer has the other's incarnation in a committed configuration.</summary>
    private bool IsTold(ulong[] heard, uint one, uint other)
    {
        for (uint third = 1; third < _core.Length; third++)
        {
            bool mayTell = _core[third] && third != one && third != other && IsMutual(heard, one, third);
            if (mayTell
                && _agreed[third] is { } agreed
                && agreed.ForcedEpoch == 0
                && agreed.Epoch >= (_agreed[one]?.Epoch ?? 0)
                && agreed.Find(other)?.Incarnation == _world[other].Incarnation)
            {
                return true;
            }
        }

        return false;
    }

    private static bool Hears(ulong[] heard, uint one, uint other) => ((heard[one] >> (int)other) & 1) != 0;

    private static bool IsMutual(ulong[] heard, uint one, uint other) =>
        Hears(heard, one, other) && Hears(heard, other, one);

    private bool DoAllHearEachOther() => _world.Replicas.All(replica => !_core[replica.Id] || HearsAll(replica.Id));

    private ulong HeardBy(SimulatedReplica replica)
    {
        PeerIncarnations met = replica.PeersMet;
        ulong heard = 0;
        foreach (SimulatedReplica other in _world.Replicas)
        {
            bool isHeard = !met.IsSilenced(other.Id) && met.IsAccepted(other.Id, other.Incarnation);
            heard |= isHeard ? 1UL << (int)other.Id : 0;
        }

        return heard;
    }

    /// <summary>The newest configuration that a replica knows to be committed; null if none.</summary>
    private Configuration? AgreedBy(SimulatedReplica replica)
    {
        ConfigurationLog log = (replica.IsSound ? replica.Core.Log : DiskOf(replica).Suffix).Configurations;
        ulong committed = replica.IsSound ? replica.Core.CommitIndex : 0;
        Configuration agreed = log.At(ulong.Max(committed, log.Base.Epoch));
        return agreed.Epoch == 0 ? null : agreed;
    }

    /// <summary>A learner that waits for its promotion may get it at any moment.</summary>
    private Configuration Promoted(Configuration configuration)
    {
        ConfigurationMember[] rows = configuration.Members.ToArray();
        for (int i = 0; i < rows.Length; i++)
        {
            bool isSoon = rows[i].IsPromoted && !IsLost(_world[rows[i].Replica], rows[i])
                && (configuration.GridFailures is null || rows[i].Zone is not null);
            rows[i] = isSoon ? rows[i] with { Kind = MemberKind.Voter, Weight = 1, IsPromoted = false } : rows[i];
        }

        return new Configuration(configuration.Epoch, rows)
        {
            IsAutomatic = configuration.IsAutomatic,
            ForcedEpoch = configuration.ForcedEpoch,
            ElectionSize = configuration.ElectionSize,
            CommitSize = configuration.CommitSize,
            OutgoingElectionSize = configuration.OutgoingElectionSize,
            OutgoingCommitSize = configuration.OutgoingCommitSize,
            GridFailures = configuration.GridFailures,
            OutgoingGridFailures = configuration.OutgoingGridFailures,
        };
    }

    /// <summary>Heals one more replica if the healed ones cannot elect a leader with their current logs.</summary>
    /// <param name="world">The world.</param>
    /// <param name="core">The healed replicas by ID. Receives the added one.</param>
    /// <returns>The added replica; 0 if none is needed or none would help.</returns>
    internal static uint Grow(World world, bool[] core)
    {
        var grown = new HealedQuorum(world);
        core.CopyTo(grown._core, 0);
        for (uint replica = 1; replica < core.Length && !grown.IsEnough(); replica++)
        {
            if (!core[replica] && grown._candidates[replica] && grown.HearsAll(replica))
            {
                core[replica] = true;
                return replica;
            }
        }

        return 0;
    }

    /// <summary>Whether no leader can be elected and every replica that could help is lost.</summary>
    internal static bool IsBeyondHelp(World world, bool[] core)
    {
        var drawn = new HealedQuorum(world);
        core.CopyTo(drawn._core, 0);
        bool isAnyLost = drawn.Voters().Any(row => !core[row.Replica]);
        return isAnyLost && !drawn.IsEnough() && Grow(world, [.. core]) == 0;
    }

    private bool IsEnough() =>
        _inPlay.All(one => Majorities.GoOn(one, PlacesOf(one, ulong.MaxValue, ulong.MaxValue)))
        && _world.Replicas.Any(replica => _core[replica.Id] && MayBeElected(replica) && MayBecomeWhole(replica));

    /// <summary>Whether the replica holds data in every configuration and a quorum's logs are not ahead of its own. A
    /// witness that alone holds the newest entries votes for nobody (Raft S33).</summary>
    private bool MayBeElected(SimulatedReplica replica)
    {
        (ulong term, ulong index) = LastOf(replica);
        return _inPlay.All(configuration => configuration.Find(replica.Id) is { MayLead: true }
            && Majorities.Elect(configuration, PlacesOf(configuration, term, index)));
    }

    /// <summary>Whether the replica's log is intact or a peer can repair it. A corrupt replica cannot lead (Raft S18),
    /// and a witness holds no data.</summary>
    private bool MayBecomeWhole(SimulatedReplica replica)
    {
        Configuration newest = _world.Monitors.Configurations.Newest;
        return !IsCorrupt(replica) || _world.Replicas.Any(other => other != replica && _core[other.Id]
            && newest.Find(other.Id) is { Kind: not MemberKind.Witness } && !IsCorrupt(other));
    }

    private bool IsCorrupt(SimulatedReplica replica) =>
        replica.IsSound ? CorruptionRules.NeedsRepair(replica.Core) : DiskOf(replica).IsCorrupt;

    private ulong PlacesOf(Configuration configuration, ulong term, ulong index) =>
        _world.Monitors.Configurations.PlacesOf(configuration, (replica, row) =>
            _core[replica.Id] && !IsLost(replica, row) && LastOf(replica).CompareTo((term, index)) <= 0);

    private (ulong Term, ulong Index) LastOf(SimulatedReplica replica)
    {
        LogSuffix log = replica.IsSound ? replica.Core.Log : DiskOf(replica).Suffix;
        return (log.LastTerm, log.LastIndex);
    }

    /// <summary>Recovers each disk once. No replica runs during the lifetime of this object.</summary>
    private Recovery.RecoveredGroup DiskOf(SimulatedReplica replica) =>
        _disks.GetValueOrDefault(replica.Id) ?? (_disks[replica.Id] = replica.ReadDisk());
}
