using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Members.Autopilot;
using CoreEngine.Members.Founding;
using CoreEngine.Members.Records;
using CoreEngine.Model;
using CoreEngine.Simulation.Byzantine;
using CoreEngine.Simulation.Tests.Restores;

namespace CoreEngine.Simulation.Tests.Layouts;

/// <summary>Disks are lost and Replicas changes, under load and faults. After each step the site heals, and must reach
/// the wanted members with every acknowledged write. At the end, a majority of the disks is lost.</summary>
internal sealed class LayoutSimulation(Site site, bool hasInSyncSet)
{
    private const long Second = Site.Second;
    private const int Steps = 5;

    private readonly Prng _random = site.Random;
    private readonly Writers _writers = new(site);
    private readonly MembershipMonitor _monitor = new(site);

    /// <summary>The replicas that should be members.</summary>
    private readonly List<EngineServer> _members = [];

    internal static Task<SiteResult> RunAsync(ulong seed) =>
        Site.RunAsync(seed, site => new LayoutSimulation(site, hasInSyncSet: seed % 2 == 0).RunAsync());

    /// <summary>The members list a wiped replica before its start has looked at what they said.</summary>
    internal async Task StartSlowlyAsync()
    {
        // The coordinator would open the documents' control group on it, which alone shows that it is no founder.
        site.HasDocument = false;
        await GrowAsync(3);
        await RunAsync(10 * Second, site.Heal);
        EngineServer slow = await WipeAsync(3, replicas: 3);
        slow.Format();
        await using (Engine engine = await Engine.OpenAsync(slow.Options))
        {
            await RunAsync(10 * Second, site.Heal);
            Site.Require(!_members[0].Engine!.Host.Roster.Excludes(3, engine.Incarnation), "it is not being added");
            StartStep step = StartPlan.Next(engine.Host, LoneStart.DefaultWait(slow.Options));
            Site.Require(step == StartStep.Join, "it takes itself for a founder");
        }

        site.HasDocument = true;
        await Task.WhenAll(site.Servers.Select(static node => node.KillAsync()));
        site.Servers.Add(slow);
        await AuditAsync();
    }

    /// <summary>All founders restart with Replicas 1. The one that stays lags, so one of the others must lead.
    /// </summary>
    internal async Task ShrinkAtOnceAsync()
    {
        await GrowAsync(3);
        await AuditAsync();
        EngineServer kept = _members.Find(static node => node.Id == 1)!;
        await kept.KillAsync();
        await RunAsync(3 * Second, static () => { });
        await Task.WhenAll(_members.Select(static node => RestartAsync(node, replicas: 1)));
        _ = _members.RemoveAll(node => node != kept);
        await AuditAsync();
    }

    /// <summary>A founder that still has Replicas 1 dials nobody, and the others have forgotten it.</summary>
    internal async Task ReturnForgottenAsync()
    {
        await GrowAsync(3);
        await AuditAsync();
        await LoseAsync(_members.Find(static node => node.Id == 1)!);
        await RunAsync(2 * Second, site.Heal);
        site.Spawn(() => _members[0].TryChangeAsync([], [1]));
        await RunAsync(20 * Second, site.Heal);
        await Task.WhenAll(_members.Select(static node => RestartAsync(node, replicas: 3)));
        await RunAsync(10 * Second, site.Heal);
        EngineServer founder = await WipeAsync(1, replicas: 1);
        founder.Format();
        RecordFile.Write(founder.Options.Directory, new() { Entry = EntryPhase.Waiting });
        site.Servers.Add(founder);
        await AuditAsync();
    }

    private static bool Leads(EngineServer node) => node.Journal?.Status.Leader == node.Id;

    private static bool Says(EngineServer node, string text) =>
        node.Engine?.Host.Standing.Obstacle?.Contains(text, StringComparison.Ordinal) == true;

    private static bool IsSettled(EngineServer node) => node.Engine is
    {
        Host.Standing: { Asks: false, Obstacle: null, IsExcluded: false },
        PendingReplicaChange: null,
    };

    private static async Task RestartAsync(EngineServer node, int replicas)
    {
        node.Replicas = replicas;
        await node.KillAsync();
        node.Heal();
    }

