using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Simulation.Byzantine;
using CoreEngine.Simulation.Scripting;

namespace CoreEngine.Simulation.Tests.Releases;

/// <summary>The result of one seed. <paramref name="Failure"/> is null if no check failed.</summary>
internal sealed record ReleaseResult(ulong Seed, string? Failure, ulong Hash, IReadOnlyDictionary<string, long> Counts);

/// <summary>Deploys random releases under load and faults. Then it heals the world, requires every difference between
/// the real states to be noticed, and requires an operator's repair to converge.</summary>
internal sealed class ReleaseSimulation : IDisposable
{
    private const long TickNs = 20_000_000;
    private const long Second = 1_000_000_000;

    /// <summary>Enough for a request that has backed off to a minute, and for HotStuff's longest timeouts.</summary>
    private const long ProgressNs = 150 * Second;

    private readonly Prng _random;
    private readonly ReleasePlan _plan;
    private readonly ReleaseHistory _history;
    private readonly IPlatform _platform;
    private readonly Node[] _nodes;
    private readonly Clients _clients;
    private readonly Deployer _deployer;

    private ReleaseSimulation(ulong seed, SimulationMemory memory)
    {
        _random = new Prng(seed);
        _plan = ReleasePlan.Draw(_random);
        _history = new ReleaseHistory(_plan);
        _platform = _plan.IsHotStuff
            ? new HotStuffPlatform(new Prng(_random.Next()), _plan.HasFaults, memory)
            : new RaftPlatform(new Prng(_random.Next()), _plan.HasFaults, memory);
        _nodes = [.. Enumerable.Range(1, _platform.Size).Select(id => new Node((uint)id, _platform, _history, _plan))];
        _clients = new Clients(_platform, _history, _plan, new Prng(_random.Next()));
        _deployer = new Deployer(_platform, _nodes, _history, _plan, new Prng(_random.Next()));
    }

    /// <summary>Corruption may keep a replica down or without a vote for good.</summary>
    private Node[] Intact => Array.FindAll(_nodes, static node => !node.IsHarmed);

    /// <summary>The group has learned every member's release. It cannot make a deployment safe before that.</summary>
    private bool HasBegun => field = field || _nodes.Any(node => node.Ledger.Members.Count == _nodes.Length);

    /// <param name="writer">Gets each event of the world as a line.</param>
    internal static ReleaseResult Run(ulong seed, SimulationMemory memory, Action<string>? writer = null)
    {
        using var simulation = new ReleaseSimulation(seed, memory);
        simulation._platform.Trace.Writer = writer;
        string? failure = null;
        try
        {
            simulation.Run();
        }
        catch (Exception error) when (error is ScenarioException or InvariantException or SystemException)
        {
            failure = $"{(error is ScenarioException ? error.Message : error)}\n{simulation.Describe()}";
        }

        return new(seed, failure, simulation._platform.Trace.Hash, simulation._history.Counts);
    }

    public void Dispose() => _platform.Dispose();

    private string Describe() => $"at {_platform.Now / 1_000_000} ms, {_plan with { First = null! }}\n"
        + string.Join('\n', _nodes.Select(static node => node.Describe()));

    private void Run()
    {
        _platform.Start((loop, recovery, options, members) =>
        {
            _nodes[loop.Shard.Replica - 1].Open(loop, recovery, options, members);
            _history.VersionAllowed = _nodes.Min(static node => node.VersionAllowed);
        });
        DeployUnderLoad();
        AwaitCalls();
        _history.Verify();
        _platform.Heal();

        // A group may never begin if corruption has struck before that.
        if (HasBegun || Intact.Length == _nodes.Length)
        {
            RequireDetection();
            RequireConvergence();
        }

        _history.Verify();
    }

    private void DeployUnderLoad()
    {
        int ticksPerAction = _random.Pick([10, 25, 60]);
        Node? draining = null;
        for (long end = _platform.Now + (20 * Second); _platform.Now < end;)
        {
            Tick(Array.FindAll(_nodes, node => node != draining && (node.IsServing || !_plan.IsFaultless)));
            draining ??= _random.Chance(1, ticksPerAction) && HasBegun ? _random.Pick(_nodes) : null;
            if (draining is not null && (!_plan.IsFaultless || IsDrained(draining)))
            {
                _deployer.Act(draining);
                draining = null;
            }
        }
    }

    /// <summary>As behind a load balancer: a replica stops once it has no calls and all others serve.</summary>
    private bool IsDrained(Node node) => !_clients.IsWaitingAt(node) && _nodes.All(static each => each.IsServing);

