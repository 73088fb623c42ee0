using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Model;
using CoreEngine.Nemesis.Cluster;
using CoreEngine.Nemesis.Machine;
using CoreEngine.Nemesis.Mixed;

namespace CoreEngine.Nemesis.Soak;

/// <summary>One cluster with default options, TLS and nearly wrapped counters, under overwrites and faults.</summary>
/// <remarks>Replicas are killed only in the first third of the run, because a restart would hide a leak. After each
/// round of faults the clients stop, their writes are checked, and their unique keys are deleted.</remarks>
internal sealed class SoakRun(Stage stage, FaultMenu menu, Prng prng, Action<string> say, CancellationToken stop)
{
    private const int VolumeMiB = 2048;
    private const int FaultsPerRound = 7;

    /// <summary>What the launcher, out/coreengine, sets for every replica.</summary>
    private const string LauncherSetting = "DOTNET_TC_BackgroundWorkerTimeoutMs=FFFFFFFF";

    /// <summary>Ten times the volume in 30 minutes.</summary>
    private const double BytesPerSecond = 10.0 * VolumeMiB * 1024 * 1024 / 1800;

    /// <summary>The least time between two faults. It is extended while the overwrites are behind.</summary>
    private static readonly TimeSpan Calm = TimeSpan.FromSeconds(2);

    private readonly OverwriteLoad _overwrites = new(stage.Cluster);
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private ResourceUse[] _resources = [];
    private int _rounds;
    private int _faults;

    private NemesisCluster Cluster => stage.Cluster;

    /// <summary>Returns a summary, or throws <see cref="ClusterException"/>.</summary>
    internal static async Task<string> RunAsync(ulong seed, TimeSpan length, Action<string> say, CancellationToken stop)
    {
        if (Needs.Missing(Need.Network | Need.PowerCut) is string missing)
        {
            throw new ClusterException($"the soak test needs {missing}");
        }

        using var stage = new Stage();
        var clocks = new WallClocks(stage.Scratch);
        Dictionary<uint, LoopDisk> disks = new uint[] { 1, 2, 3 }.ToDictionary(
            static id => id, id => stage.Make(() => new LoopDisk(stage.Scratch, $"disk-{id}", VolumeMiB)));
        NetworkLab network = stage.Make(() => new NetworkLab(stage.Scratch, disks.Count));
        await stage.StartReplicasAsync(ClusterShape.WithDefaultOptions() with
        {
            Network = network,
            DataPlace = id => disks[id].Path,
            Flags = ["--counters-near-wrap"],
            Environment = id => [LauncherSetting, .. clocks.Prepare(id)],
        });
        say((await stage.Cluster.ViewAsync(stage.Cluster.Replica(1))).Backends);
        var prng = new Prng(seed);
        var run = new SoakRun(stage, new FaultMenu(stage, network, disks, prng), prng, say, stop);
        try
        {
            return await run.SoakAsync(new SoakFaults(stage, network, clocks), length);
        }
        finally
        {
            foreach (ServerProcess replica in stage.Cluster.Replicas)
            {
                File.Copy(replica.LogFile, Path.Combine(Scratch.Root, $"soak-{replica.Replica}.log"), overwrite: true);
            }

            say($"the replicas' logs are {Path.Combine(Scratch.Root, "soak-*.log")}");
        }
    }

    private async Task<string> SoakAsync(SoakFaults extra, TimeSpan length)
    {
        // strace cannot fail the writes of io_uring, which is the default.
        Fault[] all =
        [
            .. extra.All.UnionBy(menu.Permitted(), static fault => fault.Name)
                .Where(static fault => fault.Need != Need.Trace),
        ];
        await RoundAsync([extra.SilentPartition(TimeSpan.FromSeconds(double.Min(115, length.TotalSeconds / 15)))]);
        await PhaseAsync(all, length / 3);
        say("from here on no replica restarts");
        _resources = [.. Cluster.Replicas.Select(static replica => new ResourceUse(replica))];
        await PhaseAsync([.. all.Where(static fault => !fault.Restarts)], length);
        int growing = _resources.Count(use => !use.IsFlat(say));

        await stage.StartRoundAsync(++_rounds);
        say($"after killing all replicas: {await stage.JudgeAsync()}");
        await _overwrites.VerifyAsync();
        double volumes = (_overwrites.Bytes >> 20) / (double)VolumeMiB;
        string summary = $"{_faults} faults in {_clock.Elapsed.TotalMinutes:0.0} minutes, "
            + $"{volumes:0.0} times the volume size written, no acknowledged write lost";
        string? failure = growing > 0 ? "resource use grows" : stop.IsCancellationRequested ? "interrupted" : null;
        return failure is null ? summary : throw new ClusterException($"{failure}; {summary}");
    }

    /// <summary>Runs rounds until the time has passed and its share of bytes is written, which takes longer on a slow
    /// disk. Every fault comes once before any comes twice.</summary>
    private async Task PhaseAsync(Fault[] faults, TimeSpan end)
    {
        while (true)
        {
            foreach (Fault[] round in faults.OrderBy(_ => prng.Between(0, int.MaxValue)).Chunk(FaultsPerRound))
            {
                await RoundAsync(round);
                bool isWritten = _overwrites.Bytes >= BytesPerSecond * end.TotalSeconds;
                if ((_clock.Elapsed >= end && isWritten) || stop.IsCancellationRequested)
                {
                    return;
                }
            }
        }
    }

    private async Task RoundAsync(Fault[] faults)
    {
        long before = _overwrites.Bytes;
        await stage.StartRoundAsync(++_rounds);
        await _overwrites.DuringAsync(() => BytesDue() * 11 / 10, async () =>
        {
            foreach (Fault fault in faults)
            {
                await StrikeAsync(fault);
            }
        });
        await stage.Load.StopAsync();
        if (_overwrites.Bytes == before)
        {
            throw new ClusterException($"no large write was acknowledged in round {_rounds}");
        }

        string verdict = await Judgement.VerifyAsync(Cluster, stage.Load, stage.Scratch, Cluster.Replicas);
        await _overwrites.VerifyAsync();
        say($"round {_rounds}: {_overwrites.Bytes >> 20} MiB written so far; {verdict}");
        Array.ForEach(_resources, use => say($"  {use}"));
        foreach (string[] keys in stage.Load.Book.Acknowledged.Select(static write => write.Key).Chunk(500))
        {
            await Cluster.CallAsync(Cluster.Replica(1), ["DEL", .. keys]);
        }
    }

    private async Task StrikeAsync(Fault fault)
    {
        int[] before = [.. Cluster.Replicas.Select(static replica => replica.ProcessId())];
        await MixedRun.StepAsync(menu, fault, say);
        _faults++;
        for (int i = 0; i == 0 || (i < 5 && _overwrites.Bytes < BytesDue()); i++)
        {
            await Task.Delay(Calm, CancellationToken.None);
        }

        foreach (ServerProcess replica in Cluster.Replicas)
        {
            if (!replica.IsRunning || (!fault.Restarts && !before.Contains(replica.ProcessId())))
            {
                throw new ClusterException($"{fault.Name}: replica {replica.Replica} ended");
            }
        }

        Array.ForEach(_resources, static use => use.Sample());
    }

    private long BytesDue() => (long)(BytesPerSecond * _clock.Elapsed.TotalSeconds);
}
