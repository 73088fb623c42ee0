using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Resp;
using CoreEngine.Nemesis.Cluster;

namespace CoreEngine.Nemesis.Upgrade;

/// <summary>Upgrades a loaded cluster from a release to this build: one replica at a time if this build supports it as
/// a peer, and else by a <see cref="FullStop"/>.</summary>
/// <remarks>After each rolling step every replica leads once and sends a snapshot, so that both builds act in every
/// role towards each other. One client session lasts through the whole run.</remarks>
internal sealed class UpgradeRun
{
    private const int AttemptsMax = 10;

    private static readonly Version FirstWithHotStuff = new(0, 2);
    private static readonly Version FirstThatFreesVolumes = new(0, 3);
    private static readonly Version FirstThatRolls = new(0, 6);

    private readonly Stage _stage;
    private readonly OverwriteLoad _overwrites;
    private long _session;
    private long _sequence = 1;

    private UpgradeRun(Stage stage)
    {
        _stage = stage;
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

        string hotStuff = await HotStuffUpgradeRun.RunAsync(releasedTool, release >= FirstThatRolls, say);
        return $"Raft: {raft}. HotStuff: {hotStuff}";
    }

    private static async Task<(string Verdict, Version Release)> RunRaftAsync(string releasedTool, Action<string> say)
    {
        using var stage = new Stage();
        await stage.StartAsync(ClusterShape.WithDefaultOptions() with { Tool = releasedTool }, pipeline: 1);
        say("three released replicas are serving");
        RespReply info = await stage.Cluster.CallAsync(stage.Cluster.Replica(1), ["INFO"]);
        string[] version = info.String!.Split("coreengine_version:")[1].Split('.');
        var release = Version.Parse($"{version[0]}.{version[1]}");
        var run = new UpgradeRun(stage);
        await run.OpenSessionAsync();
        await run._overwrites.DuringAsync(() => release >= FirstThatRolls
            ? run.RollAsync(say)
            : FullStop.RunAsync(stage, run._overwrites, say));
        await stage.Cluster.CallAsync(
            stage.Cluster.Replica(1),
            ["INFO"],
            static reply => reply.String!.Contains("feature_level:5", StringComparison.Ordinal));
        await run.CheckCommandsAsync();
        string verdict = await stage.JudgeAsync();
        await run._overwrites.VerifyAsync();
        await run.ContinueSessionAsync(stage.Cluster.Replica(1));
        return (verdict, release);
    }

    private async Task RollAsync(Action<string> say)
    {
        foreach (ServerProcess replica in Cluster.Replicas)
        {
            await replica.StopCleanlyAsync();
            replica.Tool = null;
            await replica.StartAsync();
            await Cluster.CaughtUpAsync(replica);
            say($"replica {replica.Replica} runs this build");
            foreach (ServerProcess leader in Cluster.Replicas)
            {
                ServerProcess follower = Cluster.Replicas[(int)leader.Replica % Cluster.Replicas.Count];
                await Cluster.CallAsync(await Cluster.FindLeaderAsync(), ["CE.ADMIN", "TRANSFER", $"{leader.Replica}"]);
                await Cluster.WaitAsync(
                    views => views[leader.Replica - 1] is { IsLeader: true },
                    $"replica {leader.Replica} does not lead");
                await SendSnapshotAsync(leader, follower);
                await ContinueSessionAsync(follower);
                await CheckCommandsAsync();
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

    /// <summary>Every replica serves an expiring key, a transaction, and reads among pipelined writes, for which this
    /// build logs markers.</summary>
    private async Task CheckCommandsAsync()
    {
        foreach (ServerProcess replica in Cluster.Replicas)
        {
            await ExpectAsync(replica, "SET p 1 EX 3600|GET p|INCRBY p 2|GET p|SET p 7|GET p", "OK 1 3 3 OK 7");
            await ExpectAsync(replica, "MULTI|SET t 4|INCR t|EXEC|GET t", "OK QUEUED QUEUED 2 OK 5 5");
        }
    }

    /// <summary>Sends a pipeline, and repeats it after an error, which a change of leader can cause.</summary>
    private async Task ExpectAsync(ServerProcess replica, string commands, string expected)
    {
        for (int attempt = 1; ; attempt++)
        {
            using RespConnection connection = await Cluster.ConnectAsync(replica);
            string[][] pipeline = [.. commands.Split('|').Select(static command => command.Split(' '))];
            foreach (string[] words in pipeline)
            {
                connection.Begin(words.Length);
                Array.ForEach(words, word => connection.Add(word));
            }

            await connection.FlushAsync();
            List<string?> replies = [];
            bool hasError = false;
            for (long left = pipeline.Length; left > 0; left--)
            {
                RespReply reply = await connection.ReadAsync();
                left += reply.Type == RespReplyType.Array ? reply.Integer : 0;
                hasError |= reply.Type == RespReplyType.Error;
                bool isNumber = reply.Type is RespReplyType.Integer or RespReplyType.Array;
                replies.Add(isNumber ? $"{reply.Integer}" : reply.String);
            }

            string actual = string.Join(' ', replies);
            if (actual == expected)
            {
                return;
            }

            if (!hasError || attempt == AttemptsMax)
            {
                throw new ClusterException($"replica {replica.Replica} answered {commands} with {actual}");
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
