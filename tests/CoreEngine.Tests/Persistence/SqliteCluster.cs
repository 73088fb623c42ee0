using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Crypto;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Persistence;

/// <summary>Real engines with one SQLite file each. Four replicas use HotStuff, fewer use Raft.</summary>
internal sealed class SqliteCluster(int size) : IAsyncDisposable
{
    private readonly ScratchDirectory _scratch = new();
    private readonly CancellationTokenSource _timeout = new(3 * Cluster.Patience);
    private readonly int[] _ports = [.. FreePorts.Find(size)];
    private readonly GroupKeys[]? _keys = size == 4 ? [.. Ed25519Keys.Generate(1, 2, 3, 4)] : null;
    private readonly Dictionary<uint, (Engine Engine, Group Group, SqliteAccount Machine)> _running = [];

    internal ClusterId Id { get; set; } = Cluster.Id;

    internal string Name { get; set; } = "account";

    internal uint[] All { get; } = [.. Enumerable.Range(1, size).Select(static id => (uint)id)];

    internal Group this[uint replica] => _running[replica].Group;

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_running.Values.Select(static running => running.Engine.DisposeAsync().AsTask()));
        _running.Values.ToList().ForEach(static running => running.Machine.Dispose());
        _timeout.Dispose();
        _scratch.Dispose();
    }

    internal static IdempotencyKey Key(long amount) => new(1, (ulong)amount, TimeSpan.FromHours(1));

    /// <summary>Every fifth command is large enough to be compressed.</summary>
    internal static byte[] Command(long amount) =>
        [.. BitConverter.GetBytes(amount), .. new byte[amount % 5 == 0 ? 5000 : 0]];

    internal string Data(uint replica = 1) => _scratch.Sub($"r{replica}");

    internal string Database(uint replica = 1) => _scratch.Sub($"r{replica}.db");

    internal Engine EngineOf(uint replica = 1) => _running[replica].Engine;

    internal SqliteAccount Machine(uint replica = 1) => _running[replica].Machine;

    [SuppressMessage("Reliability", "CA2000", Justification = "the cluster owns the engine and the database")]
    internal async Task StartAsync(uint replica = 1, Func<string, SqliteAccount>? create = null)
    {
        EngineOptions options = HostProcess.Options(Data(replica)) with
        {
            Replica = replica,
            Listen = Address(replica),
            Peers = [.. All.Where(id => id != replica).Select(id => new Peer(id, Address(id)))],
            ElectionMax = TimeSpan.FromMilliseconds(size == 1 ? 90 : 400),
            CloseTimeout = TimeSpan.FromMilliseconds(200),
        };
        if (!Directory.Exists(options.Directory))
        {
            Engine.Format(options.Directory, Id, replica, options.SegmentBytes);
        }

        GroupOptions group = _keys is null
            ? GroupOptions.Raft()
            : GroupOptions.HotStuff(_keys[replica - 1], new() { AllowUnauthenticatedPeers = true });
        group = group with { DigestEvery = 4, Snapshots = new() { KeptLogBytes = 0 } };
        SqliteAccount machine = create?.Invoke(Database(replica)) ?? new SqliteAccount(Database(replica));
        Engine engine = await Engine.OpenAsync(options);
        _running[replica] = (engine, await engine.OpenGroupAsync(Name, machine, group), machine);
    }

    internal async Task StartAllAsync()
    {
        foreach (uint replica in All)
        {
            await StartAsync(replica);
        }
    }

    internal async Task StopAsync(uint replica = 1)
    {
        await _running[replica].Engine.DisposeAsync();
        Machine(replica).Dispose();
        _ = _running.Remove(replica);
    }

    internal async Task<T> RetryAsync<T>(Func<ValueTask<T>> call, Func<T, bool> isDone)
    {
        T result;
        while (!isDone(result = await call()))
        {
            Assert.All(_running.Values, static running => Assert.Null(running.Group.Fault));
            Assert.False(_timeout.IsCancellationRequested, $"{result}");
            await Task.Delay(5);
        }

        return result;
    }

    /// <summary>Commits or repeats the payments in a range, and expects each reply to be its row number.</summary>
    internal async Task PayAsync(long first, long last, uint replica = 1)
    {
        for (long amount = first; amount <= last; amount++)
        {
            byte[] reply = new byte[8];
            _ = await RetryAsync(
                () => this[replica].ProposeAsync(Command(amount), Key(amount), reply),
                static receipt => receipt.Outcome == Outcome.Committed);
            Assert.Equal(amount, BitConverter.ToInt64(reply));
        }
    }

    internal Task<SnapshotResult> SnapshotAsync(uint replica = 1) =>
        RetryAsync(() => this[replica].SnapshotAsync(), static result => result.IsTaken);

    /// <summary>Takes a snapshot, and waits until the log is trimmed through what was applied before.</summary>
    internal async Task TrimAsync(uint replica)
    {
        ulong applied = this[replica].Frontiers.Applied;
        _ = await SnapshotAsync(replica);
        _ = await RetryAsync(() => new ValueTask<ulong>(this[replica].Frontiers.Trimmed), index => index >= applied);
    }

    internal async Task AssertRowsAsync(int count)
    {
        foreach (uint replica in _running.Keys)
        {
            QueryResult<List<long>> rows = await RetryAsync(
                () => this[replica].QueryAsync(static (SqliteAccount account, int _) => account.Rows, 0),
                static read => read.Point.IsGranted);
            Assert.Equal(Enumerable.Range(1, count).Select(static amount => (long)amount), rows.Value);
        }
    }

    internal async Task AssertFaultAsync(string expected)
    {
        while (this[1].Fault is null)
        {
            await Task.Delay(5, _timeout.Token);
        }

        Assert.Contains(expected, this[1].Fault!.Reason, StringComparison.Ordinal);
    }

    private IPEndPoint Address(uint replica) => new(IPAddress.Loopback, _ports[replica - 1]);
}
