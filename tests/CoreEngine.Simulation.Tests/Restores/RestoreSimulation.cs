using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Simulation.Byzantine;
using CoreEngine.Simulation.Scripting;

namespace CoreEngine.Simulation.Tests.Restores;

/// <summary>The result of one seed. <paramref name="Failure"/> is null if no check failed.</summary>
internal sealed record RestoreResult(string? Failure, ulong Hash, IReadOnlySet<string> Reached);

/// <summary>An operator backs up, restores, formats, wipes and retires servers under load and faults. After each step
/// the site heals, and every member must have what <see cref="SurvivalMonitor"/> says is owed.</summary>
internal sealed class RestoreSimulation(Site site)
{
    private const long Second = Site.Second;
    private const long TickNs = 25_000_000;
    private const int Steps = 8;

    private readonly Prng _random = site.Random;
    private readonly Writers _writers = new(site);
    private readonly List<Server> _members = [];
    private readonly List<SavedBackup> _backups = [];
    private readonly List<Server> _oldDisks = [];

    /// <param name="writer">Gets each event of the site as a line.</param>
    internal static RestoreResult Run(ulong seed, SimulationMemory memory, Action<string>? writer = null)
    {
        using var site = new Site(seed, memory);
        site.Trace.Writer = writer;
        string? failure = null;
        try
        {
            new RestoreSimulation(site).Run();
        }
        catch (Exception error) when (error is ScenarioException or InvariantException or EngineOpenException)
        {
            failure = $"{(error is ScenarioException ? error.Message : error)}\n{site}";
        }

        return new(failure, site.Trace.Hash, site.Reached);
    }

    private static Group[] GroupsOf(Server server) => [server.Journal, server.Control];

    private void Run()
    {
        Format();
        Audit();
        for (int step = 0; step < Steps; step++)
        {
            RunUnderFaults(_random.Between(0, 2 * Second));
            _random.Pick<Action>(_members.Count < 3
                ? [BackUp, Restore, Grow, Grow, Grow]
                : [BackUp, Restore, Restore, Format, Wipe, Wipe, Retire, Retire, StartOldDisk, StartOldDisk])();
            RunUnderFaults(_random.Between(0, 2 * Second));
            Audit();
        }
    }

    private void Format()
    {
        site.Reach(_members.Count == 0 ? "first format" : "new format");
        ReplaceAllServers();
        _members.ForEach(static server => server.Format());
        site.Heal();
    }

    private void BackUp()
    {
        Server server = _random.Pick(_members);
        bool allowStale = _random.Chance(1, 3);
        server.Heal();
        if (_writers.ReadChanges(server) is not { } changes)
        {
            return;
        }

        Write[] promised = _writers.Monitor.PromiseOfBackup(server, allowStale, changes);
        byte[]? file = SimulatedBackup.Take(site, server, allowStale, time => RunUnderFaults(time, spared: server));
        site.Reach(file is null ? "refused backup" : allowStale ? "stale backup" : "backup");
        if (file is not null)
        {
            _backups.Add(new SavedBackup(file, _writers.Monitor, promised));
        }
    }

    private void Restore()
    {
        BackUp();
        if (_backups.Count == 0)
        {
            return;
        }

        SavedBackup backup = _random.Chance(1, 2) ? _backups[^1] : _random.Pick(_backups);
        site.Reach(backup.History == _writers.Monitor ? "restore" : "restore of an earlier history");
        ReplaceAllServers();
        List<BackupSummary> reports = _members.ConvertAll(server => SimulatedBackup.Restore(backup.File, server));
        _writers.Monitor.Restore(backup.History, backup.Promised, reports[0]);
        site.Heal();
    }

    private void Grow()
    {
        site.Reach("growth");
        while (_members.Count < 3)
        {
            Add(DrawFreeId());
        }
    }

    /// <summary>A member returns on an empty disk with its old settings. Later the operator replaces it.</summary>
    private void Wipe()
    {
        Server lost = _random.Pick(_members);
        site.Reach("wipe");
        Lose(lost);

        // A founder without peers can learn of its cluster only if that reaches it.
        Action eachTick = lost.Configured is [_] ? site.Heal : () => DrawFault(null);
        Run(_random.Between(1, 2 * Second), eachTick);
        Server empty = StartEmpty(lost.Id, lost.Configured, lost.Options.Join, listens: lost.Configured is [_]);
        Run(3 * Second, eachTick);
        Unplug(empty);
        Remove(lost);
        Add(lost.Id);
    }

    /// <summary>A member is replaced by another server, and keeps running for a while.</summary>
    private void Retire()
    {
        Server retired = _random.Pick(_members);
        site.Reach("retirement");
        Add(DrawFreeId());
        Remove(retired);
        RunUnderFaults(2 * Second);
        Lose(retired);
    }

    /// <summary>A directory that was retired, replaced or left in an earlier history is started by mistake, in the
    /// place of any member with its ID.</summary>
    private void StartOldDisk()
    {
        if (_oldDisks.Count == 0)
        {
            return;
        }

        Server old = _random.Pick(_oldDisks);
        site.Reach("old disk");
        List<Server> displaced = _members.FindAll(member => member.Id == old.Id);
        displaced.ForEach(Unplug);
        site.Servers.Add(old);
        old.IsObsolete = true;
        old.Heal();
        RunUnderFaults(3 * Second);
        Lose(old);
        site.Servers.AddRange(displaced);
    }

