using System;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Resp;
using CoreEngine.Nemesis.Cluster;

namespace CoreEngine.Nemesis.Upgrade;

/// <summary>Upgrades a running cluster from a release to this build, one replica at a time, under load.</summary>
/// <remarks>After each step every replica leads once and sends a snapshot, so that both builds act in every role
/// towards each other. One client session lasts through the whole run.</remarks>
internal sealed class UpgradeRun
{
    private const int TransactionAttemptsMax = 10;

    private static readonly Version FirstWithHotStuff = new(0, 2);
    private static readonly Version FirstWithDeadlines = new(0, 2);
    private static readonly Version FirstWithTransactions = new(0, 3);
    private static readonly Version FirstThatFreesVolumes = new(0, 3);

    private readonly Stage _stage;
    private readonly Version _release;
    private readonly OverwriteLoad _overwrites;
    private long _session;
    private long _sequence = 1;

    private UpgradeRun(Stage stage, Version release)
    {
        _stage = stage;
        _release = release;
        _overwrites = new OverwriteLoad(stage.Cluster);
    }

    private NemesisCluster Cluster => _stage.Cluster;

    /// <summary>Returns a summary, or throws <see cref="ClusterException"/>.</summary>
    internal static async Task<string> RunAsync(string releasedTool, Action<string> say)
    {
        (string raft, Version release) = await RunRaftAsync(releasedTool, say);
        if (release < FirstWithHotStuff)
        {
            return raft;
        }

        if (release < FirstThatFreesVolumes)
        {
            await HotStuffUpgradeRun.RecoverFullDisksAsync(releasedTool, say);
        }

        return $"Raft: {raft}. HotStuff: {await HotStuffUpgradeRun.RunAsync(releasedTool, say)}";
    }

    private static async Task<(string Verdict, Version Release)> RunRaftAsync(string releasedTool, Action<string> say)
    {
        using var stage = new Stage();
        await stage.StartAsync(ClusterShape.WithDefaultOptions() with { Tool = releasedTool }, pipeline: 1);
        say("three released replicas are serving");
        RespReply info = await stage.Cluster.CallAsync(stage.Cluster.Replica(1), ["INFO"]);
        string[] version = info.String!.Split("coreengine_version:")[1].Split('.');
        var run = new UpgradeRun(stage, Version.Parse($"{version[0]}.{version[1]}"));
        await run._overwrites.DuringAsync(() => run.UpgradeAsync(say));
        string verdict = await stage.JudgeAsync();
        await run._overwrites.VerifyAsync();
        await run.ContinueSessionAsync(stage.Cluster.Replica(1));
        return (verdict, run._release);
    }

    private async Task UpgradeAsync(Action<string> say)
    {
        await OpenSessionAsync();
        foreach (ServerProcess replica in Cluster.Replicas)
        {
            await replica.StopCleanlyAsync();
            replica.Tool = null;
            await replica.StartAsync();
            await Cluster.CaughtUpAsync(replica);
            say($"replica {replica.Replica} runs this build");
            await CheckTransactionAsync(replica);
            foreach (ServerProcess leader in Cluster.Replicas)
            {
                ServerProcess follower = Cluster.Replicas[(int)leader.Replica % Cluster.Replicas.Count];
                await Cluster.CallAsync(await Cluster.FindLeaderAsync(), ["CE.ADMIN", "TRANSFER", $"{leader.Replica}"]);
                await Cluster.WaitAsync(
                    views => views[leader.Replica - 1] is { IsLeader: true },
                    $"replica {leader.Replica} does not lead");
                await SendSnapshotAsync(leader, follower);
                await ContinueSessionAsync(follower);
                await CheckNewCommandsAsync(replica);
                await _stage.Load.GoesOnAsync();
                say($"  replica {leader.Replica} led, and replica {follower.Replica} caught up from its snapshot");
            }
        }
    }

    private async Task SendSnapshotAsync(ServerProcess leader, ServerProcess follower)
    {
        await follower.KillAsync();
        ulong followerEnd = (await Cluster.ViewAsync(leader)).Appended;
        await _overwrites.OutgrowKeptLogAsync();
        await Cluster.CallAsync(leader, ["CE.ADMIN", "SNAPSHOT"]);
        await Cluster.CallAsync(leader, ["CE.ADMIN", "STATUS"], reply => Trimmed(reply) > followerEnd);
        await follower.StartAsync();
        await Cluster.CaughtUpAsync(follower);
    }

    /// <summary>A replica of 0.1.0 would skip these entries, so they must be refused until none is left. With a later
    /// release they must work throughout.</summary>
    private async Task CheckNewCommandsAsync(ServerProcess upgraded)
    {
        string[] command = ["SET", "expiring", "1", "EX", "3600"];
        if (_release >= FirstWithDeadlines || upgraded == Cluster.Replicas[^1])
        {
            await Cluster.CallAsync(upgraded, command);
            return;
        }

        using RespConnection connection = await Cluster.ConnectAsync(upgraded);
        RespReply reply = await connection.CallAsync(command);
        if (!reply.IsError("UPGRADING"u8) && !reply.IsError("NOLEADER"u8))
        {
            throw new ClusterException($"a mixed cluster answered SET with EX: {reply.String}");
        }
    }

    /// <summary>Beside a release without transactions, they must be refused until the last replica is upgraded.
    /// </summary>
    private async Task CheckTransactionAsync(ServerProcess upgraded)
    {
        bool mustApply = _release >= FirstWithTransactions || upgraded == Cluster.Replicas[^1];
        for (int attempt = 1; ; attempt++)
        {
            using RespConnection connection = await Cluster.ConnectAsync(upgraded);
            await connection.CallAsync("MULTI");
            await connection.CallAsync("SET", "in-transaction", "1");
            RespReply reply = await connection.CallAsync("EXEC");
            bool isApplied = reply.Type == RespReplyType.Array;
            if (mustApply ? isApplied : reply.IsError("UPGRADING"u8))
            {
                return;
            }

            if (isApplied || attempt == TransactionAttemptsMax)
            {
                throw new ClusterException($"replica {upgraded.Replica} answered EXEC: {reply.Type} {reply.String}");
            }
        }
    }

    internal static ulong Trimmed(RespReply status) => (ulong)JsonNode.Parse(status.Text.Span)!["trimmed"]!;

    private async Task OpenSessionAsync()
    {
        using RespConnection connection = await Cluster.ConnectAsync(Cluster.Replica(1));
        await connection.CallAsync("SESSION", "OPEN", "3600000");
        _session = (await connection.ReadAsync()).Integer;
        await connection.ReadAsync();
        await IncrementAsync(connection, _sequence++);
    }

    /// <summary>Repeats the session's last increment, which must have no effect, and makes the next one.</summary>
    private async Task ContinueSessionAsync(ServerProcess replica)
    {
        using RespConnection connection = await Cluster.ConnectAsync(replica);
        RespReply resumed = await connection.CallAsync("SESSION", "RESUME", $"{_session}", $"{_sequence}");
        for (int i = 0; resumed.Type == RespReplyType.Array && i < resumed.Integer; i++)
        {
            await connection.ReadAsync();
        }

        await connection.CallAsync("SESSION", "REPEAT", $"{_sequence - 1}");
        await IncrementAsync(connection, _sequence - 1);
        await IncrementAsync(connection, _sequence++);
    }

    private static async Task IncrementAsync(RespConnection connection, long expected)
    {
        RespReply reply = await connection.CallAsync("INCR", "in-session");
        if (reply.Integer != expected)
        {
            throw new ClusterException($"increment {expected} of the session returned {reply.Integer} {reply.String}");
        }
    }
}
