using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Simulation.Byzantine;
using CoreEngine.Simulation.Scripting;
using CoreEngine.Simulation.Tests.Restores;

namespace CoreEngine.Simulation.Tests.Layouts;

/// <summary>Disks are lost and Replicas changes, under load and faults. After each step the site heals, and must reach
/// the wanted members with every acknowledged write. At the end, a majority of the disks is lost.</summary>
internal sealed class LayoutSimulation(Site site, string home, bool hasInSyncSet)
{
    private const long Second = Site.Second;
    private const int Steps = 5;

    private readonly Prng _random = site.Random;
    private readonly Writers _writers = new(site);
    private readonly MembershipMonitor _monitor = new(site);

    /// <summary>The replicas that should be members.</summary>
    private readonly List<Node> _members = [];

    private Node[] Running => [.. _monitor.Nodes.Where(static node => node.Server.IsRunning)];

    /// <param name="writer">Gets each event of the site as a line.</param>
    /// <param name="script">Replaces the random steps.</param>
    internal static RestoreResult Run(
        ulong seed, SimulationMemory memory, Action<string>? writer = null, Action<LayoutSimulation>? script = null)
    {
        using var site = new Site(seed, memory);
        site.Trace.Writer = writer;
        DirectoryInfo home = Directory.CreateTempSubdirectory("coreengine-layout-");
        var simulation = new LayoutSimulation(site, home.FullName, hasInSyncSet: seed % 2 == 0);
        string? failure = null;
        try
        {
            script ??= static it => it.Run();
            script(simulation);
        }
        catch (Exception error) when (error is ScenarioException or InvariantException or EngineOpenException)
        {
            failure = $"{(error is ScenarioException ? error.Message : error)}\n{site}\n"
                + string.Join<Node>('\n', simulation.Running);
        }
        finally
        {
            home.Delete(recursive: true);
        }

        return new(failure, site.Trace.Hash, site.Reached);
    }

    /// <summary>The members list a wiped replica before its start has looked at what they said.</summary>
    internal void StartSlowly()
    {
        Grow(3);
        Audit();
        StartEmpty(3, replicas: 3);
        Node slow = _members[^1];
        slow.IsStartDelayed = true;
        Run(10 * Second, site.Heal);
        MembershipMonitor.Require(!_members[0].Roster.Excludes(slow.Id, slow.Incarnation), "it is not being added");
        slow.IsStartDelayed = false;
        slow.Tick();
        MembershipMonitor.Require(slow.Options.Join, "it takes itself for a founder");
        Audit();
    }

    private void Run()
    {
        Grow(_random.Pick([1, 3, 3, 3, 5]));
        Audit();
        for (int step = 0; step < Steps || _members.Count == 1; step++)
        {
            _random.Pick<Action>(_members.Count == 1 ? [Resize] : [Resize, Resize, Wipe, Wipe, Stop, Remove])();
            RunUnderFaults(4 * Second);
            Audit();
        }

        LoseMajority();
    }

    private void Resize()
    {
        int replicas = _members.Count == 3 ? _random.Pick([1, 5, 5, 5]) : 3;
        bool grows = replicas > _members.Count;
        site.Reach(grows ? "growth" : "shrinking");

        // The members of a growing cluster may keep their old settings.
        foreach (Node node in Shuffle(grows && _random.Chance(1, 2) ? [] : _members))
        {
            node.Restart(replicas);
            RunUnderFaults(Second);
        }

        _ = _members.RemoveAll(node => node.Id > replicas);
        Grow(replicas);
    }

    private void Grow(int replicas)
    {
        foreach (int id in Shuffle(Enumerable.Range(1, replicas).Skip(_members.Count)))
        {
            StartEmpty((uint)id, replicas);
            RunUnderFaults(2 * Second);
        }
    }

    /// <summary>A minority loses its disks, and one may do so again while it is being replaced.</summary>
    private void Wipe()
    {
        Node[] lost = [.. Shuffle(_members).Take(1 + _random.Below(_members.Count / 2))];
        site.Reach(lost.Length > 1 ? "two wipes" : lost.Any(Leads) ? "wiped leader" : "wiped follower");
        Array.ForEach(lost, Lose);
        foreach (Node node in lost.Concat(lost.Take(_random.Below(2))))
        {
            RunUnderFaults(3 * Second);
            Return(node);
        }
    }

    private void Return(Node lost)
    {
        // A founder that still has Replicas 1 can learn of its cluster only if that reaches it.
        long quietNs = lost.Replicas == 1 ? 3 * Second : 0;
        Run(quietNs, site.Heal);
        StartEmpty(lost.Id, lost.Replicas);
        Run(quietNs, site.Heal);
    }

    /// <summary>The last member is away, while the others run with a number that leaves it out.</summary>
    private void Stop()
    {
        site.Reach("absence");
        Node absent = _members.MaxBy(static node => node.Id)!;
        (Node Node, int Replicas)[] others = [.. _members.Except([absent]).Select(static it => (it, it.Replicas))];
        Unplug(absent);
        Array.ForEach(others, it => it.Node.Restart(others.Length));
        RunUnderFaults(10 * Second);
        Array.ForEach(others, static it => it.Node.Restart(it.Replicas));
        site.Servers.Add(absent.Server);
    }

    /// <summary>An operator removes a member. It stays out until its directory is emptied.</summary>
    private void Remove()
    {
        site.Reach("removal");
        Node removed = _random.Pick(_members);
        _ = _members.Remove(removed);
        _ = _monitor.Removed.Add(removed);
        Run(Second, site.Heal);
        _members[0].Changes.Submit(new([], [removed.Id]));
        Run(Second / 4, site.Heal);
        RunUnderFaults(2 * Second);
        Audit();
        removed.Restart(removed.Replicas);
        RunUnderFaults(6 * Second);
        Audit();
        Return(removed);
    }

