using System;
using System.Collections.Generic;
using System.ComponentModel;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Cluster;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Gates;

/// <summary>
/// Counts durable writes from outside: what the engine says it wrote durably against the system calls that strace sees.
/// </summary>
/// <remarks>
/// The windows are the same, for a cluster at rest writes nothing. Under strace everything is slow: only the counts
/// mean something. Writes through io_uring are no calls: there the device's own counters stand beside the row.
/// </remarks>
internal sealed class WriteCounts(GateSheet sheet)
{
    private const double Seconds = 1;
    private const int Outstanding = 64;

    private const int LooksMax = 50;

    private static readonly TimeSpan RestPace = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan AttachPatience = TimeSpan.FromSeconds(10);

    internal async Task MeasureAsync(LoadCluster cluster, DiskRing ring, CancellationToken cancellationToken)
    {
        if (ring != DiskRing.Portable)
        {
            return;
        }

        var tracers = new List<Tracer>();
        try
        {
            long[] before = await AtRestAsync(cluster, cancellationToken);
            foreach (ReplicaProcess replica in cluster.Members)
            {
                tracers.Add(await Tracer.AttachAsync(replica.ProcessId, cancellationToken));
            }

            Measurement row = await cluster.MeasureAsync(ClusterRows.KeyOf(16, Outstanding), warmSeconds: 0, Seconds);
            long[] after = await AtRestAsync(cluster, cancellationToken);
            long calls = 0;
            foreach (Tracer tracer in tracers)
            {
                calls += await tracer.DetachAsync(cancellationToken);
            }

            long batches = after.Zip(before, static (end, start) => end - start).Sum();
            sheet.Notes.Add(
                $"{ring}: under strace {row.Rate * Seconds:N0} proposals: {batches:N0} durable writes by the engine's "
                + $"count, {calls:N0} calls of pwritev2 with RWF_DSYNC, pwritev or fdatasync (superblocks included)");
        }
        catch (Win32Exception error)
        {
            sheet.Notes.Add($"{ring}: no count by strace: it cannot be started ({error.Message})");
        }
        catch (IOException error)
        {
            sheet.Notes.Add($"{ring}: no count by strace: {error.Message}");
        }
        finally
        {
            tracers.ForEach(static tracer => tracer.Dispose());
        }
    }

    /// <summary>The counts once they stand still: a follower applies what others hold durably while its own write is
    /// still to come.</summary>
    private static async Task<long[]> AtRestAsync(LoadCluster cluster, CancellationToken cancellationToken)
    {
        using var pace = new PeriodicTimer(RestPace);
        long[] last = await BatchesAsync(cluster);
        for (int look = 0; look < LooksMax && await pace.WaitForNextTickAsync(cancellationToken); look++)
        {
            long[] now = await BatchesAsync(cluster);
            if (now.AsSpan().SequenceEqual(last))
            {
                return now;
            }

            last = now;
        }

        throw new IOException("the replicas keep writing without proposals");
    }

    private static async Task<long[]> BatchesAsync(LoadCluster cluster) =>
        [.. (await cluster.AskAllAsync(new ReplicaCommand(ReplicaVerb.Writes))).Select(static reply => reply.At)];

    /// <summary>strace on one process.</summary>
    private sealed class Tracer(ChildProcess process, string output) : IDisposable
    {
        /// <exception cref="Win32Exception">There is no strace.</exception>
        /// <exception cref="IOException">It may not attach.</exception>
        internal static async Task<Tracer> AttachAsync(int target, CancellationToken cancellationToken)
        {
            string output = Path.GetTempFileName();
            var first = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
            var process = ChildProcess.Spawn(
                ["strace", "-f", "-o", output, "-e", "trace=pwritev2,fdatasync,fsync", "-p", $"{target}"],
                new() { OnError = text => first.TrySetResult(text) });
            var tracer = new Tracer(process, output);
            await Task.WhenAny(first.Task, process.WaitAsync(), Task.Delay(AttachPatience, cancellationToken));
            string? line = first.Task.IsCompleted ? await first.Task : null;
            if (line?.Contains("attached", StringComparison.Ordinal) != true)
            {
                tracer.Dispose();
                throw new IOException($"strace said: {line ?? "nothing"}");
            }

            return tracer;
        }

        /// <returns>Durable writes that it saw.</returns>
        internal async Task<long> DetachAsync(CancellationToken cancellationToken)
        {
            _ = await ChildProcess.RunAsync(["kill", "-INT", $"{process.Id}"]);
            _ = await process.WaitAsync().WaitAsync(cancellationToken);
            return (await File.ReadAllLinesAsync(output, cancellationToken)).LongCount(IsDurable);
        }

        public void Dispose()
        {
            process.Dispose();
            File.Delete(output);
        }

        /// <summary>A call that begins; its end, where it was interrupted, stands in a line of its own.</summary>
        private static bool IsDurable(string line) =>
            !line.Contains("resumed>", StringComparison.Ordinal)
            && (line.Contains("RWF_DSYNC", StringComparison.Ordinal)
                || line.Contains("sync(", StringComparison.Ordinal));
    }
}
