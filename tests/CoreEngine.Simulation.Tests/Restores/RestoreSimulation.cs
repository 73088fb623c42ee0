using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Simulation.Byzantine;

namespace CoreEngine.Simulation.Tests.Restores;

/// <summary>An operator backs up, restores, formats, wipes and retires servers under load and faults. After each step
/// the site heals, and every member must have what <see cref="SurvivalMonitor"/> says is owed.</summary>
internal sealed class RestoreSimulation(Site site)
{
    private const long Second = Site.Second;
    private const int Steps = 8;

    private readonly Prng _random = site.Random;
    private readonly Writers _writers = new(site);
    private readonly List<EngineServer> _members = [];
    private readonly List<SavedBackup> _backups = [];
    private readonly List<EngineServer> _oldDisks = [];

    internal static Task<SiteResult> RunAsync(ulong seed) =>
        Site.RunAsync(seed, static site => new RestoreSimulation(site).RunAsync());

    private async Task RunAsync()
    {
        await FormatAsync();
        await AuditAsync();
        for (int step = 0; step < Steps; step++)
        {
            await RunAsync(_random.Between(0, 2 * Second), DrawFault);
            await _random.Pick<Func<Task>>(_members.Count < 3
                ? [BackUpAsync, RestoreAsync, GrowAsync, GrowAsync, GrowAsync]
                :
                [
                    BackUpAsync, RestoreAsync, RestoreAsync, FormatAsync, WipeAsync, WipeAsync, RetireAsync,
                    RetireAsync, StartOldDiskAsync, StartOldDiskAsync,
                ])();
            await RunAsync(_random.Between(0, 2 * Second), DrawFault);
            await AuditAsync();
        }
    }

    private async Task FormatAsync()
    {
        site.Reach(_members.Count == 0 ? "first format" : "new format");
        await ReplaceAllServersAsync();
        _members.ForEach(static server => server.Format());
        site.Heal();
    }

    private async Task BackUpAsync()
    {
        EngineServer server = _random.Pick(_members);
        bool allowStale = _random.Chance(1, 3);
        await RunAsync(Second / 4, server.Heal);
        if (await Writers.ReadChangesAsync(server) is not { } changes)
        {
            return;
        }

        Write[] promised = _writers.Monitor.PromiseOfBackup(server, allowStale, changes);
        Task<byte[]?> backup = TakeBackupAsync(server, allowStale);
        await RunUntilAsync(() => backup.IsCompleted, $"the backup of replica {server.Id} neither ends nor is refused");
        byte[]? file = await backup;
        site.Reach(file is null ? "refused backup" : allowStale ? "stale backup" : "backup");
        if (file is not null)
        {
            _backups.Add(new SavedBackup(file, _writers.Monitor, promised));
        }
    }

    /// <returns>Null if the backup was refused, or its process has ended.</returns>
    private static async Task<byte[]?> TakeBackupAsync(EngineServer server, bool allowStale)
    {
        Engine engine = server.Engine!;
        using var file = new MemoryStream();
        try
        {
            _ = await engine.BackupAsync(file, allowStale: allowStale);
            return server.Engine == engine ? file.ToArray() : null;
        }
        catch (Exception error) when (error is BackupException || server.Engine != engine)
        {
            // A killed process has no disk to read, so its backup may fail in any way.
            return null;
        }
    }

    private async Task RestoreAsync()
    {
        await BackUpAsync();
        if (_backups.Count == 0)
        {
            return;
        }

        // Writes that the backup lacks.
        await RunAsync(_random.Between(0, 2 * Second), DrawFault);
        SavedBackup backup = _random.Chance(1, 3) ? _backups[^1] : _random.Pick(_backups);
        site.Reach(backup.History == _writers.Monitor ? "restore" : "restore of an earlier history");
        await ReplaceAllServersAsync();
        BackupSummary[] reports = await Task.WhenAll(_members.Select(async server =>
        {
            using var source = new MemoryStream(backup.File);
            return await Engine.RestoreAsync(source, server.Options);
        }));
        _writers.Monitor.Restore(backup.History, backup.Promised, reports[0]);
        site.Heal();
    }

    private async Task GrowAsync()
    {
        site.Reach("growth");
        while (_members.Count < 3)
        {
            await AddAsync(DrawFreeId());
        }
    }

    /// <summary>A member returns on an empty disk with its old settings. Later the operator replaces it.</summary>
    private async Task WipeAsync()
    {
        EngineServer lost = _random.Pick(_members);
        site.Reach("wipe");
        await LoseAsync(lost);

        // A founder without peers can learn of its cluster only if that reaches it.
        Action eachTick = lost.Configured is [_] ? site.Heal : DrawFault;
        await RunAsync(_random.Between(1, 2 * Second), eachTick);
        EngineServer empty = StartEmpty(lost.Id, lost.Configured, lost.Joins);
        await RunAsync((lost.Configured is [_] ? 6 : 3) * Second, eachTick);
        await site.UnplugAsync(empty);
        await RemoveAsync(lost);
        await AddAsync(lost.Id);
    }