    private void LoseMajority()
    {
        Node[] lost = [.. _members.Where(node => node.Id <= (_members.Count / 2) + 1)];
        Array.ForEach(lost, Lose);
        if (lost.All(node => node.Replicas == lost.Length))
        {
            ReturnFounders(lost);
        }
        else
        {
            site.Reach("lost majority");
            Array.ForEach(lost, Return);
        }

        RunUnderFaults(8 * Second);
        Run(8 * Second, site.Heal);
        MembershipMonitor.Require(
            _members.TrueForAll(static node => Says(node, "force-recover")), "health does not name the recovery");
    }

    /// <summary>All founders of a grown cluster return with their old settings. That looks like a first start, unless
    /// a survivor reaches one of them before they all meet.</summary>
    private void ReturnFounders(Node[] lost)
    {
        uint reached = _random.Pick(lost).Id;
        Array.ForEach(lost, node => site.Network.Isolate(node.Id));
        Array.ForEach(lost, Return);
        Run(_random.Between(0, 8 * Second), static () => { });
        site.Reach(_members[^1].Server.HasGroups ? "founder reached late" : "founder reached while listening");
        site.Heal();
        Array.ForEach([.. lost.Select(static node => node.Id).Except([reached])], site.Network.Isolate);
        Run(4 * Second, static () => { });
        Run(2 * Second, site.Heal);
    }

    private static bool Leads(Node node) => node.Groups.FirstOrDefault()?.Status.Leader == node.Id;

    private static bool Says(Node node, string text) =>
        node.Standing.Obstacle?.Contains(text, StringComparison.Ordinal) == true;

    private T[] Shuffle<T>(IEnumerable<T> items) => [.. items.OrderBy(_ => _random.Next())];

    private void StartEmpty(uint id, int replicas)
    {
        _monitor.Nodes.FindAll(node => node.Id == id).ForEach(Lose);
        site.Trace.Say(site.Now, id, $"starts empty with Replicas {replicas}");
        var node = new Node(site, _monitor, id, replicas, Path.Combine(home, $"{_monitor.Nodes.Count}"))
        {
            HasInSyncSet = hasInSyncSet,
        };
        _monitor.Nodes.Add(node);
        _members.Add(node);
        site.Servers.Add(node.Server);
        node.Server.Heal();
    }

    private void Lose(Node node)
    {
        Unplug(node);
        _ = _members.Remove(node);
        _writers.Monitor.LoseDisk(node.Server);
    }

    private void Unplug(Node node)
    {
        node.Server.Dispose();
        _ = site.Servers.Remove(node.Server);
        _writers.Poll();
    }

    private void Audit()
    {
        Run(Second / 4, site.Heal);
        for (long start = site.Now; _members.Select(FindLack).FirstOrDefault(static it => it is not null) is { } lack;)
        {
            MembershipMonitor.Require(site.Now < start + (90 * Second), lack);
            Run(Second / 4, site.Heal, writes: false);

            // An operator's removal does not wait for a replica that is unreachable. Shrinking excuses nothing.
            Array.ForEach([.. _monitor.Removed], node => _writers.Monitor.LoseDisk(node.Server));
            ReplaceByCommand();
        }

        _writers.Monitor.MarkReplicated();
        _monitor.Removed.UnionWith(Running.Except(_members));
    }

    /// <summary>Follows the advice for a replica that has returned empty too often.</summary>
    private void ReplaceByCommand()
    {
        if (_members.Find(Leads) is { Changes.Pending: null } leader
            && _members.Find(it => Says(it, $"replica {it.Id} keeps coming back")) is { } node)
        {
            leader.Changes.Submit(new([node.Layout.PeerOf(node.Id)], [node.Id]));
        }
    }

    private string? FindLack(Node member) =>
        !member.Server.HasGroups || !member.Groups.All(HasAllMembers) ? $"progress: replica {member.Id} lacks members"
        : member is not { Standing: { Asks: false, Obstacle: null, IsExcluded: false }, Changes.Pending: null }
        ? $"progress: {member}"
        : !_writers.IsIdle ? "progress: a call does not end"
        : _writers.ReadChanges(member.Server) is not { } changes ? $"progress: replica {member.Id} does not serve"
        : _writers.Monitor.Audit(member.Server, changes) is { } write ? $"lost write: replica {member.Id} lacks {write}"
        : null;

    private bool HasAllMembers(Group group) => group.Runtime.Configuration is { IsJoint: false, Epoch: > 0 } now
        && group.Frontiers.Committed >= now.Epoch && now.Members.Length == _members.Count
        && _members.TrueForAll(it => now.Find(it.Id) is { IsVoter: true } row && row.Incarnation == it.Incarnation);

    private void RunUnderFaults(long durationNsMax) => Run(_random.Between(1, durationNsMax), () =>
    {
        if (_random.Chance(1, 30))
        {
            site.InjectFault(null);
        }
        else if (_random.Chance(1, 25))
        {
            site.Heal();
        }
    });

    private void Run(long durationNs, Action eachTick, bool writes = true)
    {
        for (long end = site.Now + durationNs; site.Now < end;)
        {
            eachTick();
            foreach (Node node in Running)
            {
                node.Tick();
                _monitor.CheckMembers(node);
                if (writes && node.Server.HasGroups && _random.Chance(1, 6))
                {
                    _writers.CallAt(node.Server);
                }
            }

            site.RunFor(_random.Between(1, Second / 20));
            _writers.Poll();
        }
    }
}
