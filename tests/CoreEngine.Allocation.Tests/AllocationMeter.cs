using System;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Allocation.Tests;

/// <summary>
/// What a number of proposals or reads have cost, in all threads of the process: leader, both followers, callers.
/// </summary>
/// <param name="Operations">Proposals that were decided meanwhile, or reads that were granted.</param>
/// <param name="AllocatedBytes">Managed bytes.</param>
/// <param name="Collections">Collections of generation 0 and above.</param>
/// <param name="Tally">Outcomes of the whole run.</param>
/// <param name="Violation">What a caller found broken; null when nothing was.</param>
internal sealed record AllocationCost(
    long Operations, long AllocatedBytes, int Collections, Tally Tally, string? Violation)
{
    internal double BytesPerOperation => (double)AllocatedBytes / Operations;
}

/// <summary>Runs a closed loop in its steady state and counts bytes.</summary>
internal static class AllocationMeter
{
    /// <summary>Lets pools, queues, the log's index and the chunks of the entry cache reach their largest size. On a
    /// busy machine they still double now and then after a few hundred thousand operations.</summary>
    private const int WarmOperations = 700_000;
    private const int Operations = 100_000;

    /// <summary>Reads write nothing: only pools and queues have to grow.</summary>
    private const int WarmReads = 300_000;
    private const long StateBytes = 64 * 1024;

    /// <summary>The one in the middle counts: a queue of the runtime that doubles once, under whatever load the machine
    /// has, is no cost of an operation.</summary>
    private const int Stretches = 3;
    private const int Outstanding = 256;
    private const int Payload = 16;
    private const int Quorum = 2;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    /// <param name="newMachine">Makes the machine of a replica.</param>
    /// <param name="form">How callers wait.</param>
    internal static async Task<AllocationCost> MeasureAsync(Func<IStateMachine> newMachine, CallForm form)
    {
        await using var cluster = new LocalCluster();
        await cluster.OpenAsync(newMachine);

        // Large batches make the buffers as large as they will get.
        var filler = new Workload(
            cluster.Leader, new WorkloadShape(CallForm.Ticket, Payload, 8 * Outstanding, Run: 1, Quorum));
        filler.Start();
        filler.WaitFor(WarmOperations, Patience);
        await filler.StopAsync();

        // More are not resumed on the shard's thread.
        int outstanding = form == CallForm.Inline ? Outstanding / 8 : Outstanding;
        var workload = new Workload(cluster.Leader, new WorkloadShape(form, Payload, outstanding, Run: 2, Quorum));
        workload.Start();
        workload.WaitFor(Operations / 2, Patience);
        AllocationCost cost = Measure(workload.Read, workload.WaitFor);
        await workload.StopAsync();
        return cost with { Tally = workload.Read(), Violation = filler.Violation ?? workload.Violation };
    }

    /// <summary>The same of linearizable reads, while nobody writes.</summary>
    /// <param name="place">Whose callers read.</param>
    internal static async Task<AllocationCost> MeasureReadsAsync(Func<LocalCluster, Group> place)
    {
        await using var cluster = new LocalCluster();
        await cluster.OpenAsync(static () => new LedgerMachine(StateBytes));
        var reads = new ReadLoad(place(cluster), ReadLevel.Linearizable, Outstanding);
        await reads.StartAsync();
        reads.WaitFor(WarmReads, Patience);
        AllocationCost cost = Measure(reads.Count, reads.WaitFor);
        await reads.StopAsync();
        return cost with { Tally = reads.Count(), Violation = reads.Violation };
    }

    private static AllocationCost Measure(Func<Tally> count, Action<long, TimeSpan> waitFor)
    {
        var stretches = new AllocationCost[Stretches];
        for (int i = 0; i < Stretches; i++)
        {
            // Resets the allocation budget. If the set-up has nearly used it, the runner's own few bytes trigger a GC.
            GC.Collect(0);
            Tally first = count();
            Counters before = ProcessCounters.AtStart();
            waitFor(Operations, Patience);
            Usage usage = ProcessCounters.AtEnd().Since(before);
            Tally last = count();
            stretches[i] = new AllocationCost(
                last.Committed - first.Committed, usage.AllocatedBytes, usage.Collections, last, null);
        }

        Array.Sort(stretches, static (one, other) => one.BytesPerOperation.CompareTo(other.BytesPerOperation));
        return stretches[Stretches / 2];
    }
}
