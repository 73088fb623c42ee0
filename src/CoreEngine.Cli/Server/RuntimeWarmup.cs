using System;
using System.Linq;
using System.Reflection;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Pools;

namespace CoreEngine.Cli.Server;

/// <summary>Makes the runtime acquire at startup what it would otherwise acquire on first use.</summary>
/// <remarks>
/// Starting a thread and loading an assembly both need file descriptors, and the runtime does not recover if there are
/// none at that moment. The project file tells the thread pool to keep its idle threads.
/// </remarks>
internal static class RuntimeWarmup
{
    internal static async Task RunAsync()
    {
        Assembly[] engine = [typeof(Engine).Assembly, typeof(HeapLimit).Assembly];
        foreach (AssemblyName name in engine.SelectMany(static assembly => assembly.GetReferencedAssemblies()))
        {
            _ = Assembly.Load(name);
        }

        // Starts the timer thread.
        await Task.Delay(1);

        ThreadPool.GetMinThreads(out int usual, out int completion);
        int workers = int.Min(2 * Environment.ProcessorCount, 24) + 8;
        if (ThreadPool.SetMinThreads(workers + 1, completion))
        {
            using var all = new Barrier(workers);
            await Task.WhenAll(Enumerable.Range(0, workers).Select(
                _ => Task.Run(() => all.SignalAndWait(TimeSpan.FromSeconds(1)))));
            _ = ThreadPool.SetMinThreads(usual, completion);
        }
    }
}
