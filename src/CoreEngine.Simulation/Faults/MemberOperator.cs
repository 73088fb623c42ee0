using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Faults;

/// <summary>The kinds of membership change that an operator requests.</summary>
internal enum MemberIntent
{
    /// <summary>A non-member becomes a learner and is promoted automatically.</summary>
    Join,

    /// <summary>A non-member becomes a learner.</summary>
    Learn,

    /// <summary>A learner becomes a voter.</summary>
    Promote,

    /// <summary>A member is removed.</summary>
    Remove,

    /// <summary>The leader leaves.</summary>
    RemoveLeader,

    /// <summary>A learner replaces a voter, in one change.</summary>
    Replace,

    /// <summary>A voter becomes a witness.</summary>
    Witness,

    /// <summary>A witness becomes a voter.</summary>
    Data,

    /// <summary>A member's priority changes.</summary>
    Rank,
}

/// <summary>
/// Simulated operators that change a running group's membership by compare-and-set on the configuration they last saw.
/// New and replaced replicas join with an empty disk. Lost disks remain a minority of every requested configuration, as
/// the fault model requires.
/// </summary>
internal sealed class MemberOperator(World world)
{
    private const int VotersMax = 9;
    private static readonly int Wishes = Enum.GetValues<MemberIntent>().Length;

    private readonly List<Task<MembershipOutcome>> _asked = [];

    /// <summary>Requests one change at one replica. The fault's amount selects the kind, and the target is the first
    /// eligible replica starting from the fault's other replica.</summary>
    /// <returns>False, without a request, if no target is eligible or the fault model forbids the change.</returns>
    internal bool TryDo(in Fault fault)
    {
        NoteAnswers();
        SimulatedReplica at = world[fault.Replica];
        Configuration seen = at.IsSound ? at.Core.Configuration : Configuration.None;
        if (seen.Epoch == 0 || at.Runtime.IsClosing || world.Tracer is not null)
        {
            return false;
        }

        var wish = (MemberIntent)((fault.Amount & 15) % Wishes);
        MembershipChange? change = seen.IsJoint && !seen.IsAutomatic
            ? new MembershipChange { Leave = true }
            : ZoneFaults.IsChange(fault) ? ZoneFaults.Plan(seen, fault)
            : QuorumChanges.IsMeant(fault.Amount)
                ? QuorumChanges.Plan(
                    seen, Find(seen, fault.Other, static row => row is { IsVoter: true }), fault.Amount >> 4)
                : Plan(seen, wish, fault.Other, fault.Amount >> 4);
        if (change is null || !QuorumChanges.IsReachable(world, seen, change))
        {
            return false;
        }

        _asked.Add(at.ChangeAsync(change with { ExpectedEpoch = seen.Epoch }));
        return true;
    }

    /// <summary>Polls for completed requests, because continuations would run on other threads.</summary>
    private void NoteAnswers()
    {
        for (int i = _asked.Count - 1; i >= 0; i--)
        {
            if (_asked[i].IsCompleted)
            {
                MembershipOutcome outcome = _asked[i].Result;
                RareStates rare = world.Monitors.Rare;
                rare.Sometimes(RareState.ChangeAgreed, outcome.Outcome == Outcome.Committed);
                world.Check(
                    Monitor.ChangeAnswer,
                    outcome.Outcome != Outcome.Committed
                        || world.Monitors.Configurations.IsCommitted(outcome.Epoch),
                    $"an operator was told that a change is agreed, and it is not: {outcome}");
                rare.Sometimes(
                    RareState.DomainRefused, outcome.Refusal.Code == RefusalCode.QuorumInOneDomain);
                rare.Sometimes(
                    RareState.ChangeOutdated, outcome.Refusal.Code == RefusalCode.ConfigurationChanged);
                _asked.RemoveAt(i);
            }
        }
    }

    private MembershipChange? Plan(Configuration seen, MemberIntent wish, uint first, long bits) => wish switch
    {
        MemberIntent.Join => Add(seen, first, bits, isPromoted: true),
        MemberIntent.Learn => Add(seen, first, bits, isPromoted: false),
        MemberIntent.Promote => Promote(seen, first, bits),
        MemberIntent.Remove => Remove(seen, Find(seen, first, static row => row is not null), bits),
        MemberIntent.RemoveLeader => Remove(seen, world.Leader?.Id ?? 0, bits),
        MemberIntent.Replace => Replace(seen, first, bits),
        MemberIntent.Witness => Appoint(seen, Find(seen, first, static row => row is { Kind: MemberKind.Voter })),
        MemberIntent.Data =>
            Set(Find(seen, first, static row => row is { Kind: MemberKind.Witness }), MemberKind.Voter),
        _ => Rank(seen, Find(seen, first, static row => row is { IsVoter: true }), bits),
    };

