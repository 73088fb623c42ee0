using System;
using System.Collections.Generic;
using System.CommandLine;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;
using CoreEngine.Model;
using CoreEngine.Recipes.Locks;

namespace CoreEngine.Load.Features;

/// <summary>Times a lock's handover, from the call that releases it until the next waiter runs.</summary>
/// <remarks>Each handover alternates with a plain proposal on the releasing replica, in the same group.</remarks>
internal static class LocksCommand
{
    private const double Target = 2;
    private const int Rounds = 5;
    private const int SamplesMax = 500;
    private static readonly TimeSpan RoundTime = TimeSpan.FromSeconds(1.5);

    internal static Command Create()
    {
        var command = new Command("locks", "a lock's handover against a plain proposal");
        command.SetAction((_, stop) => RunAsync(stop));
        return command;
    }

    private static async Task<int> RunAsync(CancellationToken stop)
    {
        // As AddLocks opens the group.
        await using var cluster =
            new LocalCluster { Configure = static options => options with { NotifyFollowersEagerly = true } };
        await cluster.OpenAsync(static () => new LockStateMachine());
        Group[] followers = [.. cluster.Groups.Where(group => group != cluster.Leader)];
        (string Name, Group From, Group To)[] paths =
        [
            ("leader to leader", cluster.Leader, cluster.Leader),
            ("leader to follower", cluster.Leader, followers[0]),
            ("follower to leader", followers[0], cluster.Leader),
            ("follower to follower", followers[0], followers[1]),
        ];
        Console.WriteLine($"machine: {Machine.Describe()}");
        List<(string Path, double Proposal, double Handover)> medians = [];

        // Round 0 warms up the JIT compiler.
        for (int round = 0; round <= Rounds; round++)
        {
            foreach ((string name, Group from, Group to) in paths)
            {
                (double proposal, double handover) = await MeasureAsync(from, to, stop);
                medians.AddRange(round == 0 ? [] : [(name, proposal, handover)]);
            }
        }

        bool isMet = true;
        foreach (var path in medians.GroupBy(static median => median.Path))
        {
            double[] ratios = [.. path.Select(static median => median.Handover / median.Proposal)];
            isMet &= Median(ratios) <= Target;
            Console.WriteLine(
                $"{path.Key,-21} proposal p50 {Median(path.Select(static median => median.Proposal)),6:N0} us, "
                + $"handover p50 {Median(path.Select(static median => median.Handover)),6:N0} us, "
                + $"ratio {Ratios.Describe(ratios)}");
        }

        Console.WriteLine($"target: every ratio at most {Target}: {(isMet ? "met" : "MISSED")}");
        return isMet ? 0 : 1;
    }

    private static async Task<(double Proposal, double Handover)> MeasureAsync(
        Group from, Group to, CancellationToken stop)
    {
        await using var holder = new LockProvider(from);
        await using var waiter = new LockProvider(to);
        (List<double> proposals, List<double> handovers) = ([], []);
        for (var round = Stopwatch.StartNew(); round.Elapsed < RoundTime && proposals.Count < SamplesMax;)
        {
            LockHandle held = await holder.CreateLock("bench").AcquireAsync(null, stop);
            ValueTask<LockHandle> next = waiter.CreateLock("bench").AcquireAsync(null, stop);

            // This commits after the waiter's request, so the waiter is queued before the clock starts.
            _ = await waiter.VerifyAsync("bench", held.FencingToken, stop);
            long start = Stopwatch.GetTimestamp();
            Receipt receipt = await from.ProposeAsync(new byte[16], stop);
            proposals.Add(receipt.Outcome == Outcome.Committed
                ? Stopwatch.GetElapsedTime(start).TotalMicroseconds
                : throw new IOException($"a proposal failed: {receipt}"));

            start = Stopwatch.GetTimestamp();
            ValueTask release = held.DisposeAsync();
            await using LockHandle granted = await next;
            handovers.Add(Stopwatch.GetElapsedTime(start).TotalMicroseconds);
            await release;
        }

        return (Median(proposals), Median(handovers));
    }

    private static double Median(IEnumerable<double> values)
    {
        double[] sorted = [.. values.Order()];
        return sorted[sorted.Length / 2];
    }
}
