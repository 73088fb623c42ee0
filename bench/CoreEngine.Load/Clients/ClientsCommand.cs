using System;
using System.CommandLine;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Cluster;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Load.Features;
using CoreEngine.Load.Peers;
using Microsoft.Extensions.Caching.StackExchangeRedis;

namespace CoreEngine.Load.Clients;

/// <summary><c>clients</c>: what an instance without a disk costs. The measured client runs in this process.</summary>
/// <remarks>It uses a follower, because each call then takes the longer way.</remarks>
internal sealed class ClientsCommand(BenchRun run, InstanceCluster cluster)
{
    private const int Callers = 256;
    private const int IdleClients = 200;
    private const int RoundMs = 1000;
    private const string Client = "client";
    private const string Follower = "follower";

    private static readonly string[] AllRows = ["pause", "start", "writes", "idle", "cache"];
    private static readonly Option<int> Rounds = Options.Of("--repetitions", "interleaved rounds", 9).Within(1, 100);
    private static readonly Option<string[]> Rows =
        Options.List("--rows", "what to measure", AllRows).AcceptOnlyFromAmong(AllRows);

    internal static Command Create() => BenchRun.Bind(
        new Command("clients", "a client against a follower, Redis, and the application without the engine")
        {
            Rows, Rounds, Options.Home,
        },
        static async run =>
        {
            using (var cluster = new InstanceCluster(run.PathOf("cluster")))
            {
                await new ClientsCommand(run, cluster).RunAsync();
            }

            run.Print($"machine: {run.Others}");
            return true;
        });

    private static Task<Writes> WriteAsync(ChildProcess instance, int callers, int milliseconds = RoundMs) =>
        InstanceCluster.AskAsync<Writes>(instance, $"write {callers} {milliseconds}");

    private static Task<Writes> WriteAsync(Instance client, int callers) =>
        client.WriteAsync(callers, RoundMs / 1000.0);

    private static async Task<Writes> RequireAppliedAsync(Task<Writes> round) => await round is { Failed: 0 } writes
        ? writes
        : throw new IOException($"{(await round).Failed} writes were not applied");

    private static async Task SignalAsync(ChildProcess process, string signal) =>
        (await ChildProcess.RunAsync(["kill", signal, $"{process.Id}"])).RequireSuccess();

    /// <summary>The kills come first, while the replicas have little to replay.</summary>
    private async Task RunAsync()
    {
        foreach (string row in AllRows.Intersect(run.Get(Rows)!))
        {
            (_, uint follower) = await cluster.FindRolesAsync();
            await (row switch
            {
                "pause" => ComparePausesAsync(),
                "start" => CompareStartsAsync(),
                "writes" => CompareWritesAsync(follower),
                "idle" => CompareIdleAsync(follower),
                _ => CompareCachesAsync(follower),
            });
        }
    }

    private async Task ComparePausesAsync()
    {
        const string OfLeader = "client of the leader";
        const string OfFollower = "client of a follower";
        Runner<Writes> runner = await CompareAsync(
            (Follower, () => KillAsync(hasClient: false, killsLeader: true)),
            (OfLeader, () => KillAsync(hasClient: true, killsLeader: true)),
            (OfFollower, () => KillAsync(hasClient: true, killsLeader: false)));
        Print("pause after a kill, ms", runner, static it => it.PauseMs);
        Print("writes that had to be repeated", runner, static it => it.Failed);
        foreach (string name in (string[])[OfLeader, OfFollower])
        {
            Judge(name, runner.Ratio(name, Follower, static it => it.PauseMs), max: 1.5);
        }
    }

    private async Task<Writes> KillAsync(bool hasClient, bool killsLeader)
    {
        (uint leader, uint follower) = await cluster.FindRolesAsync();
        uint victim = killsLeader ? leader : follower;
        await using Instance? client = hasClient ? await cluster.ConnectAsync(victim) : null;
        Task<Writes> writes = client is null ? WriteAsync(cluster[follower], 1) : WriteAsync(client, 1);
        await Task.Delay(RoundMs / 2, run.Stop);
        cluster[victim].Kill();
        Writes result = writes.IsCompleted ? throw new IOException("the writes ended before the kill") : await writes;
        _ = await cluster[victim].WaitAsync();
        cluster.Restart(victim);
        return result;
    }

    private async Task CompareStartsAsync()
    {
        const string Local = "no engine";
        var starts = new StartRows(run);
        string[] settings = cluster.SettingsOf(PeerName.Client);

        // The replicas compile their side of a connection.
        await JitWarmUp.RunAsync(cluster.Replicas, () => starts.AsClientAsync(settings));
        Runner<Start> runner =
            await CompareAsync((Local, starts.WithoutEngineAsync), (Client, () => starts.AsClientAsync(settings)));
        Print("time to ready, ms", runner, static it => it.ReadyMs);
        Judge(Client, runner.Ratio(Client, Local, static it => it.ReadyMs), max: 1.5);
        Print("resident MiB", runner, static it => it.ResidentMiB);
        Judge(Client, runner.Ratio(Client, Local, static it => it.ResidentMiB), max: 1.5);
    }