    /// <summary>A replica that serves another state than one that is right must stop or report it.</summary>
    private void RequireDetection()
    {
        foreach (Node node in _nodes.Where(static node => !node.IsUp))
        {
            _deployer.Deploy(node, node.Installed);
        }

        RunFor(_plan.HasDrift ? 2 * Second : 0, []);
        Dictionary<Node, bool> hasStray = _nodes.Where(static node => node.IsServing && !node.IsHarmed)
            .ToDictionary(static node => node, static node => node.Bank.Inspect().Stray != 0);
        ulong last = _nodes.Max(static node => node.Runtime.Frontiers.Committed);
        var compared = hasStray.Keys.ToDictionary(static node => node, _ => new HashSet<ulong>());

        // The first comparison is over when the second begins. Stopped replicas may leave no quorum for either.
        bool IsOver(Node node) => compared[node].Count(index => index > last) >= 2;
        IEnumerable<(Node Wrong, Node Right)> Unnoticed() =>
            from wrong in hasStray.Keys
            where hasStray[wrong] && wrong is { IsServing: true, ReportsDivergence: false }
                && wrong.Bank.Inspect().Stray != 0
            from right in hasStray.Keys
            where right.IsServing && right.Bank.Inspect().Stray == 0
                && (right.Release == AppRelease.Migrated) == (wrong.Release == AppRelease.Migrated)
            select (wrong, right);
        for (long end = _platform.Now + (30 * Second); _platform.Now < end && Unnoticed().Any();)
        {
            RunFor(10 * TickNs, _nodes);
            foreach ((Node wrong, Node right) in Unnoticed())
            {
                _ = compared[wrong].Add(wrong.Ledger.ComparedAt) | compared[right].Add(right.Ledger.ComparedAt);
                _history.Check(
                    !IsOver(wrong) || !IsOver(right), $"unnoticed divergence: {wrong} differs from {right}");
            }
        }
    }

    private void RequireConvergence()
    {
        for (long end = _platform.Now + ProgressNs; !HasConverged();)
        {
            if (_platform.Now >= end)
            {
                _history.Verify();
                if (AwaitsReplacement())
                {
                    _history.Count("rebuild without a majority");
                    return;
                }

                throw new ScenarioException("progress: the replicas do not converge");
            }

            // The last rollout need not go one replica at a time, so it has no load that must not fail.
            _deployer.Repair(HasBegun ? _plan.Last : _plan.First);
            RunFor(Second, []);
            RunFor(Second / 2, _plan.IsFaultless ? [] : _nodes);
            RunFor(Second / 2, []);
        }

        _history.Check(
            Intact[0].Bank.Inspect().Stray == 0 || 2 * _nodes.Count(static node => node.HasStrayed) > _nodes.Length,
            $"wrong state: the minority that had diverged has won");
        _history.Count(_plan.IsHotStuff ? "converged with HotStuff" : "converged with Raft");
    }

    /// <summary>Corruption has left no majority to confirm the source of a rebuild, and the serving replicas say so.
    /// The remedy is a change of members, which this operator never makes.</summary>
    private bool AwaitsReplacement()
    {
        Node[] serving = Array.FindAll(_nodes, static node => node.IsServing);
        if (serving is [] || 2 * serving.Length > _nodes.Length)
        {
            return false;
        }

        Node[] others = [.. _nodes.Except(serving)];
        return others.Any(static node => node.IsHarmed && !IsRebuilding(node))
            && others.All(static node => node.IsHarmed || IsRebuilding(node))
            && serving.All(static node => node.Runtime.Context.Problems.ContainsKey(LogEvent.RepairPending));

        static bool IsRebuilding(Node node) =>
            node is { IsUp: true, Runtime.Context: { IsRebuilding: true, Pause: not null } };
    }

    /// <summary>All serve one state, report no problem, and accept the newest feature.</summary>
    private bool HasConverged()
    {
        Node[] nodes = Intact;
        if (!nodes.All(node => node.IsServing && node.Release == _plan.Last && node.Runtime.Context.Problems.IsEmpty)
            || nodes.DistinctBy(static node => node.Bank.Inspect()).Count() > 1)
        {
            return false;
        }

        // A member that corruption keeps down holds back features and versions.
        bool areAllUp = nodes.Length == _nodes.Length;
        int succeeded = 0;
        foreach (Node node in nodes)
        {
            Order order = _history.Add(new(0, areAllUp ? OrderKind.Transfer : OrderKind.Deposit, 0, 1, To: 0));
            _clients.Propose(
                node, order, hasKey: false, answer => succeeded += answer.Receipt.Outcome == Outcome.Committed ? 1 : 0);
            _clients.Query(node, isLinearizable: true, () => succeeded++);
        }

        AwaitCalls();
        return succeeded == 2 * nodes.Length && (!areAllUp || nodes[0].Bank.Inspect().Version == _plan.Last.Version);
    }

    private void AwaitCalls()
    {
        for (long end = _platform.Now + (3 * Second); !_clients.IsIdle && _platform.Now < end;)
        {
            Tick([]);
        }
    }

    private void RunFor(long durationNs, Node[] loaded)
    {
        for (long end = _platform.Now + durationNs; _platform.Now < end;)
        {
            Tick(loaded);
        }
    }

    private void Tick(Node[] loaded)
    {
        for (int calls = _random.Pick([0, 0, 1, 1, 3]); calls > 0 && loaded.Length > 0; calls--)
        {
            _clients.CallAtRandom(_random.Pick(loaded));
        }

        _platform.RunFor(_random.Between(1, 2 * TickNs));
        _clients.Poll();
        Array.ForEach(_nodes, static node => node.Observe());
        _history.ThrowIfViolated();
    }
}
