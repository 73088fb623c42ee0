using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using Xunit;

namespace CoreEngine.Tests.Persistence;

/// <summary>Real engines with one SQLite file each. Four replicas use HotStuff, fewer use Raft.</summary>
internal sealed class SqliteCluster(int size) : DiskCluster(size)
{
    private readonly GroupKeys[]? _keys = size == 4 ? [.. Ed25519Keys.Generate(1, 2, 3, 4)] : null;
    private readonly Dictionary<uint, SqliteAccount> _machines = [];

    internal string Name { get; set; } = "account";

    internal int DigestEvery { get; init; } = 4;

    internal Group this[uint replica] => Group(replica);

    internal static IdempotencyKey Key(long amount) => new(1, (ulong)amount, TimeSpan.FromHours(1));

    /// <summary>Every fifth command is large enough to be compressed.</summary>
    internal static byte[] Command(long amount) =>
        [.. BitConverter.GetBytes(amount), .. new byte[amount % 5 == 0 ? 5000 : 0]];

    internal string Database(uint replica = 1) => Root.Sub($"r{replica}.db");

    internal SqliteAccount Machine(uint replica = 1) => _machines[replica];

    internal async Task StartAsync(uint replica = 1, Func<string, SqliteAccount>? create = null)
    {
        GroupOptions group = _keys is null
            ? GroupOptions.Raft()
            : GroupOptions.HotStuff(_keys[replica - 1], new() { AllowUnauthenticatedPeers = true });
        group = group with { DigestEvery = DigestEvery, Snapshots = new() { KeptLogBytes = 0 } };
        _machines[replica] = create?.Invoke(Database(replica)) ?? new SqliteAccount(Database(replica));
        _ = await StartEngineAsync(replica);
        _ = await StartGroupAsync(replica, Machine(replica), group, Name);
    }

    internal async Task StartAllAsync()
    {
        foreach (uint replica in Replicas)
        {
            await StartAsync(replica);
        }
    }

    public override async Task StopAsync(params uint[] stopping)
    {
        await base.StopAsync(stopping);
        Array.ForEach(stopping, replica => Machine(replica).Dispose());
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
        foreach (uint replica in Running)
        {
            QueryResult<List<long>> rows = await RetryAsync(
                () => this[replica].QueryAsync(static (SqliteAccount account, int _) => account.Rows, 0),
                static read => read.Point.IsGranted);
            Assert.Equal(Enumerable.Range(1, count).Select(static amount => (long)amount), rows.Value);
        }
    }

    internal async Task AssertFaultAsync(string expected)
    {
        await UntilAsync(() => this[1].Fault is not null);
        Assert.Contains(expected, this[1].Fault!.Reason, StringComparison.Ordinal);
    }

    protected override EngineOptions Configure(EngineOptions options) => options with
    {
        Heartbeat = TimeSpan.FromMilliseconds(20),
        ElectionMin = TimeSpan.FromMilliseconds(60),
        ElectionMax = TimeSpan.FromMilliseconds(Replicas.Count == 1 ? 90 : 400),
        CloseTimeout = TimeSpan.FromMilliseconds(200),
    };

    protected override void BeforeRetry() => Assert.All(Running, replica => Assert.Null(this[replica].Fault));
}