    private async Task CompareWritesAsync(uint follower)
    {
        await using Instance client = await cluster.ConnectAsync(follower);
        await JitWarmUp.RunAsync(cluster.Replicas, async () =>
            _ = (await WriteAsync(cluster[follower], Callers), await WriteAsync(client, Callers),
                await WriteAsync(client, 1)));
        Runner<Writes> many = await CompareAsync(Callers);
        Print($"keyed writes per second, {Callers} in flight", many, static it => it.Rate);
        Judge(Client, many.Ratio(Client, Follower, static it => it.Rate), min: 0.5);
        Runner<Writes> one = await CompareAsync(1);
        Print("median latency of one write, us", one, static it => it.MedianUs);
        Judge(Client, one.Ratio(Client, Follower, static it => it.MedianUs), max: 1.5);

        Task<Runner<Writes>> CompareAsync(int callers) => this.CompareAsync(
            (Follower, () => RequireAppliedAsync(WriteAsync(cluster[follower], callers))),
            (Client, () => RequireAppliedAsync(WriteAsync(client, callers))));
    }

    [SuppressMessage("Reliability", "CA2025", Justification = "the cluster disposes its processes after all rows")]
    private async Task CompareIdleAsync(uint follower)
    {
        const string Alone = "no other client";
        const string Crowded = "idle and frozen clients";
        await using Instance client = await cluster.ConnectAsync(follower);
        (ChildProcess idle, ChildProcess frozen) = (cluster.Spawn(PeerName.Client), cluster.Spawn(PeerName.Client));
        await JitWarmUp.RunAsync([.. cluster.Replicas, idle, frozen], () => MeasureAsync(isCrowded: true));
        Runner<Writes> runner =
            await CompareAsync((Alone, () => MeasureAsync(false)), (Crowded, () => MeasureAsync(true)));
        Print($"a client's writes per second beside {IdleClients} others", runner, static it => it.Rate);
        Judge(Crowded, runner.Ratio(Crowded, Alone, static it => it.Rate), min: 0.95);
        idle.Kill();
        frozen.Kill();

        // Both variants connect the idle clients first, so that both have the same garbage to collect.
        async Task<Writes> MeasureAsync(bool isCrowded)
        {
            _ = await InstanceCluster.AskAsync<int>(idle, $"hosts {IdleClients}");
            _ = isCrowded ? 0 : await InstanceCluster.AskAsync<int>(idle, "hosts 0");
            Task<Writes> interrupted = WriteAsync(frozen, Callers, RoundMs / 4);
            await (isCrowded ? Task.Delay(RoundMs / 8, run.Stop) : interrupted);
            await (isCrowded ? SignalAsync(frozen, "-STOP") : Task.CompletedTask);

            // An idle client sends a heartbeat every two seconds.
            Writes writes = await RequireAppliedAsync(client.WriteAsync(Callers, seconds: 2));
            await SignalAsync(frozen, "-CONT");
            _ = await interrupted;
            return writes;
        }
    }

    private async Task CompareCachesAsync(uint follower)
    {
        const string Redis = "Redis";
        await using Instance client = await cluster.ConnectAsync(follower);
        using var server = new RedisServers(run.PathOf("redis"), replicas: 0, run.Stop);
        await server.StartAsync();
        using var redis = new RedisCache(new RedisCacheOptions { Configuration = $"{server.Primary}" });
        await CacheRows.FillAsync(client.Cache, Callers, run.Stop);
        await CacheRows.FillAsync(redis, Callers, run.Stop);
        var runner = new Runner<Throughput>(2 * run.Get(Rounds)) { WarmUpRounds = CacheRows.WarmUpRounds };
        runner.Add(Redis, () => CacheRows.MeasureAsync([redis], Callers, isWrite: false));
        runner.Add(Client, () => CacheRows.MeasureAsync([client.Cache], Callers, isWrite: false));
        await runner.RunAsync(run.Stop);
        Print($"cache reads per second, {Callers} in flight", runner, static it => it.Rate);
        Print("CPU per read in the caller's process, us", runner, static it => it.CpuUs);
        Judge(Client, runner.Ratio(Client, Redis, static it => it.Rate), min: 0.8);
    }

    private async Task<Runner<T>> CompareAsync<T>(params (string Name, Func<Task<T>> Measure)[] variants)
    {
        var runner = new Runner<T>(run.Get(Rounds));
        Array.ForEach(variants, it => runner.Add(it.Name, it.Measure));
        await runner.RunAsync(run.Stop);
        return runner;
    }

    private void Print<T>(string title, Runner<T> runner, Func<T, double> figure)
    {
        run.Print($"{title}:");
        foreach (string name in runner.Names)
        {
            run.Print($"  {name,-24} {runner.Of(name, figure)}");
        }
    }

    private void Judge(string name, Series ratio, double? min = null, double? max = null) => run.Print(
        $"  ratio of {name}: {ratio}; target {min ?? max}: {Verdict.Of(ratio.Median >= min || ratio.Median <= max)}");
}
