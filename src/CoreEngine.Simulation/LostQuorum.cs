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
/// Tests forced recovery from one survivor after permanent quorum loss (Raft S58). The survivor's entries must remain;
/// only the others may be lost. Dropped members must have no effect if they return, and must be able to rejoin after
/// reformatting.
/// </summary>
/// <param name="world">The simulation, after fault injection has ended.</param>
/// <param name="random">Chooses the survivor and the replicas that return.</param>
/// <param name="wait">Runs until a condition holds. Returns false if the run ends first.</param>
internal sealed class LostQuorum(World world, Prng random, Func<Func<bool>, string, bool> wait)
{
    private const long Millisecond = 1_000_000;
    private const long PeriodNs = 20 * Millisecond;
    private const long TurnUpNs = 2000 * Millisecond;

    private long _nextNs;

    /// <returns>False, without any effect, if no replica qualifies as the survivor.</returns>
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

    /// <summary>Forces recovery on the survivor, which must continue with all of its entries.</summary>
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

    /// <summary>Restarts some dropped members. They may form a group but must not affect the survivor.</summary>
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

    /// <summary>Reformats the dropped members and adds them back.</summary>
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

    /// <summary>Picks an intact data voter of the newest configuration that is not a quorum by itself.</summary>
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

    /// <summary>The acknowledged entries in the survivor's log, which must not be lost.</summary>
    private static List<(ulong Value, ulong Index)> Kept(Monitors before, SimulatedReplica survivor) =>
    [
        .. before.Committed.Acknowledged.Select(static pair => (Value: pair.Key, Index: pair.Value))
            .Where(entry => before.Prefix.IsIn(survivor.Core.Log, entry.Index)),
    ];

    /// <summary>Repeats a request until its effect is visible, because the outcome may be Unknown.</summary>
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

    /// <summary>Refusals are immediate, so time must pass before a retry.</summary>
    private bool IsTime()
    {
        bool isTime = world.Now >= _nextNs;
        _nextNs = isTime ? world.Now + PeriodNs : _nextNs;
        return isTime;
    }
}