    private async Task RunAsync()
    {
        await GrowAsync(_random.Pick([1, 3, 3, 3, 5]));
        await AuditAsync();
        for (int step = 0; step < Steps || _members.Count == 1; step++)
        {
            await _random.Pick<Func<Task>>(_members.Count == 1
                ? [ResizeAsync]
                : [ResizeAsync, ResizeAsync, WipeMinorityAsync, WipeMinorityAsync, StopAsync, RemoveAsync])();
            await RunUnderFaultsAsync(4 * Second);
            await AuditAsync();
        }

        // Few runs would otherwise end with founders that have their old settings.
        if (_members.Count == 3 && _random.Chance(1, 2))
        {
            await GrowAsync(5);
            await AuditAsync();
        }

        await LoseMajorityAsync();
    }

    private async Task ResizeAsync()
    {
        int replicas = _members.Count == 3 ? _random.Pick([1, 5, 5, 5]) : 3;
        bool grows = replicas > _members.Count;
        site.Reach(grows ? "growth" : "shrinking");

        // The members of a growing cluster may keep their old settings.
        foreach (EngineServer node in Shuffle(grows && _random.Chance(1, 2) ? [] : _members))
        {
            await RestartAsync(node, replicas);
            await RunUnderFaultsAsync(Second);
        }

        _ = _members.RemoveAll(node => node.Id > replicas);
        await GrowAsync(replicas);
    }

    private async Task GrowAsync(int replicas)
    {
        foreach (int id in Shuffle(Enumerable.Range(1, replicas).Skip(_members.Count)))
        {
            await StartEmptyAsync((uint)id, replicas);
            await RunUnderFaultsAsync(2 * Second);
        }
    }

    /// <summary>A minority loses its disks, and one may do so again while it is being replaced.</summary>
    private async Task WipeMinorityAsync()
    {
        EngineServer[] lost = [.. Shuffle(_members).Take(1 + _random.Below(_members.Count / 2))];
        site.Reach(lost.Length > 1 ? "two wipes" : lost.Any(Leads) ? "wiped leader" : "wiped follower");
        await Task.WhenAll(lost.Select(LoseAsync));
        foreach (EngineServer node in lost.Concat(lost.Take(_random.Below(2))))
        {
            await RunUnderFaultsAsync(3 * Second);
            await ReturnAsync(node);
        }
    }

    private async Task ReturnAsync(params EngineServer[] lost)
    {
        foreach (EngineServer node in lost)
        {
            // A founder that still has Replicas 1 can learn of its cluster only if that reaches it.
            long quiet = node.Replicas == 1 ? 3 * Second : 0;
            await RunAsync(quiet, site.Heal);
            await StartEmptyAsync(node.Id, node.Replicas);
            await RunAsync(quiet, site.Heal);
        }
    }

    /// <summary>The last member is away, while the others run with a number that leaves it out.</summary>
    private async Task StopAsync()
    {
        site.Reach("absence");
        EngineServer absent = _members.MaxBy(static node => node.Id)!;
        (EngineServer Node, int Replicas)[] others =
            [.. _members.Except([absent]).Select(static it => (it, it.Replicas))];
        await site.UnplugAsync(absent);
        await Task.WhenAll(others.Select(it => RestartAsync(it.Node, others.Length)));
        await RunUnderFaultsAsync(10 * Second);
        await Task.WhenAll(others.Select(static it => RestartAsync(it.Node, it.Replicas)));
        site.Servers.Add(absent);
    }

    /// <summary>An operator removes a member. It stays out until its directory is emptied.</summary>
    private async Task RemoveAsync()
    {
        site.Reach("removal");
        EngineServer removed = _random.Pick(_members);
        _ = _members.Remove(removed);
        _ = _monitor.Removed.Add(removed);
        await RunAsync(Second, site.Heal);
        site.Spawn(() => _members[0].TryChangeAsync([], [removed.Id]));
        await RunAsync(Second / 4, site.Heal);
        await RunUnderFaultsAsync(2 * Second);
        await AuditAsync();
        await RestartAsync(removed, removed.Replicas);
        await RunUnderFaultsAsync(6 * Second);
        await AuditAsync();
        await ReturnAsync(removed);
    }

