using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Simulation.Exploration;

/// <summary>The replicas, the initial voters, and the membership changes that may be requested at any time and in any
/// order.</summary>
/// <param name="Name">The display name.</param>
/// <param name="Replicas">How many replicas there are, numbered from 1; non-voters start without a
/// configuration.</param>
/// <param name="Voters">The first configuration.</param>
/// <param name="Changes">The changes that may be requested.</param>
internal sealed record MemberPlan(string Name, int Replicas, uint[] Voters, params MemberChange[] Changes)
{
    /// <summary>Three voters and no changes.</summary>
    internal static MemberPlan Fixed { get; } = new("fixed", 3, [1, 2, 3]);

    /// <summary>Replaces one of three voters by joint consensus, since the majorities need not intersect.</summary>
    internal static MemberPlan Replace { get; } = new("replace", 4, [1, 2, 3], Change([3], 4));

    /// <summary>Grows from two voters to three, in one step.</summary>
    internal static MemberPlan Grow { get; } = new("grow", 3, [1, 2], Change([], 3));

    /// <summary>Grows from two voters to three, through a joint configuration that an operator ends.</summary>
    internal static MemberPlan GrowApart { get; } = new(
        "grow-apart", 3, [1, 2], Change([], 3) with { IsExplicit = true }, new MemberChange { IsLeave = true });

    /// <summary>Shrinks from three voters to two. The removed one may be the leader (Raft S28).</summary>
    internal static MemberPlan Shrink { get; } = new("shrink", 3, [1, 2, 3], Change([3]));

    /// <summary>Shrinks from two voters to one. The removed one may be the leader.</summary>
    internal static MemberPlan ShrinkToOne { get; } = new("shrink-to-one", 2, [1, 2], Change([2]));

    /// <summary>Two removals by two leaders, whose majorities need not intersect (Raft S25).</summary>
    internal static MemberPlan TwoRemovals { get; } =
        new("two-removals", 4, [1, 2, 3, 4], Change([4]), Change([3]));

    /// <summary>All plans.</summary>
    internal static IReadOnlyList<MemberPlan> All { get; } =
        [Fixed, Replace, Grow, GrowApart, Shrink, ShrinkToOne, TwoRemovals];

    /// <summary>The permutations of replica IDs that leave the plan unchanged.</summary>
    internal Permutations Permutations => field ??= new Permutations(Replicas, IsAlike);

    /// <summary>The first configuration as a number.</summary>
    internal int Start => field == 0 ? field = ConfigurationCode.Of(Configuration.OfVoters(Voters)) : field;

    /// <summary>True for a voter of the first configuration, who knows it from the start.</summary>
    internal bool IsInitialMember(uint replica) => Array.IndexOf(Voters, replica) >= 0;

    /// <summary>Whether two replicas are interchangeable in the plan.</summary>
    private bool IsAlike(uint one, uint other) =>
        IsInitialMember(one) == IsInitialMember(other) && Changes.All(change =>
            change.Remove.Contains(one) == change.Remove.Contains(other) && Sets(change, one) == Sets(change, other));

    private static bool Sets(MemberChange change, uint replica) =>
        Array.Exists(change.Set, member => member.Replica == replica);

    /// <summary>New voters may lag: whether they keep up is a question of time, which is not explored.</summary>
    private static MemberChange Change(uint[] removed, params uint[] added) => new()
    {
        Remove = removed,
        Set = Array.ConvertAll(added, static replica => new ConfigurationMember
        {
            Replica = replica,
            Incarnation = LocalReplica.IncarnationOf(replica),
        }),
        MayLag = true,
    };
}
