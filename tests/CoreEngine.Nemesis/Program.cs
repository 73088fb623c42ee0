using System;
using System.Diagnostics;
using System.Globalization;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Nemesis.Acceptance;
using CoreEngine.Nemesis.Cluster;
using CoreEngine.Nemesis.Machine;
using CoreEngine.Nemesis.Mixed;
using CoreEngine.Nemesis.Soak;
using CoreEngine.Nemesis.Upgrade;

namespace CoreEngine.Nemesis;

/// <summary>The <c>nemesis</c>, <c>soak</c>, <c>acceptance</c> and <c>upgrade</c> commands of build.sh.</summary>
/// <remarks>
/// A nemesis run is a row of episodes, each with its own cluster and disks, so that no length of run lets a log or a
/// history grow without end. The exit code is 0 when every episode passed, 1 on a find, 2 for senseless arguments.
/// </remarks>
internal static class Program
{
    private const string Usage =
        "usage: build.sh (nemesis [--hotstuff | --zones] [--fabric] | soak) [--minutes M] [--seed S], "
        + "M from 1 to 100000, S from 1";

    private const int MinutesMax = 100_000;

    private static readonly TimeSpan Episode = TimeSpan.FromSeconds(60);

    internal static async Task<int> Main(string[] arguments)
    {
        if (arguments is ["acceptance", string releases])
        {
            return await ReportAsync(AcceptanceRun.RunAsync(releases, Say));
        }

        if (arguments is ["recipe", string recipe, string program])
        {
            return await ReportAsync(RecipeRun.RunAsync(recipe, program, Say));
        }

        if (arguments is ["clients", string deploy, string sample])
        {
            return await ReportAsync(ClientsRun.RunAsync(deploy, sample, Say));
        }

        if (arguments is ["machines", string service, string tool])
        {
            return await ReportAsync(MachinesRun.RunAsync(service, tool, Say));
        }

        if (arguments is ["upgrade", string releasedTool])
        {
            return await ReportAsync(UpgradeRun.RunAsync(releasedTool, Say));
        }

        return await RunFaultsAsync(arguments);
    }

    private static async Task<int> RunFaultsAsync(string[] arguments)
    {
        bool isSoak = arguments is ["soak", ..];
        bool hotStuff = !isSoak && arguments.Contains("--hotstuff");
        bool fabric = arguments.Contains("--fabric");
        bool zones = arguments.Contains("--zones");
        string[] flags = ["--fabric", hotStuff ? "--hotstuff" : "--zones"];
        arguments = Array.FindAll(arguments, word => isSoak || !flags.Contains(word));
        int minutes = isSoak ? 30 : zones ? 4 : 2;
        int seed = 1;
        for (int i = isSoak ? 1 : 0; i < arguments.Length; i += 2)
        {
            bool isNumber = i + 1 < arguments.Length
                && int.TryParse(arguments[i + 1], NumberStyles.None, CultureInfo.InvariantCulture, out int number)
                && number >= 1
                && Take(arguments[i], number, ref minutes, ref seed);
            if (!isNumber)
            {
                await Console.Error.WriteLineAsync($"\"{arguments[i]}\" is unknown or has an invalid value; {Usage}");
                return 2;
            }
        }

        using var stop = new CancellationTokenSource();
        Console.CancelKeyPress += (_, key) =>
        {
            // The first asks for an orderly end: namespaces and mounts are taken down.
            key.Cancel = !stop.IsCancellationRequested;
            stop.Cancel();
        };
        var length = TimeSpan.FromMinutes(minutes);
        return await (isSoak
            ? ReportAsync(SoakRun.RunAsync((ulong)seed, length, Say, stop.Token))
            : RunAsync(length, (ulong)seed, hotStuff, fabric, zones, stop.Token));
    }

    private static async Task<int> ReportAsync(Task<string> run)
    {
        try
        {
            Say($"verdict: passed; {await run}");
            return 0;
        }
        catch (Exception error) when (error is ClusterException or TimeoutException or IOException)
        {
            Say($"verdict: FAILED; {error.Message}");
            return 1;
        }
    }

    private static bool Take(string option, int number, ref int minutes, ref int seed)
    {
        minutes = option == "--minutes" ? number : minutes;
        seed = option == "--seed" ? number : seed;
        return option == "--seed" || (option == "--minutes" && number <= MinutesMax);
    }

    private static async Task<int> RunAsync(
        TimeSpan length, ulong seed, bool hotStuff, bool fabric, bool zones, CancellationToken stop)
    {
        foreach (Need need in Enum.GetValues<Need>())
        {
            if (Needs.Missing(need) is string reason)
            {
                Say($"skipped: {reason}");
            }
        }

        long start = Stopwatch.GetTimestamp();
        int episodes = 0;
        for (; Stopwatch.GetElapsedTime(start) < length && !stop.IsCancellationRequested; episodes++)
        {
            TimeSpan left = length - Stopwatch.GetElapsedTime(start);
            Say($"episode {episodes + 1}, seed {seed + (ulong)episodes}");
            try
            {
                TimeSpan part = left < Episode ? left : Episode;
                ulong own = seed + (ulong)episodes;
                ZonePlan? plan = zones ? ZonePlan.Of(own) : null;
                Say("  " + await MixedRun.RunAsync(own, hotStuff, fabric, plan, part, Say, null, stop));
            }
            catch (Exception error) when (error is ClusterException or TimeoutException or IOException)
            {
                Say($"FAILED with seed {seed + (ulong)episodes}: {error.Message}");
                return 1;
            }
        }

        Say($"verdict: {episodes} episodes passed in {Stopwatch.GetElapsedTime(start).TotalMinutes:0.0} minutes");
        return 0;
    }

    private static void Say(string line) =>
        Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{DateTime.UtcNow:HH:mm:ss} {line}"));
}
