using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.KeyValue;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Raft;
using CoreEngine.Shards;

namespace CoreEngine.Cli.Server;

/// <summary>Holds back the log entries that an older release would apply differently, until no member runs it.
/// </summary>
/// <remarks>The feature level keeps older builds out. Level 4 excludes 0.1.0, and is requested at start. Level 5
/// excludes 0.2.0, and is requested only by a transaction, so that other clusters can still roll back.</remarks>
internal sealed class UpgradeGate
{
    private const int GraceMs = 3000;
    private const int TransactionGraceMs = 3000;
    private const int PollMs = 10;

    private readonly Engine _engine;
    private readonly Group _group;
    private readonly KeyValueMachine _machine;
    private long _graceEndsMs;

    internal UpgradeGate(Engine engine, Group group)
    {
        (_engine, _group, _machine) = (engine, group, (KeyValueMachine)group.Runtime.Machine);
        _machine.LevelRequested = () => RequestLevel(FeatureLevels.Releases);
        RequestLevel(FeatureLevels.KeyExpiry);
    }

    /// <summary>Asks every replica, and so the leader, for level 5. To the store of any release since 0.2.0 this is an
    /// EXPIRE with both NX and XX, which changes nothing and which no client can send.</summary>
    internal static ReadOnlySpan<byte> LevelRequest =>
    [
        (byte)KeyValueOperation.Expire, 0, Expiry.Bytes, (byte)(ExpiryOptions.IfAbsent | ExpiryOptions.IfPresent),
        0, 0, 0, 0, 0, 0, 0, 0,
    ];

    private bool AllowsTransactions => _group.FeatureLevel >= FeatureLevels.Releases;

    internal bool IsOpen => _group.FeatureLevel >= FeatureLevels.KeyExpiry;

    /// <summary>The first callers wait, because a new group raises its level just after its first election.</summary>
    /// <returns>The error reply, or null if the gate is open.</returns>
    internal async ValueTask<string?> WaitAsync()
    {
        Interlocked.CompareExchange(ref _graceEndsMs, Environment.TickCount64 + GraceMs, 0);
        while (!IsOpen && Environment.TickCount64 < Volatile.Read(ref _graceEndsMs))
        {
            await Task.Delay(PollMs);
        }

        return IsOpen ? null
            : _group.Status.Leader == 0 ? $"NOLEADER {new Refusal(RefusalCode.NoLeader).Statement}"
            : "UPGRADING this command is enabled once the leader has seen every member run 0.2.0 or later; "
                + "finish the upgrade, or remove the members that are down";
    }

    /// <returns>The error reply, or null if a transaction may be proposed.</returns>
    internal ValueTask<string?> EnableTransactionsAsync(ConnectionState connection) =>
        _machine.IsByzantine ? new("EXECABORT a HotStuff server has no transactions; send the commands without MULTI")
        : AllowsTransactions ? default
        : RequestTransactionsAsync(connection);

    private async ValueTask<string?> RequestTransactionsAsync(ConnectionState connection)
    {
        if (connection.Outage.IsActive)
        {
            return connection.Refuse(RefusalReply.TextOf(connection.Outage.Refusal));
        }

        if (await WaitAsync() is { } problem)
        {
            return problem;
        }

        long startMs = Environment.TickCount64;
        Receipt receipt = await _group.ProposeAsync(LevelRequest);
        if (receipt.Outcome != Outcome.Committed && !AllowsTransactions)
        {
            // Whatever becomes of the request, the transaction has had no effect.
            Refusal cause = Outage.CauseOf(receipt, startMs);
            connection.Outage.Record(cause, startMs);
            return connection.Refuse(RefusalReply.TextOf(cause));
        }

        long endMs = Environment.TickCount64 + TransactionGraceMs;
        while (!AllowsTransactions && Environment.TickCount64 < endMs)
        {
            await Task.Delay(PollMs);
        }

        return AllowsTransactions ? null
            : "UPGRADING transactions are enabled once the leader has seen every member run 0.3.0 or later; "
                + "finish the upgrade, or start or remove the members that are down";
    }

    private void RequestLevel(int level)
    {
        foreach (EngineShard shard in _engine.Host.Shards)
        {
            shard.Loop.Post(() => RequestLevel(shard.Loop, level));
        }
    }

    private void RequestLevel(EngineLoop loop, int level)
    {
        if (loop.Find(_group.Number) is { Fault: null, Driver: RaftDriver driver } runtime)
        {
            loop.Activate(runtime);
            driver.Core.RequestLevel(level);
        }
    }
}
