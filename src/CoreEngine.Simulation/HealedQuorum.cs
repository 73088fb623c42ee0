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
/// Who is healed after the faults: a random set of sound members that decides in every configuration by which somebody
/// may count, and in which somebody can be elected.
/// </summary>
internal sealed class HealedQuorum
{
    /// <summary>Orders in which it is tried: who was taken first may not hear the others.</summary>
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

    /// <summary>The configuration does not count on this disk: it was harmed, or is another one than was
    /// named.</summary>
    internal static bool IsLost(SimulatedReplica replica, ConfigurationMember row) =>
        replica.Disk.Faults.IsHarmed || (row.Incarnation != 0 && row.Incarnation != replica.Incarnation);

    /// <summary>Those who are not lost decide in a configuration, without one of them too.</summary>
    /// <param name="without">0: all of them.</param>
    internal static bool GoesOn(World world, Configuration configuration, uint without)
    {
        ulong places = world.Monitors.Configurations.PlacesOf(
            configuration, (replica, row) => row.Replica != without && !IsLost(replica, row));
        return Majorities.GoOn(configuration, places);
    }

    /// <summary>All who vote or may soon, when none of them is lost; null when one is.</summary>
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

    /// <summary>Draws one.</summary>
    /// <param name="random">Decides.</param>
    /// <param name="leftOut">Stays out when the others are enough; 0: nobody.</param>
    /// <param name="planned">Are in it.</param>
    /// <returns>By number; null when no such set is sound: the contract has been left, the group may
    /// stop.</returns>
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

    /// <summary>The voters of every configuration in play, of both halves.</summary>
    private IEnumerable<ConfigurationMember> Voters() => _inPlay
        .SelectMany(static configuration => configuration.Members.ToArray())
        .Where(static row => row.IsVoter || row.IsOutgoingVoter);

    /// <summary>
    /// Nobody in the core takes it for another life than it has met, and it takes nobody for one, or a third one in the
    /// core tells better. A member that was away while another one was replaced does not hear the replaced one before
    /// some member that it hears has told it: where none is left no restart and no patience heals it.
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

    /// <summary>Who hears whom in the core when all have been asked about those who are not heard.</summary>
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

    /// <summary>Somebody whom it hears knows by a committed configuration that the other's life takes part.</summary>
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

    /// <summary>The newest configuration that it knows to be committed; null when it knows of none.</summary>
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
            bool isSoon = rows[i].IsPromoted && !IsLost(_world[rows[i].Replica], rows[i]);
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
        };
    }

    /// <summary>Those who were healed can elect nobody as their logs stand by now: one more is healed.</summary>
    /// <param name="world">The world.</param>
    /// <param name="core">By number; takes the new one.</param>
    /// <returns>The new one; 0 when they are enough, or nobody is left who would help.</returns>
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

    /// <summary>They can elect nobody, and whoever could help is lost: the contract has been left.</summary>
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

    /// <summary>It holds data in every configuration, and those whose logs are not ahead of its own elect it: a witness
    /// that alone holds the newest entries elects nobody (Raft S33).</summary>
    private bool MayBeElected(SimulatedReplica replica)
    {
        (ulong term, ulong index) = LastOf(replica);
        return _inPlay.All(configuration => configuration.Find(replica.Id) is { MayLead: true }
            && Majorities.Elect(configuration, PlacesOf(configuration, term, index)));
    }

    /// <summary>It can read all of its log, or another one with data brings it what it cannot read: who is damaged does
    /// not lead (Raft S18), and a witness holds no data.</summary>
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
