using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Security.Cryptography;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Transactions;

namespace CoreEngine.Load.Features;

/// <summary>Backs up a store of eight ranges: the memory that this takes, and the writers' rate against their rate
/// before and after.</summary>
internal static class BackupRows
{
    private const double MiB = 1024 * 1024;
    private const double MemoryTargetMiB = 64;
    private const double RateTarget = 0.5;
    private const int ValueBytes = 1024;
    private const int KeysPerTransaction = 128;
    private const int Callers = 64;
    private const int Rounds = 3;
    private const int MemorySamples = 4;
    private const int Replicas = 3;

    /// <summary>The first key of each range. The writers' keys are in the first and the last.</summary>
    private static readonly string[] Starts = ["", "d", "g", "j", "m", "p", "s", "v"];

    internal static async Task RunAsync(FeatureRun run)
    {
        CancellationToken stop = run.Stop;
        await using var load = new StoreLoad(Callers, stop);
        await load.OpenAsync(run.Home, new ShardedStoreOptions
        {
            InitialRanges = [.. Starts.Select(static (start, i) => new InitialRange(
                i + 1 < Starts.Length ? new KeyRange(start, Starts[i + 1]) : new KeyRange(start, null)))],
        });
        await FillAsync(load.Store, run.Size, stop);
        double idle = await ExtraMiBAsync(run, load, stop);
        run.Print($"extra live heap of the process during a backup without writes: {idle:N1} MiB");

        _ = await RateAsync(load, Task.Delay(TimeSpan.FromSeconds(run.Seconds), stop));
        List<double> ratios = [];
        double before = await RateAsync(load, Task.Delay(TimeSpan.FromSeconds(run.Seconds), stop));
        for (int round = 0; round < Rounds; round++)
        {
            long start = Stopwatch.GetTimestamp();
            Task<long> backup = SaveAsync(run, load.Engine, stop);
            double during = await RateAsync(load, backup);
            double seconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
            double after = await RateAsync(load, Task.Delay(TimeSpan.FromSeconds(run.Seconds), stop));
            ratios.Add(during / ((before + after) / 2));
            run.Print($"{await backup / MiB:N0} MiB in {seconds:N1} s; writes/s before {before:N0}, during "
                + $"{during:N0}, after {after:N0}");
            before = after;
        }

        Task<double> sampled = ExtraMiBAsync(run, load, stop);
        _ = await RateAsync(load, sampled);
        double busy = await sampled / Replicas;
        run.Print($"extra live heap per replica with writes, their versions and outcomes included: {busy:N1} MiB");
        var kept = new Series(ratios);
        run.Print($"writes during a backup to writes without: {kept}");
        run.Print($"target: at most {MemoryTargetMiB} MiB: {Verdict.Of(double.Max(idle, busy) <= MemoryTargetMiB)}");
        run.Print($"target: writers keep {RateTarget}: {Verdict.Of(kept.Median >= RateTarget)}");
    }

    private static Task FillAsync(ShardedStore store, long bytes, CancellationToken stop) =>
        Task.WhenAll(Starts.Select(async start =>
        {
            byte[] value = new byte[ValueBytes];
            for (long first = 0; first * ValueBytes * Starts.Length < bytes; first += KeysPerTransaction)
            {
                TransactionResult result = await store.RunTransactionAsync(
                    transaction =>
                    {
                        for (long key = first; key < first + KeysPerTransaction; key++)
                        {
                            RandomNumberGenerator.Fill(value);
                            transaction.Put($"{start}/{key:D10}", value);
                        }

                        return default;
                    },
                    null,
                    stop);
                _ = result.IsCommitted ? true : throw new IOException($"filling the store: {result}");
            }
        }));

    private static async Task<double> RateAsync(StoreLoad load, Task until)
    {
        long start = Stopwatch.GetTimestamp();
        long writes = await load.RunAsync(static _ => StoreLoad.Work.Put, _ => !until.IsCompleted);
        await until;
        return writes / Stopwatch.GetElapsedTime(start).TotalSeconds;
    }

    private static async Task<long> SaveAsync(FeatureRun run, Engine engine, CancellationToken stop)
    {
        await using FileStream file = File.Create(run.PathOf("backup"));
        long bytes = (await engine.BackupAsync(file, cancellationToken: stop)).Bytes;
        return bytes >= run.Size ? bytes : throw new IOException($"the backup has only {bytes} bytes");
    }

    /// <summary>The most that the heap holds after a full collection, at several points of a backup, above what it
    /// held before. The collections stop the process, so these backups are not timed.</summary>
    private static async Task<double> ExtraMiBAsync(FeatureRun run, StoreLoad load, CancellationToken stop)
    {
        var pipe = new Pipe();
        long before = GC.GetTotalMemory(forceFullCollection: true);
        Task backup = WriteAsync();
        long peak = before;
        long step = run.Size / MemorySamples;
        await using Stream source = pipe.Reader.AsStream();
        byte[] buffer = new byte[64 * 1024];
        for (long read = 0, next = step / 2; await source.ReadAsync(buffer, stop) is > 0 and int count; read += count)
        {
            if (read >= next)
            {
                peak = long.Max(peak, GC.GetTotalMemory(forceFullCollection: true));
                next += step;
            }
        }

        await backup;
        return (peak - before) / MiB;

        async Task WriteAsync()
        {
            await using Stream target = pipe.Writer.AsStream();
            _ = await load.Engine.BackupAsync(target, cancellationToken: stop);
        }
    }
}
