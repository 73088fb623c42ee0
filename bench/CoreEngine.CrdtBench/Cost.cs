using System;
using System.Linq;
using System.Runtime;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load;

namespace CoreEngine.CrdtBench;

/// <summary>What an operation costs the whole process, including the replicas that receive it.</summary>
internal readonly record struct Cost(double PerSecond, double CpuNs, double Bytes)
{
    private const int WarmUpStepsMax = 30;
    private static readonly TimeSpan WarmUpStep = TimeSpan.FromSeconds(0.3);
    private static readonly TimeSpan WarmUpCpu = TimeSpan.FromSeconds(0.5);
    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(1);

    /// <summary>Runs callers that each await one operation after another.</summary>
    /// <param name="start">Starts an operation, given its sequence number.</param>
    /// <param name="isRight">Checks every result, so that failures cannot pass as speed.</param>
    internal static async Task<Cost> OfAsync<T>(int inFlight, Func<long, ValueTask<T>> start, Func<T, bool> isRight)
    {
        long started = 0;
        long completed = 0;
        using var stop = new CancellationTokenSource();
        CancellationToken token = stop.Token;
        Task callers = Task.WhenAll(Enumerable.Range(0, inFlight).Select(_ => Task.Run(CallAsync)));
        await WarmUpAsync();
        (Counters before, long count) = (ProcessCounters.AtStart(), Volatile.Read(ref completed));
        do
        {
            await Task.Delay(Duration);
        }
        while (Volatile.Read(ref completed) == count && !callers.IsCompleted);
        double operations = Volatile.Read(ref completed) - count;
        Usage usage = ProcessCounters.AtEnd().Since(before);
        await stop.CancelAsync();
        await callers;
        return new Cost(operations / usage.Seconds, usage.CpuUs * 1000 / operations, usage.AllocatedBytes / operations);

        async Task CallAsync()
        {
            while (!token.IsCancellationRequested)
            {
                T result = await start(Interlocked.Increment(ref started));
                _ = isRight(result)
                    ? Interlocked.Increment(ref completed)
                    : throw new InvalidOperationException($"An operation failed: {result}");
            }
        }
    }

    /// <summary>Waits until the JIT takes less than a twentieth of the CPU time, however busy the machine is.</summary>
    private static async Task WarmUpAsync()
    {
        TimeSpan start = Environment.CpuUsage.TotalTime;
        for (int step = 0; step < WarmUpStepsMax; step++)
        {
            (TimeSpan cpu, TimeSpan jit) = (Environment.CpuUsage.TotalTime, JitInfo.GetCompilationTime());
            await Task.Delay(WarmUpStep);
            TimeSpan now = Environment.CpuUsage.TotalTime;
            if (step > 0 && now - start >= WarmUpCpu && (JitInfo.GetCompilationTime() - jit) * 20 < now - cpu)
            {
                return;
            }
        }
    }
}
