using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation;

/// <summary>
/// A quorum is lost for good, and an operator begins again with one survivor (Raft S58): what it held stays, the
/// rest may be lost and nothing else; those who were given up are of no account when they turn up; formatted anew they
/// are added, and the group is whole again.
/// </summary>
/// <param name="world">After its faults, at rest.</param>
/// <param name="random">Decides who survives and who turns up.</param>
/// <param name="wait">Lets time pass until something holds; false when the run is over before.</param>
internal sealed class LostQuorum(World world, Prng random, Func<Func<bool>, string, bool> wait)
{
    private const long Millisecond = 1_000_000;
    private const long PeriodNs = 20 * Millisecond;
    private const long TurnUpNs = 2000 * Millisecond;

    private long _nextNs;

    /// <returns>False when nobody could be the survivor: nothing was done.</returns>
    internal bool TryRun()
    {
        SimulatedReplica? survivor = Draw();
        if (survivor is null)
        {
            return false;
        }

        foreach (SimulatedReplica replica in world.Replicas)
        {
            replica.KillIfRunning();
        }

        Monitors before = world.Monitors;
        world.BeginHistory();
        survivor.Start();
        world.Monitors.Prefix.Inherit(before.Prefix, survivor.Core.Log);
        world.Monitors.Certificates.PastTerm = survivor.Core.Term;
        List<(ulong Value, ulong Index)> kept = Kept(before, survivor);
        world.Monitors.Rare.Sometimes(RareState.QuorumLostForGood);
        world.Monitors.Rare.Add(
            RareState.AcknowledgedLostByForce, before.Committed.Acknowledged.Count > kept.Count ? 1 : 0);
        _ = Force(survivor, kept) && TurnUp(survivor) && BringIn(survivor);
        return true;
    }

    /// <summary>An operator begins again with the survivor, and it goes on with all that it held.</summary>
    private bool Force(SimulatedReplica survivor, List<(ulong Value, ulong Index)> kept)
    {
        ulong end = survivor.Core.LastIndex;
        bool hasBegun = Ask(
            survivor.ForceRecoverAsync,
            () => survivor.Core.Configuration.ForcedEpoch > end,
            "the survivor does not complete forced recovery");
        if (!hasBegun || !Commits(survivor))
        {
            return false;
        }

        var held = new Dictionary<ulong, ulong>();
        foreach ((ulong index, ulong value) in survivor.Machine.Entries)
        {
            held[index] = value;
        }

        foreach ((ulong value, ulong index) in kept)
        {
            world.Check(
                Monitor.ForcedLoss,
                held.GetValueOrDefault(index) == value,
                $"replica {survivor.Id} held value {value} at {index}, and has lost it in forced recovery");
        }

        world.ThrowIfBroken();
        return true;
    }

    /// <summary>Some of the lost ones were not lost: they may go on among themselves, and disturb nobody.</summary>
    private bool TurnUp(SimulatedReplica survivor)
    {
        foreach (SimulatedReplica other in world.Replicas)
        {
            if (other != survivor && !other.Disk.Faults.IsHarmed && random.Chance(2, 3))
            {
                other.IsGivenUp = true;
                world.Monitors.Rare.Sometimes(RareState.GivenUpTurnedUp, other.TryStart());
            }
        }

        ulong term = survivor.Core.Term;
        long end = world.Now + TurnUpNs;
        return wait(
            () =>
            {
                world.Check(
                    Monitor.ForcedFence,
                    survivor.IsLeader && survivor.Core.Term == term,
                    $"replica {survivor.Id} was deposed by removed members");
                return world.Now >= end;
            },
            "virtual time does not advance");
    }

