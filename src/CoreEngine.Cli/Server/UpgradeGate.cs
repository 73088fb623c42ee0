using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Raft;
using CoreEngine.Shards;

namespace CoreEngine.Cli.Server;

/// <summary>Holds back the log entries that a 0.1.0 replica would apply differently, until no member is one.</summary>
/// <remarks>Every server that supports feature level 4 knows them, and the level keeps older builds out.</remarks>
internal sealed class UpgradeGate
{
    private const int GraceMs = 5000;
    private const int PollMs = 10;

    private readonly Group _group;
    private long _graceEndsMs;

    internal UpgradeGate(Engine engine, Group group)
    {
        _group = group;
        foreach (EngineShard shard in engine.Host.Shards)
        {
            shard.Loop.Post(() => RequestLevel(shard.Loop));
        }
    }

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

    private void RequestLevel(EngineLoop loop)
    {
        if (loop.Find(_group.Number) is { Fault: null, Driver: RaftDriver driver } runtime)
        {
            loop.Activate(runtime);
            driver.Core.RequestLevel(FeatureLevels.KeyExpiry);
        }
    }
}
