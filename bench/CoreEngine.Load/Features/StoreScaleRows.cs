using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Load.Cluster;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Transactions;

namespace CoreEngine.Load.Features;

/// <summary>The cost of puts and gets of random keys, and the memory per key, in a store of one group and in one with
/// ten times as many keys. Each has three durable replicas in this process.</summary>
internal static class StoreScaleRows
{
    private const int Callers = 1024;
    private const int Rounds = 5;
    private const int KeysPerTransaction = 2000;
    private const int KeyBytes = 16;
    private const double GrowthTarget = 2;
    private const int OverheadTarget = 120;

    private static readonly byte[] Value = new byte[16];

    internal static async Task RunAsync(FeatureRun run)
    {
        // The first store meets code that is not optimized yet, which must not flatter the ratio.
        Costs large = await MeasureAsync(run, (int)run.Size);
        Costs small = await MeasureAsync(run, (int)(run.Size / 10));
        (double put, double get) = (large.PutUs / small.PutUs, large.GetUs / small.GetUs);
        run.Print($"CPU time with ten times the keys: put {put:F2}, get {get:F2}");
        run.Print($"target: at most {GrowthTarget}: {Verdict.Of(double.Max(put, get) <= GrowthTarget)}");
        run.Print($"target: at most {OverheadTarget} B per key: {Verdict.Of(large.Overhead <= OverheadTarget)}");
    }

    private static async Task<Costs> MeasureAsync(FeatureRun run, int keys)
    {
        (List<Engine> engines, List<ShardedStore> stores) = ([], []);
        try
        {
            string home = Directory.CreateDirectory(Path.Combine(run.Home, $"keys-{keys}")).FullName;
            foreach (EngineOptions settings in LocalCluster.Format(home))
            {
                engines.Add(await Engine.OpenAsync(settings, run.Stop));
                stores.Add(await ShardedStore.OpenAsync(
                    engines[^1], "scale", new() { Timeout = TimeSpan.FromMinutes(2) }, run.Stop));
            }

            // The first half also fills the engines' buffers.
            long half = await FillAsync(run, stores[0], 0, keys / 2);
            long full = await FillAsync(run, stores[0], keys / 2, keys);
            double overhead = ((full - half) / (keys / 2.0) / stores.Count) - KeyBytes - Value.Length;
            run.Print($"{keys:N0} keys: {overhead:N0} B per key and replica beyond its key and value");

            var runner = new Runner<Throughput>(Rounds) { WarmUpRounds = Rounds };
            runner.Add("put", () => Throughput.OfAsync(() => LoadAsync(run, stores, keys, writes: true)));
            runner.Add("get", () => Throughput.OfAsync(() => LoadAsync(run, stores, keys, writes: false)));
            await runner.RunAsync(run.Stop);
            foreach (string call in runner.Names)
            {
                run.Print($"{keys:N0} keys, {call}: {runner.Of(call, static one => one.Rate).Median:N0}/s, "
                    + $"{CpuUs(call):N1} us of CPU, {runner.Of(call, static one => one.Bytes).Median:N0} B allocated");
            }

            return new Costs(CpuUs("put"), CpuUs("get"), overhead);

            double CpuUs(string call) => runner.Of(call, static one => one.CpuUs).Median;
        }
        finally
        {
            foreach (IAsyncDisposable open in stores.Concat<IAsyncDisposable>(engines))
            {
                await open.DisposeAsync();
            }
        }
    }

    /// <returns>The size of the heap afterwards.</returns>
    private static async Task<long> FillAsync(FeatureRun run, ShardedStore store, int first, int end)
    {
        foreach (int[] numbers in Enumerable.Range(first, end - first).Chunk(KeysPerTransaction))
        {
            Transaction transaction = store.BeginTransaction();
            Array.ForEach(numbers, number => transaction.Put(KeyOf(number), Value));
            Require((await transaction.CommitAsync(run.Stop)).IsCommitted);
        }

        return GC.GetTotalMemory(forceFullCollection: true);
    }

    private static async Task<long> LoadAsync(FeatureRun run, List<ShardedStore> stores, int keys, bool writes)
    {
        long start = Stopwatch.GetTimestamp();
        return (await Task.WhenAll(Enumerable.Range(0, Callers).Select(async caller =>
        {
            ShardedStore store = stores[caller % stores.Count];
            long calls = 0;
            for (; calls == 0 || Stopwatch.GetElapsedTime(start).TotalSeconds < run.Seconds / Rounds; calls++)
            {
                StoreKey key = KeyOf(Random.Shared.Next(keys));
                Require(writes
                    ? (await store.PutAsync(key, Value, run.Stop)).IsCommitted
                    : await store.GetAsync(key, run.Stop) is not null);
            }

            return calls;
        }))).Sum();
    }

    private static StoreKey KeyOf(int number)
    {
        Span<byte> bytes = stackalloc byte[KeyBytes];
        _ = number.TryFormat(bytes, out _, "D16", CultureInfo.InvariantCulture);
        return new StoreKey(bytes);
    }

    private static void Require(bool succeeded)
    {
        if (!succeeded)
        {
            throw new IOException("A write to the store did not commit, or a key was lost.");
        }
    }

    private readonly record struct Costs(double PutUs, double GetUs, double Overhead);
}
