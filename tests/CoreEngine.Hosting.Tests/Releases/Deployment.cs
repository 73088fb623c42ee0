using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Hosting.Admin;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using Microsoft.Data.Sqlite;
using Xunit;

namespace CoreEngine.Hosting.Tests.Releases;

/// <summary>An account in an in-memory cluster, whose replicas can be restarted with another release.</summary>
internal sealed class Deployment(StateKind kind, IReadOnlyList<GroupKeys>? keys, bool isSole = false) : IAsyncDisposable
{
    private readonly Dictionary<uint, (Group Group, IAccount Machine)> _running = [];
    private readonly string _root = Directory.CreateTempSubdirectory("coreengine-deployment-").FullName;
    private readonly ConcurrentQueue<string> _log = new();
    private InMemoryCluster _cluster = null!;

    internal uint[] Replicas { get; } = isSole ? [1] : keys is null ? [1, 2, 3] : [1, 2, 3, 4];

    internal Group this[uint replica] => _running[replica].Group;

    internal static async Task<Deployment> StartAsync<TCommand>(
        StateKind kind, bool isByzantine, Release release, bool isSole = false)
        where TCommand : IChange
    {
        var deployment = new Deployment(kind, isByzantine ? Ed25519Keys.Generate(1, 2, 3, 4) : null, isSole);
        deployment._cluster = await InMemoryCluster.StartAsync(deployment.Replicas.Length, options => options with
        {
            Log = line => deployment._log.Enqueue($"{options.Replica}: {line}"),
            ProposalTimeout = TimeSpan.FromSeconds(10),
        });
        foreach (uint replica in deployment.Replicas)
        {
            await deployment.OpenAsync<TCommand>(replica, release);
        }

        return deployment;
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(Replicas.Select(StopAsync));
        await _cluster.DisposeAsync();
        Directory.Delete(_root, recursive: true);
    }

    /// <summary>Rebuilds a replica's state without restarting its engine.</summary>
    internal async Task RebuildAsync(uint replica)
    {
        Assert.Null(await GroupRebuild.CheckAsync(_cluster[replica], this[replica], default));
        ulong index = await GroupRebuild.StartAsync(_cluster[replica], this[replica]);
        await this[replica].WaitAsync(Frontier.Applied, index).Within(TimeSpan.FromMinutes(1));
        Assert.Same(this[replica], Assert.Single(_cluster[replica].Groups));
    }

    internal void Partition(uint replica) => _cluster.Partition(replica);

    internal void Heal() => _cluster.Heal();

    internal Engine EngineOf(uint replica) => _cluster[replica];

    internal IAccount MachineOf(uint replica) => _running[replica].Machine;

    internal string DatabaseOf(uint replica) => Path.Combine(_root, $"{replica}.db");

    /// <summary>Changes a replica's database behind the engine's back.</summary>
    internal async Task EditAsync(uint replica, long balance)
    {
        await using var connection = new SqliteConnection($"Data Source={DatabaseOf(replica)};Pooling=False");
        await connection.OpenAsync();
        await using var edit = new SqliteCommand("UPDATE account SET balance = $balance", connection);
        _ = edit.Parameters.AddWithValue("$balance", balance);
        Assert.Equal(1, await edit.ExecuteNonQueryAsync());
    }

    internal async Task StopAsync(uint replica)
    {
        await _cluster[replica].DisposeAsync();
        (MachineOf(replica) as IDisposable)?.Dispose();
    }

    internal async Task DeployAsync<TCommand>(Release release, params uint[] replicas)
        where TCommand : IChange
    {
        foreach (uint replica in replicas)
        {
            await StopAsync(replica);
            _ = await _cluster.RestartAsync(replica);
            await OpenAsync<TCommand>(replica, release);
        }
    }

    /// <summary>Retries with one key until the result no longer depends on elections.</summary>
    internal async Task<CommandResult<string>> SendAsync(uint replica, IChange command, Guid? request = null)
    {
        var key = IdempotencyKey.Of(request ?? Guid.NewGuid(), TimeSpan.FromHours(1));
        CommandResult<string> result = default;
        IAccount machine = MachineOf(replica);
        await UntilAsync(async () => (result = await machine.ProposeAsync(this[replica], command, key)) switch
        {
            { Status: CommandStatus.Unknown } => this[replica].Fault is not null,
            { Receipt.Refusal.Code: RefusalCode.NotDeployed or RefusalCode.ReplicaPaused } => true,
            _ => !result.Receipt.Refusal.IsTransient,
        });
        return result;
    }

    /// <summary>Waits until these replicas, or all, grant a linearizable read, and checks what each of them reads.
    /// </summary>
    internal async Task ExpectAsync(long balance, params uint[] replicas)
    {
        foreach (uint replica in replicas.Length == 0 ? Replicas : replicas)
        {
            QueryResult<long> result = default;
            await UntilAsync(async () => (result = await ReadAsync(replica)).Point.IsGranted
                || this[replica].Fault is not null);
            Assert.Null(this[replica].Fault?.Reason);
            Assert.Equal((replica, balance), (replica, result.Value));
        }
    }

    internal ValueTask<QueryResult<long>> ReadAsync(uint replica) =>
        this[replica].QueryAsync(static (IAccount account, int _) => account.Balance, 0);

    internal Task UntilPausedAsync(uint replica) =>
        UntilAsync(async () => (await ReadAsync(replica)).Point.Refusal.Code == RefusalCode.ReplicaPaused);

    /// <summary>Waits until one of the replicas has stopped, and returns why.</summary>
    internal async Task<string> FaultAsync(params uint[] replicas)
    {
        await UntilAsync(() => replicas.Any(replica => this[replica].Fault is not null));
        return replicas.Select(replica => this[replica].Fault?.Reason).OfType<string>().First();
    }

    internal bool HasLogged(uint replica, string text) => _log.Any(line =>
        line.StartsWith($"{replica}: ", StringComparison.Ordinal) && line.Contains(text, StringComparison.Ordinal));

    /// <summary>Sends commands without effect until a condition holds, so that comparisons become due.</summary>
    internal Task KeepBusyAsync(uint replica, IChange nothing, Func<bool> until) =>
        UntilAsync(async () => until() || (await SendAsync(replica, nothing)).Status == CommandStatus.Unknown);

    private async Task OpenAsync<TCommand>(uint replica, Release release)
        where TCommand : IChange
    {
        GroupOptions options = keys is null
            ? GroupOptions.Raft()
            : GroupOptions.HotStuff(keys[(int)replica - 1], new() { AllowUnauthenticatedPeers = true });
        IAccount machine = (kind, IsOld: typeof(TCommand) == typeof(OldChange)) switch
        {
            (StateKind.Memory, true) => new OldMemoryAccount(release),
            (StateKind.Memory, false) => new MemoryAccount(release),
            (StateKind.Outbox, true) => new OldOutboxAccount(release),
            (StateKind.Outbox, false) => new OutboxAccount(release),
            (_, true) => new OldSqlAccount(release, DatabaseOf(replica)),
            (_, false) => new SqlAccount(release, DatabaseOf(replica)),
        };
        release.Volume?.Attach((SqlBalance)machine);
        options = options with
        {
            DigestEvery = release.SkipsChecks ? 0 : 4,
            MaxApplicationVersion = release.HeldAt,
            Snapshots = release.Snapshots,
            Rebuild = release.Rebuilds,
            SkipCommands = release.Skips is null ? [] : [release.Skips],
        };
        _running[replica] = (await _cluster[replica].OpenGroupAsync("account", machine, options), machine);
    }
}