    /// <summary>A member is replaced by another server, and keeps running for a while.</summary>
    private async Task RetireAsync()
    {
        EngineServer retired = _random.Pick(_members);
        site.Reach("retirement");
        await AddAsync(DrawFreeId());
        await RemoveAsync(retired);
        await RunAsync(2 * Second, DrawFault);
        await LoseAsync(retired);
    }

    /// <summary>A directory that was retired, replaced or left in an earlier history is started by mistake, in the
    /// place of any member with its ID.</summary>
    private async Task StartOldDiskAsync()
    {
        if (_oldDisks.Count == 0)
        {
            return;
        }

        EngineServer old = _random.Pick(_oldDisks);
        site.Reach("old disk");
        List<EngineServer> displaced = _members.FindAll(member => member.Id == old.Id);
        await Task.WhenAll(displaced.Select(site.UnplugAsync));
        site.Servers.Add(old);
        old.IsObsolete = true;
        old.Heal();
        await RunAsync(3 * Second, DrawFault);
        await LoseAsync(old);
        site.Servers.AddRange(displaced);
    }

    private async Task ReplaceAllServersAsync()
    {
        await Task.WhenAll(site.Servers.ToList().Select(LoseAsync));
        _writers.Monitor = _writers.Monitor.Next();
        uint[] ids = _random.Pick<uint[]>([[1], [1, 2, 3], [1, 2, 3], [2, 4, 5]]);
        _members.Clear();
        _members.AddRange(ids.Select(id => new EngineServer(site, id) { Configured = ids }));
        site.Servers.AddRange(_members);
    }

    private uint DrawFreeId() => (uint)_random.Pick(
        [.. Enumerable.Range(1, Site.ServersMax).Except(site.Servers.Select(static server => (int)server.Id))]);

    private EngineServer StartEmpty(uint id, uint[] configured, bool joins)
    {
        var server = new EngineServer(site, id) { Configured = configured, Joins = joins };
        site.Servers.Add(server);
        server.Format();
        server.Heal();
        return server;
    }

    private async Task LoseAsync(EngineServer server)
    {
        await site.UnplugAsync(server);
        _writers.Monitor.LoseDisk(server);

        // A sole member is a whole cluster, and nothing can tell it that its history has ended.
        if (server.LastMemberCount > 1)
        {
            _oldDisks.Add(server);
        }
    }

    private Task AddAsync(uint id)
    {
        EngineServer coordinator = _random.Pick(_members);
        _members.Add(StartEmpty(id, [id, .. _members.Select(static member => member.Id)], joins: true));
        return ChangeAsync(coordinator, [EngineServer.PeerOf(id)], []);
    }

    private Task RemoveAsync(EngineServer server)
    {
        _ = _members.Remove(server);
        return ChangeAsync(_random.Pick(_members), [], [server.Id]);
    }

    /// <summary>Repeats a command until it is done, and every member has committed the change.</summary>
    private async Task ChangeAsync(EngineServer coordinator, Peer[] add, uint[] remove)
    {
        Task<bool> command = Task.FromResult(false);
        await RunUntilAsync(IsDone, "a change of members does not end");

        bool IsDone()
        {
            if (command is { IsCompleted: true, Result: false })
            {
                command = coordinator.TryChangeAsync(add, remove);
            }

            return command is { IsCompleted: true, Result: true } && _members.TrueForAll(it => it.HasMembers(_members));
        }
    }

    private async Task AuditAsync()
    {
        await RunAsync(Second / 4, site.Heal);
        for (long start = site.Now; await FindLackAsync() is { } lack; await site.RunForAsync(Second / 4))
        {
            Site.Require(site.Now < start + (60 * Second), lack);
            site.Heal();
        }

        _writers.Monitor.MarkReplicated();
    }

    private async Task<string?> FindLackAsync() => _members.Find(it => !it.HasMembers(_members)) is { } member
        ? $"progress: replica {member.Id} lacks members"
        : await _writers.FindLackAsync(_members);

    /// <summary>The faults end if it takes long.</summary>
    private async Task RunUntilAsync(Func<bool> isDone, string violation)
    {
        for (long start = site.Now; !isDone();)
        {
            Site.Require(site.Now < start + (60 * Second), $"progress: {violation}");
            await RunAsync(Second / 4, site.Now < start + (3 * Second) ? DrawFault : site.Heal);
        }
    }

    private void DrawFault() => site.DrawFault(ticks: 25);

    private async Task RunAsync(long duration, Action eachTick)
    {
        for (long end = site.Now + duration; site.Now < end; await site.TickAsync())
        {
            eachTick();
            _writers.DrawCalls(ticks: 3);
        }
    }

    private sealed record SavedBackup(byte[] File, SurvivalMonitor History, Write[] Promised);
}