    private void ReplaceAllServers()
    {
        site.Servers.ToList().ForEach(Lose);
        _writers.Monitor = _writers.Monitor.Next();
        uint[] ids = _random.Pick<uint[]>([[1], [1, 2, 3], [1, 2, 3], [2, 4, 5]]);
        _members.Clear();
        _members.AddRange(ids.Select(id => new Server(site, id, ids, joins: false)));
        site.Servers.AddRange(_members);
    }

    private uint DrawFreeId() => (uint)_random.Pick(
        [.. Enumerable.Range(1, Site.ServersMax).Except(site.Servers.Select(static server => (int)server.Id))]);

    private Server StartEmpty(uint id, uint[] configured, bool joins, bool listens = false)
    {
        var server = new Server(site, id, configured, joins);
        site.Servers.Add(server);
        server.Format();
        if (listens)
        {
            server.Listen();
        }

        server.Heal();
        return server;
    }

    private void Lose(Server server)
    {
        Unplug(server);
        _writers.Monitor.LoseDisk(server);

        // A sole member is a whole cluster, and nothing can tell it that its history has ended.
        if (server.Journal.Runtime.Configuration.Members.Length > 1)
        {
            _oldDisks.Add(server);
        }
    }

    private void Unplug(Server server)
    {
        server.Dispose();
        _ = site.Servers.Remove(server);
        _writers.Poll();
    }

    private void Add(uint id)
    {
        _members.Add(StartEmpty(id, [id, .. _members.Select(static member => member.Id)], joins: true));
        var learner = new Member
        {
            Replica = id,
            Kind = MemberKind.Learner,
            Incarnation = _members[^1].Identity.Incarnation,
            EndPoint = Server.AddressOf(id),
            IsPromoted = true,
        };
        Reconfigure(new() { Set = [learner] }, group => group.Runtime.Configuration.Find(id) is null);
    }

    private void Remove(Server server)
    {
        _ = _members.Remove(server);
        Reconfigure(new() { Remove = [server.Id] }, group => group.Runtime.Configuration.Find(server.Id) is not null);
    }

    /// <summary>Asks the leaders for a change until every member has committed it. The faults end if that takes long.
    /// </summary>
    private void Reconfigure(MembershipChange change, Func<Group, bool> isNeeded)
    {
        for (long start = site.Now; !_members.TrueForAll(HasAllMembers);)
        {
            RequireProgress(start, "progress: a change of members does not end");
            foreach (Server server in site.Servers.Where(static server => server.IsRunning))
            {
                foreach (Group group in GroupsOf(server).Where(it => it.Status.Leader == server.Id && isNeeded(it)))
                {
                    _ = group.ChangeMembersAsync(change with { ExpectedEpoch = group.Members.Epoch });
                    server.Wake();
                }
            }

            Run(Second / 4, site.Now < start + (3 * Second) ? () => DrawFault(null) : site.Heal);
        }
    }

    private bool HasAllMembers(Server server) => server.IsRunning && GroupsOf(server).All(group =>
        group.Runtime.Configuration is { IsJoint: false, Epoch: > 0 } now && group.Frontiers.Committed >= now.Epoch
        && now.Members.Length == _members.Count && _members.TrueForAll(it => now.Find(it.Id) is { IsVoter: true }));

    private void Audit()
    {
        Run(Second / 4, site.Heal);
        for (long start = site.Now; _members.Select(FindLack).FirstOrDefault(static it => it is not null) is { } lack;)
        {
            RequireProgress(start, lack);
            site.Heal();
            site.RunFor(Second / 4);
            _writers.Poll();
        }

        _writers.Monitor.MarkReplicated();
    }

    private string? FindLack(Server member) =>
        !_writers.IsIdle ? "progress: a call does not end"
        : !HasAllMembers(member) || _writers.ReadChanges(member) is not { } changes
            ? $"progress: replica {member.Id} does not serve"
        : _writers.Monitor.Audit(member, changes) is { } write ? $"lost write: replica {member.Id} lacks {write}"
        : null;

    private void RequireProgress(long start, string violation)
    {
        if (site.Now > start + (60 * Second))
        {
            throw new ScenarioException(violation);
        }
    }

    private void RunUnderFaults(long durationNs, Server? spared = null) => Run(durationNs, () => DrawFault(spared));

    private void DrawFault(Server? spared)
    {
        if (_random.Chance(1, 25))
        {
            site.InjectFault(spared);
        }
        else if (_random.Chance(1, 25))
        {
            site.Heal();
        }
    }

    private void Run(long durationNs, Action eachTick)
    {
        for (long end = site.Now + durationNs; site.Now < end;)
        {
            eachTick();
            foreach (Server server in site.Servers.Where(server => server.IsRunning && _random.Chance(1, 3)))
            {
                _writers.CallAt(server);
            }

            site.RunFor(_random.Between(1, 2 * TickNs));
            _writers.Poll();
        }
    }

    private sealed record SavedBackup(byte[] File, SurvivalMonitor History, Write[] Promised);
}