    /// <summary>They are formatted anew and added: the group is whole again.</summary>
    private bool BringIn(SimulatedReplica survivor)
    {
        foreach (SimulatedReplica other in world.Replicas)
        {
            if (other == survivor)
            {
                continue;
            }

            other.KillIfRunning();
            other.FormatToJoin();
            other.IsGivenUp = false;
            other.Start();
            var learner = new Member { Replica = other.Id, Kind = MemberKind.Learner, IsPromoted = true };
            bool isIn = Ask(
                () => survivor.ChangeAsync(new MembershipChange { Set = [learner] }),
                () => survivor.Core.Configuration.Find(other.Id)?.Incarnation == other.Incarnation,
                $"replica {other.Id}, reformatted, is not added");
            if (!isIn || !wait(
                () => survivor.Core.Configuration.Find(other.Id) is { IsVoter: true },
                $"replica {other.Id} does not become a voter"))
            {
                return false;
            }
        }

        return Commits(survivor) && wait(() => AreEqual(survivor), "the members do not converge");
    }

    /// <summary>A voter with data, sound, in the newest configuration, that decides nothing alone.</summary>
    private SimulatedReplica? Draw()
    {
        Configuration newest = world.Monitors.Configurations.Newest;
        List<SimulatedReplica> fit =
            [.. world.Replicas.Where(one => !one.Disk.Faults.IsHarmed && one.HasFounded && IsFit(one, newest))];
        return fit.Count == 0 ? null : fit[(int)random.Between(0, fit.Count)];
    }

    private static bool IsFit(SimulatedReplica replica, Configuration newest)
    {
        bool isCorrupt = replica.IsSound ? CorruptionRules.NeedsRepair(replica.Core) : replica.ReadDisk().IsCorrupt;
        Configuration own = replica.IsSound
            ? replica.Core.Configuration
            : replica.ReadDisk().Suffix.Configurations.Latest;
        return !isCorrupt && new[] { newest, own }.All(configuration =>
            configuration.Find(replica.Id) is { MayLead: true } row
            && !HealedQuorum.IsLost(replica, row)
            && !Majorities.Elect(configuration, 1UL << configuration.IndexOf(replica.Id)));
    }

    /// <summary>What was acknowledged, and stands in the survivor's log: it is not to be lost.</summary>
    private static List<(ulong Value, ulong Index)> Kept(Monitors before, SimulatedReplica survivor) =>
    [
        .. before.Committed.Acknowledged.Select(static pair => (Value: pair.Key, Index: pair.Value))
            .Where(entry => before.Prefix.IsIn(survivor.Core.Log, entry.Index)),
    ];

    /// <summary>An operator asks until he sees that it is done: an answer may be Unknown.</summary>
    private bool Ask(Func<Task<MembershipOutcome>> ask, Func<bool> isDone, string error)
    {
        Task<MembershipOutcome>? asked = null;
        return wait(
            () =>
            {
                if (asked is not { IsCompleted: false } && !isDone() && IsTime())
                {
                    asked = ask();
                }

                return isDone();
            },
            error);
    }

    private bool Commits(SimulatedReplica replica)
    {
        Task<Receipt>? last = null;
        return wait(
            () =>
            {
                bool isDone = last is { IsCompleted: true, Result.Outcome: Outcome.Committed };
                if (!isDone && last is not { IsCompleted: false } && IsTime())
                {
                    last = replica.ProposeAsync(world.NextValue());
                }

                return isDone;
            },
            $"replica {replica.Id} commits nothing after forced recovery");
    }

    private bool AreEqual(SimulatedReplica leader) =>
        leader.IsLeader && world.Replicas.All(replica => replica.IsRunning
            && replica.Runtime.Frontiers.Applied == leader.Runtime.Frontiers.Applied
            && replica.Machine.StateDigest == leader.Machine.StateDigest);

    /// <summary>A refusal comes at once: time must pass before the next try.</summary>
    private bool IsTime()
    {
        bool isTime = world.Now >= _nextNs;
        _nextNs = isTime ? world.Now + PeriodNs : _nextNs;
        return isTime;
    }
}
