using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Resp;
using CoreEngine.Nemesis.Cluster;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Upgrade;

/// <summary>Upgrades four running HotStuff replicas from a release to this build, under load.</summary>
/// <remarks>After each rolling step every replica proves a write, and both builds must sign the same snapshot. Each
/// build also downloads a snapshot from the other.</remarks>
internal sealed class HotStuffUpgradeRun
{
    private readonly Stage _stage;
    private readonly OverwriteLoad _overwrites;

    private HotStuffUpgradeRun(Stage stage)
    {
        _stage = stage;
        _overwrites = new OverwriteLoad(stage.Cluster);
    }

    private NemesisCluster Cluster => _stage.Cluster;

    /// <summary>Returns a summary, or throws <see cref="ClusterException"/>.</summary>
    internal static async Task<string> RunAsync(string releasedTool, bool rolls, Action<string> say)
    {
        using var stage = new Stage();
        ClusterShape shape = ClusterShape.WithDefaultOptions();
        await stage.StartAsync(shape with { Tool = releasedTool, Replicas = 4, IsHotStuff = true }, pipeline: 1);
        say("four released HotStuff replicas are serving");
        var run = new HotStuffUpgradeRun(stage);
        await run._overwrites.DuringAsync(() => rolls ? run.RollAsync(say) : run.StopAllAsync(say));
        string verdict = await stage.JudgeAsync();
        await run._overwrites.VerifyAsync();
        return $"{verdict}; {await SignatureAudit.RunAsync(stage.Cluster, stage.Scratch)}";
    }

    /// <summary>Lets the release fill the volumes with log, and requires this build to free them.</summary>
    internal static async Task RecoverFullDisksAsync(string releasedTool, Action<string> say)
    {
        if (Needs.Missing(Need.MemoryDisk) is { } reason)
        {
            say($"skipped full disks: {reason}");
            return;
        }

        using var stage = new Stage();
        NemesisCluster cluster = await stage.StartReplicasAsync(ClusterShape.WithDefaultOptions() with
        {
            Tool = releasedTool,
            Replicas = 4,
            IsHotStuff = true,
            SegmentBytes = 2 << 20,
            DataPlace = id => stage.Make(() => new MemoryDisk(stage.Scratch, $"disk-{id}", 12)).Path,
        });
        string[] write = ["SET", "large", new string('x', 100_000)];
        await FillAsync(cluster, write);
        await cluster.KillAllAsync();
        foreach (ServerProcess replica in cluster.Replicas)
        {
            replica.Tool = null;
        }

        await cluster.StartAllAsync();
        for (int i = 0; i < 80; i++)
        {
            await cluster.CallAsync(cluster.Replicas[i % cluster.Replicas.Count], write);
        }

        say("this build freed the volumes that the release had filled");
    }

    /// <summary>Writes at each replica in turn: once two volumes are full, the others may never fill.</summary>
    private static async Task FillAsync(NemesisCluster cluster, string[] write)
    {
        var watch = Stopwatch.StartNew();
        var full = new HashSet<int>();
        for (int i = 0; full.Count < 2; i = (i + 1) % cluster.Replicas.Count)
        {
            using RespConnection connection = await cluster.ConnectAsync(cluster.Replicas[i]);
            RespReply reply = await connection.CallAsync(write);
            if (reply.String?.Contains("free space", StringComparison.Ordinal) == true)
            {
                full.Add(i);
            }

            if (watch.Elapsed > TimeSpan.FromMinutes(5))
            {
                throw new ClusterException($"the release did not fill two volumes; its last reply: {reply.String}");
            }
        }
    }

    private async Task StopAllAsync(Action<string> say)
    {
        await FullStop.RunAsync(_stage, _overwrites, say);
        await KeyRotation.RunAsync(_stage, Cluster.Replica(1));
        await _stage.Load.GoesOnAsync();
    }

    private async Task RollAsync(Action<string> say)
    {
        foreach (ServerProcess replica in Cluster.Replicas)
        {
            await replica.StopCleanlyAsync();
            await _stage.Load.GoesOnAsync();
            replica.Tool = null;
            await replica.StartAsync();
            await Cluster.CaughtUpAsync(replica);
            say($"replica {replica.Replica} runs this build");

            // A replica asks its peer with the lowest ID first.
            foreach (uint follower in replica.Replica switch { 1 => [1, 4], 4 => [2], _ => (uint[])[] })
            {
                await DownloadSnapshotAsync(Cluster.Replica(follower));
                say($"  replica {follower} caught up from a snapshot");
            }

            foreach (ServerProcess each in Cluster.Replicas)
            {
                await Cluster.CallAsync(each, ["CE.ADMIN", "SNAPSHOT"]);
            }

            say($"  all stored a snapshot; {await SignatureAudit.RunAsync(Cluster, _stage.Scratch)}");
        }

        await KeyRotation.RunAsync(_stage, Cluster.Replica(1));
        await _stage.Load.GoesOnAsync();
    }

    private async Task DownloadSnapshotAsync(ServerProcess follower)
    {
        await follower.KillAsync();
        ServerProcess[] others = Cluster.Others(follower);
        ulong followerEnd = (await Task.WhenAll(others.Select(Cluster.ViewAsync))).Max(static view => view.Appended);
        await _overwrites.OutgrowKeptLogAsync();
        await Cluster.CallAsync(others[0], ["CE.ADMIN", "SNAPSHOT"]);
        foreach (ServerProcess other in others)
        {
            await Cluster.CallAsync(other, ["CE.ADMIN", "STATUS"], reply => UpgradeRun.Trimmed(reply) > followerEnd);
        }

        await follower.StartAsync();
        await Cluster.CaughtUpAsync(follower);
    }
}
