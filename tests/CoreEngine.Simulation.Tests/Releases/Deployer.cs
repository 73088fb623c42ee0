using System;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Simulation.Byzantine;

namespace CoreEngine.Simulation.Tests.Releases;

/// <summary>What one seed does to the application.</summary>
/// <param name="HasRollbacks">Any replica may get any release, even one that cannot have the group's state.</param>
/// <param name="HasDrift">Replicas may get the drifting release, or have their state corrupted.</param>
/// <param name="HasFaults">The world injects its usual faults.</param>
/// <param name="FeaturePercent">How many orders may use a field or kind that the first release lacks.</param>
/// <param name="Releases">How many compatible releases are used. With few, no version hides an unreadable command.
/// </param>
internal sealed record ReleasePlan(
    bool IsHotStuff, bool HasRollbacks, bool HasDrift, bool HasFaults, bool IsInline, int DigestEvery,
    int FeaturePercent, int Releases, AppRelease First)
{
    internal bool IsCompatible => !HasRollbacks && !HasDrift;

    /// <summary>A renamed property changes the state's hash too.</summary>
    internal bool MayDiverge => !IsCompatible;

    /// <summary>Nothing may fail except an order that uses a feature too early.</summary>
    internal bool IsFaultless => IsCompatible && !HasFaults;

    internal AppRelease Last => HasRollbacks ? AppRelease.Migrated : AppRelease.Compatible[^1];

    internal static ReleasePlan Draw(Prng random)
    {
        // 0 and 1 are compatible, 2 and 3 roll back, 5 and 6 drift, and 4 does both.
        int kind = random.Pick([0, 1, 2, 2, 3, 4, 5, 6]);
        return new(
            IsHotStuff: random.Chance(1, 4),
            HasRollbacks: kind is 2 or 3 or 4,
            HasDrift: kind >= 4,
            HasFaults: random.Chance(kind < 2 ? 2 : 3, 4),
            IsInline: random.Chance(1, 2),
            DigestEvery: random.Pick([1, 16, 64]),
            FeaturePercent: random.Pick([2, 20, 60]),
            Releases: kind == 2 ? random.Pick([2, 2, 3]) : AppRelease.Compatible.Length,
            AppRelease.Compatible[kind > 4 ? ^1 : kind == 2 ? 0 : random.Pick([0, 0, 1])]);
    }
}

/// <summary>The operator: deploys, rolls back, corrupts, restarts and rebuilds replicas.</summary>
internal sealed class Deployer(IPlatform platform, Node[] nodes, ReleaseHistory history, ReleasePlan plan, Prng random)
{
    private const long Millisecond = 1_000_000;

    /// <summary>By replica, the highest compatible release that it has ever been given.</summary>
    private readonly int[] _reached = [.. nodes.Select(static node => RankOf(node.Installed))];

    /// <summary>HotStuff tolerates one faulty replica.</summary>
    private readonly Node[] _victims = plan.IsHotStuff ? [random.Pick(nodes)] : nodes;

    /// <summary>Does one random thing to a replica.</summary>
    internal void Act(Node node)
    {
        int choice = random.Below(10);
        if (choice < 2 && node.IsServing)
        {
            node.Runtime.Snapshots.Request(null);
            node.Runtime.Context.Control.Signal();
            platform.Wake(node.Id);
        }
        else if (choice < 4 && plan.HasDrift)
        {
            Drift(random.Pick(_victims));
        }
        else if (choice < 8 && nodes.FirstOrDefault(IsStuck) is { } stuck)
        {
            node = stuck;
            Deploy(node, random.Chance(1, 2) ? node.Installed : Usual(), rebuilds: random.Chance(1, 2));
        }
        else if (plan.HasRollbacks && random.Chance(1, 3))
        {
            // Below the first release, a retry would have other bytes and be refused.
            AppRelease[] since = AppRelease.Compatible[RankOf(plan.First)..plan.Releases];
            AppRelease[] others = since[^1].Version == 0 ? [] : [AppRelease.Renamed, AppRelease.Migrated];
            Deploy(node, random.Pick<AppRelease>([.. since, .. others]));
        }
        else
        {
            RollOut(node);
        }
    }

    /// <summary>Follows the manual, one step at each call, until all run a release and have one state.</summary>
    internal void Repair(AppRelease release)
    {
        Node? source = nodes.Where(static node => node.IsServing).MinBy(static node => node.Bank.Inspect().Stray);
        Node? leader =
            nodes.FirstOrDefault(static node => node is { IsUp: true, Runtime: { Fault: null, IsLeader: true } });
        bool isDisputed = !plan.IsHotStuff && source is { ReportsDivergence: true };
        if (isDisputed && leader is not null && leader != source)
        {
            _ = leader.Runtime.Driver.TransferAsync(source!.Id, 1000 * Millisecond).AsTask();
            platform.Wake(leader.Id);
        }

        foreach (Node node in nodes)
        {
            bool differs = node is { IsServing: true, ReportsDivergence: true, Runtime.Options.Rebuild: false }
                && node.Bank.Inspect().Stray != source!.Bank.Inspect().Stray && (plan.IsHotStuff || leader == source);
            if (node.NeedsRebuild(release) || differs)
            {
                Deploy(node, release, rebuilds: true);
            }
            else if (!node.IsUp || node.Runtime.Fault is not null || node.Release != release)
            {
                Deploy(node, release, node.WantsRebuild);
            }
        }
    }

    internal void Deploy(Node node, AppRelease release, bool rebuilds = false)
    {
        if (RankOf(release) >= 0 && RankOf(release) < RankOf(node.Installed))
        {
            history.Count("rollback");
        }

        (node.Installed, node.WantsRebuild) = (release, rebuilds);
        bool isOrderly = !plan.HasFaults || random.Chance(1, 2);
        platform.Restart(node.Id, isOrderly, random.Between(0, 200 * Millisecond));
    }

    private static int RankOf(AppRelease release) => Array.IndexOf(AppRelease.Compatible, release);

    private static bool IsStuck(Node node) =>
        node.IsUp && (node.Runtime.Fault is not null || node.Runtime.Context.Pause is not null);

    /// <summary>A version that is held back leaves the release before it possible.</summary>
    private static int FloorOf(int rank) => AppRelease.Compatible[rank].HeldAt is null ? rank : rank - 1;

    private AppRelease Usual() => AppRelease.Compatible[_reached.Max()];

    private void Drift(Node node)
    {
        if (random.Chance(1, 2))
        {
            history.Count("drifting release");
            Deploy(node, AppRelease.Drifting);
        }
        else if (node.IsServing)
        {
            history.Count("corruption");
            platform.Trace.Say(platform.Now, node.Id, "its state is corrupted");
            node.Bank.Corrupt();
        }
    }

    /// <summary>Gives a replica the next compatible release, or rolls it back if that cannot have been used yet.
    /// </summary>
    private void RollOut(Node node)
    {
        int common = _reached.Min();
        int rank = random.Chance(1, 6) ? FloorOf(common) : int.Min(common + 1, plan.Releases - 1);
        int[] reached = [.. _reached];
        reached[node.Id - 1] = int.Max(reached[node.Id - 1], rank);
        bool isSafe = nodes.All(other => other == node
            || int.Min(RankOf(other.Installed), RankOf(other.Release)) >= FloorOf(reached.Min()));
        if ((isSafe || !plan.IsCompatible) && node.Installed != AppRelease.Compatible[rank])
        {
            reached.CopyTo(_reached, 0);
            Deploy(node, AppRelease.Compatible[rank]);
        }
    }
}