    private MembershipChange? Add(Configuration seen, uint first, long bits, bool isPromoted)
    {
        uint newcomer = Find(seen, first, static row => row is null);
        return newcomer != 0 && TryBringIn(world[newcomer], isAnew: (bits & 1) != 0)
            ? Set(newcomer, MemberKind.Learner, isPromoted)
            : null;
    }

    private MembershipChange? Promote(Configuration seen, uint first, long bits)
    {
        uint learner = Find(seen, first, static row => row is { Kind: MemberKind.Learner });
        MembershipChange? change = Set(learner, MemberKind.Voter);
        return change is not null && IsSound(seen, 0, learner) ? change with { StaysJoint = (bits & 3) == 0 } : null;
    }

    private MembershipChange? Remove(Configuration seen, uint leaver, long bits) =>
        seen.Find(leaver) is not null && IsSound(seen, leaver, 0) && MayShrink(seen, leaver, bits)
            ? new MembershipChange { Remove = [leaver] }
            : null;

    private static MembershipChange? Appoint(Configuration seen, uint voter) =>
        DataVotersOf(seen) > 2 ? Set(voter, MemberKind.Witness) : null;

    private static MembershipChange? Rank(Configuration seen, uint voter, long bits) =>
        Set(voter, seen.Find(voter)?.Kind ?? MemberKind.None, priority: (byte)(1 + (bits % 200)));

    private MembershipChange? Replace(Configuration seen, uint first, long bits)
    {
        uint learner = Find(seen, first, static row => row is { Kind: MemberKind.Learner });
        uint voter = Find(seen, first, static row => row is { Kind: MemberKind.Voter });
        MembershipChange? change = Set(learner, MemberKind.Voter);
        return change is not null && voter != 0 && IsSound(seen, voter, learner)
            ? change with { Remove = [voter], StaysJoint = (bits & 1) != 0 }
            : null;
    }

    /// <summary>Builds a change for one member; null if there is no target.</summary>
    private static MembershipChange? Set(
        uint replica, MemberKind kind, bool isPromoted = false, byte priority = Configuration.PriorityDefault)
    {
        var member = new Member { Replica = replica, Kind = kind, IsPromoted = isPromoted, Priority = priority };
        return replica == 0 ? null : new MembershipChange { Set = [member] };
    }

    /// <summary>The first matching replica, starting from the given ID; 0 if none matches.</summary>
    private uint Find(Configuration seen, uint first, Predicate<ConfigurationMember?> fits)
    {
        uint replicas = (uint)world.Options.Replicas;
        for (uint i = 0; i < replicas; i++)
        {
            uint replica = ((first + i - 1) % replicas) + 1;
            if (fits(seen.Find(replica)))
            {
                return replica;
            }
        }

        return 0;
    }

    /// <summary>Shrinks to one or two voters only occasionally, because any fault stalls such a group.</summary>
    private static bool MayShrink(Configuration seen, uint leaver, long bits)
    {
        ConfigurationMember[] rest = [.. seen.Members.ToArray().Where(row => row.Replica != leaver)];
        return rest.Any(static row => row.Kind == MemberKind.Voter)
            && (rest.Count(static row => row.IsVoter) >= 3 || (bits & 3) == 0);
    }

    private static int DataVotersOf(Configuration seen) =>
        seen.Members.ToArray().Count(static row => row.Kind == MemberKind.Voter);

    /// <summary>Whether lost disks remain a minority after removing one voter and adding another.</summary>
    private bool IsSound(Configuration seen, uint leaver, uint joiner)
    {
        ConfigurationMember[] rest = [.. seen.Members.ToArray().Where(row => row.Replica != leaver)];
        int voters = rest.Count(row => row.IsVoter || row.Replica == joiner);
        int lost = rest.Count(row => HealedQuorum.IsLost(world[row.Replica], row));
        return voters <= VotersMax && lost <= (voters - 1) / 2;
    }

    /// <summary>Starts the replica to be added, on its current disk or on an empty one if no configuration depends on
    /// the old one.</summary>
    private bool TryBringIn(SimulatedReplica newcomer, bool isAnew)
    {
        if (!isAnew && !newcomer.Disk.Faults.IsHarmed)
        {
            return newcomer.IsRunning;
        }

        bool isNamed = world.Monitors.Configurations.InPlay()
            .Exists(configuration => configuration.Find(newcomer.Id) is not null);
        if (isNamed || world.Documents.Operator.IsNamed(newcomer.Id))
        {
            return false;
        }

        newcomer.KillIfRunning();
        newcomer.FormatToJoin();
        newcomer.Start();
        return true;
    }
}
