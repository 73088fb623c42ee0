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
        var runner = new Runner<(double Proposal, double Handover)>(Rounds) { WarmUpRounds = 1, IsOrderFixed = true };
        Array.ForEach(paths, path => runner.Add(path.Name, () => MeasureAsync(path.From, path.To, stop)));
        await runner.RunAsync(stop);
        bool isMet = true;
        foreach (string path in runner.Names)
        {
            Series proposal = runner.Of(path, static p50 => p50.Proposal);
            Series handover = runner.Of(path, static p50 => p50.Handover);
            isMet &= handover.Over(proposal).Median <= Target;
            Console.WriteLine($"{path,-21} proposal p50 {proposal.Median,6:N0} us, "
                + $"handover p50 {handover.Median,6:N0} us, ratio {handover.Over(proposal)}");
        }

        Console.WriteLine($"target: every ratio at most {Target}: {Verdict.Of(isMet)}");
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

        return (new Series(proposals).Median, new Series(handovers).Median);
    }
}