    private async Task LoseMajorityAsync()
    {
        EngineServer[] lost = [.. _members.Where(node => node.Id <= (_members.Count / 2) + 1)];
        await Task.WhenAll(lost.Select(LoseAsync));
        if (lost.All(node => node.Replicas == lost.Length))
        {
            await ReturnFoundersAsync(lost);
        }
        else
        {
            site.Reach("lost majority");
            await ReturnAsync(lost);
        }

        await RunUnderFaultsAsync(8 * Second);
        await RunAsync(8 * Second, site.Heal);
        Site.Require(_members.TrueForAll(static it => Says(it, "force-recover")), "health does not name the recovery");
    }

    /// <summary>All founders of a grown cluster return with their old settings. That looks like a first start, unless
    /// a survivor reaches one of them before they all meet.</summary>
    private async Task ReturnFoundersAsync(EngineServer[] lost)
    {
        uint reached = _random.Pick(lost).Id;
        Array.ForEach(lost, node => site.Isolate(node.Id));

        // A simulated probe of an address crosses partitions, and would find the survivors.
        _members.ForEach(node => site.MachineOf(node.Id).Block());
        await ReturnAsync(lost);
        await RunAsync(_random.Between(0, 8 * Second), static () => { });
        site.Reach(_members[^1].Journal is null ? "founder reached while listening" : "founder reached late");
        site.Heal();
        Array.ForEach([.. lost.Select(static node => node.Id).Except([reached])], site.Isolate);
        await RunAsync(4 * Second, static () => { });
        await RunAsync(2 * Second, site.Heal);
    }

    private T[] Shuffle<T>(IEnumerable<T> items) => [.. items.OrderBy(_ => _random.Next())];

    private async Task StartEmptyAsync(uint id, int replicas)
    {
        EngineServer node = await WipeAsync(id, replicas);
        site.Servers.Add(node);
        node.Heal();
    }

    /// <returns>A member without data in the place of any server with this ID. It is not plugged in yet.</returns>
    private async Task<EngineServer> WipeAsync(uint id, int replicas)
    {
        await Task.WhenAll(_monitor.Nodes.FindAll(node => node.Id == id).Select(LoseAsync));
        site.Say(id, $"is empty, with Replicas {replicas}");
        var node = new EngineServer(site, id) { Replicas = replicas, HasInSyncSet = hasInSyncSet };
        _monitor.Nodes.Add(node);
        _members.Add(node);
        return node;
    }

    private async Task LoseAsync(EngineServer node)
    {
        _ = _members.Remove(node);
        await site.UnplugAsync(node);
        _writers.Monitor.LoseDisk(node);
    }

    private async Task AuditAsync()
    {
        await RunAsync(Second / 4, site.Heal);
        for (long start = site.Now; await FindLackAsync() is { } lack; ReplaceByCommand())
        {
            Site.Require(site.Now < start + (90 * Second), lack);
            site.Heal();
            await site.RunForAsync(Second / 4);

            // An operator's removal does not wait for a replica that is unreachable. Shrinking excuses nothing.
            Array.ForEach([.. _monitor.Removed], _writers.Monitor.LoseDisk);
        }

        _writers.Monitor.MarkReplicated();
        _monitor.Removed.UnionWith(site.Servers.Where(static node => node.IsRunning).Except(_members));
    }

    /// <summary>Follows the advice for a replica that has returned empty too often.</summary>
    private void ReplaceByCommand()
    {
        if (_members.Find(Leads) is { Engine.PendingReplicaChange: null } leader
            && _members.Find(it => Says(it, $"replica {it.Id} keeps coming back")) is { } node)
        {
            site.Spawn(() => leader.TryChangeAsync([EngineServer.PeerOf(node.Id)], [node.Id]));
        }
    }

    private async Task<string?> FindLackAsync() =>
        _members.Find(it => !it.HasMembers(_members) || !IsSettled(it)) is { } member
            ? $"progress: {member}"
            : await _writers.FindLackAsync(_members);

    private Task RunUnderFaultsAsync(long durationMax) =>
        RunAsync(_random.Between(1, durationMax), () => site.DrawFault(ticks: 30));

    private async Task RunAsync(long duration, Action eachTick)
    {
        for (long end = site.Now + duration; site.Now < end; await site.TickAsync())
        {
            eachTick();
            _writers.DrawCalls(ticks: 6);
        }
    }
}
