using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Globalization;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Demo;
using CoreEngine.Model;
using CoreEngine.Nemesis.Cluster;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Mixed;

/// <summary>One cluster, one seed, and faults of every kind that this machine permits, one after another.</summary>
internal static class MixedRun
{
    private const int Megabytes = 512;

    /// <summary>Runs a schedule and judges it.</summary>
    /// <param name="seed">Decides which faults come, in which order, to whom.</param>
    /// <param name="hotStuff">Runs four HotStuff replicas, one of which equivocates if the seed is odd.</param>
    /// <param name="fabric">Uses the fabric transport with TLS, outside loopback.</param>
    /// <param name="zones">The zones of a Raft cluster, or null.</param>
    /// <param name="length">No fault begins after this.</param>
    /// <param name="say">Told every fault and how long it took to come back from it.</param>
    /// <param name="only">The names of the faults to run, once each, however long that takes.</param>
    /// <param name="stop">Ends the run early; what there is is judged all the same.</param>
    /// <returns>The verdict, when all was well.</returns>
    /// <exception cref="ClusterException">Names what was not.</exception>
    internal static async Task<string> RunAsync(
        ulong seed,
        bool hotStuff,
        bool fabric,
        ZonePlan? zones,
        TimeSpan length,
        Action<string> say,
        string[]? only,
        CancellationToken stop)
    {
        if (fabric && Needs.Missing(Need.Network | Need.Fabric) is { } reason)
        {
            throw new ClusterException($"--fabric needs {reason}");
        }

        using var stage = new Stage();
        var disks = new Dictionary<uint, LoopDisk>();
        string Place(uint number)
        {
            disks[number] = stage.Make(() => new LoopDisk(stage.Scratch, $"disk-{number}", Megabytes));
            return disks[number].Path;
        }

        int replicas = SizeOf(hotStuff, zones);

        // Even seeds run as a deployment does, with TLS on io_uring. Odd seeds use system calls, which can be failed.
        bool isOnRing = seed % 2 == 0;
        bool hasNetwork = Needs.Missing(Need.Network) is null;
        NetworkLab? network = hasNetwork ? stage.Make(() => new NetworkLab(stage.Scratch, replicas)) : null;
        await stage.StartAsync(new ClusterShape
        {
            Replicas = replicas,
            IsHotStuff = hotStuff,
            Zones = zones,
            IsFabric = fabric,
            Equivocator = hotStuff && seed % 2 == 1 ? DemoCluster.Equivocator : 0,
            SegmentBytes = 1024 * 1024,
            IsTls = isOnRing,
            IsPlaintext = (hasNetwork, isOnRing, hotStuff, fabric) is (true, false, false, false),
            AreCallsSeen = !isOnRing && Needs.Missing(Need.Trace) is null,
            Network = network,
            DataPlace = Needs.Missing(Need.PowerCut) is null ? Place : null,
        });
        var prng = new Prng(seed);
        var menu = new FaultMenu(stage, network, disks, prng);
        Fault[] faults = [.. menu.Permitted().Where(fault => !isOnRing || !fault.Need.HasFlag(Need.Trace))];
        faults = Named(faults, only);
        await menu.UntilZonesApplyAsync(areAllUp: true);
        int done = 0;
        for (long start = Stopwatch.GetTimestamp();
            (only is null ? Stopwatch.GetElapsedTime(start) < length : done < only.Length)
                && !stop.IsCancellationRequested;
            done++)
        {
            // Every kind once before any comes twice: the order alone is drawn.
            int place = done % faults.Length;
            int chosen = (int)prng.Between(place, faults.Length);
            (faults[place], faults[chosen]) = (faults[chosen], faults[place]);
            await StepAsync(menu, faults[place], say);
        }

        string verdict = await stage.JudgeAsync();
        verdict += hotStuff ? $"; {await SignatureAudit.RunAsync(stage.Cluster, stage.Scratch)}" : string.Empty;
        return string.Create(CultureInfo.InvariantCulture, $"seed {seed}: {done} faults; {verdict}");
    }

    private static int SizeOf(bool hotStuff, ZonePlan? zones) => zones?.Replicas ?? (hotStuff ? 4 : 3);

    private static Fault[] Named(Fault[] faults, string[]? names) =>
        names is null ? faults : [.. names.Select(name => faults.Single(fault => fault.Name == name))];

    /// <summary>Runs one fault, and waits until the cluster has recovered.</summary>
    internal static async Task StepAsync(FaultMenu menu, Fault fault, Action<string> say)
    {
        long start = Stopwatch.GetTimestamp();
        string victim = "nobody yet";
        try
        {
            victim = await fault.Strike();
            await menu.RepairAsync();
        }
        catch (ClusterException error)
        {
            throw new ClusterException($"{fault.Name} ({victim}): {error.Message}", error);
        }

        say(string.Create(
            CultureInfo.InvariantCulture,
            $"  {fault.Name} ({victim}): recovered after "
            + $"{Stopwatch.GetElapsedTime(start).TotalMilliseconds:0} ms"));
    }
}
