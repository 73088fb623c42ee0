using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Load.Peers;
using CoreEngine.Load.Resp;

namespace CoreEngine.Load.Width;

/// <summary>The server against Redis with two replicas, Garnet and the bare I/O. CPU time is the servers'.</summary>
internal static class RespRows
{
    private const string Redis = "Redis";
    private const string Garnet = "Garnet";
    private const string Floor = "C floor";

    private static readonly string[] Peers = [Redis, Garnet];
    private static readonly string[] PeersAndFloor = [Redis, Garnet, Floor];
    private static readonly string ManyKeys = string.Join(' ', Enumerable.Repeat("key:__rand_int__", 100));

    /// <summary>Takes the side's name, its address and the seconds.</summary>
    private delegate Task<(double Rate, long Count)> Load(string side, IPEndPoint server, double seconds);

    internal static IEnumerable<WidthRow> All =>
    [
        Row("set/resp/256B-1-connection", Benchmark("-c 1 -d 256 -t set", 3000), PeersAndFloor),
        Row("set/resp/256B", Benchmark("-c 64 -d 256 -t set", 40_000), PeersAndFloor, 1.4),
        Row("set/resp/256B-pipelined", PipelinedSets, PeersAndFloor, 2),
        Row("get/resp/256B-1-connection", Reads("-c 1 -t get", 15_000), Peers),
        Row("get/resp/256B", Reads("-c 64 -t get", 80_000), Peers),
        Row("get/resp/256B-pipelined", Reads("-c 64 -P 16 -t get", 600_000), Peers, 1.1),
        Row("mget/resp/100-keys", Reads($"-c 64 MGET {ManyKeys}", 10_000), Peers, 0.9),
        Row("incr/resp/1k-keys", Benchmark("-c 64 -t incr", 40_000), Peers, 1.3),
        Row("mixed/resp/10-percent-set", (_, at, seconds) => RespLoads.MultiplexAsync(at, 10, seconds), PeersAndFloor),
        Row("mixed/resp/50-percent-set", (_, at, seconds) => RespLoads.MultiplexAsync(at, 50, seconds), PeersAndFloor),
        Row("set/resp/256B-waitaof", (side, at, seconds) => RespLoads.CallAsync(at, side == Redis, seconds), [Redis]),
        Row("set/resp/64KiB", Benchmark("-c 16 -d 65536 -t set", 2500), PeersAndFloor),
        Row("get/resp/64KiB", Reads("-c 16 -t get", 10_000, bytes: 65_536), Peers),
        new("set/resp/256B-pipelined-aged", Figure.Rate, AgeAsync, 2) { Stage = "resp" },
    ];

    private static Load PipelinedSets => Benchmark("-c 64 -P 16 -d 256 -t set", 250_000);

    /// <summary>First both servers get values of all sizes, side by side.</summary>
    private static async Task<Side[]> AgeAsync(Stage stage)
    {
        string[] names = [Side.Ours, Redis];
        long end = Environment.TickCount64 + (1000L * stage.Run.Get(WidthCommand.Age));
        await Task.WhenAll(
            names.Select(name => stage.OnceAsync(name, () => StartAsync(stage, name))).Select(WriteAsync));
        return [.. names.Select(name => SideOf(stage, name, PipelinedSets))];

        async Task WriteAsync(Task<Servers> servers)
        {
            for (int turn = 0; Environment.TickCount64 < end; turn++)
            {
                int bytes = 16 << (turn * 5 % 13);
                _ = await RespLoads.BenchmarkAsync(
                    (await servers).Address, $"-c 16 -P 4 -d {bytes} -t set", 40_000_000 / (bytes + 1000));
            }
        }
    }

    /// <param name="rate">About what the servers reach, which gives the number of requests.</param>
    private static Load Benchmark(string flags, int rate) => (_, server, seconds) =>
        RespLoads.BenchmarkAsync(server, flags, int.Max(64, (int)(rate * seconds)));

    /// <summary>Stores all keys before the first round at each server.</summary>
    private static Load Reads(string flags, int rate, int bytes = 256)
    {
        HashSet<IPEndPoint> filled = [];
        return async (side, server, seconds) =>
        {
            await (filled.Add(server) ? RespLoads.FillAsync(server, bytes) : Task.CompletedTask);
            return await Benchmark(flags, rate)(side, server, seconds);
        };
    }

    private static WidthRow Row(string name, Load load, string[] peers, double? target = null)
    {
        return new(name, Figure.Rate, stage => Task.FromResult(SidesOf(stage)), target) { Stage = "resp" };

        Side[] SidesOf(Stage stage) => [.. peers.Prepend(Side.Ours).Select(side => SideOf(stage, side, load))];
    }

    /// <summary>A server starts in its first round, so that its failure is its side's.</summary>
    private static Side SideOf(Stage stage, string name, Load load)
    {
        Servers? servers = null;
        return new(name, MeasureAsync) { Processes = () => servers?.Processes ?? [] };

        async Task<Throughput> MeasureAsync()
        {
            servers = await stage.OnceAsync(name, () => StartAsync(stage, name));
            var before = ProcessGroup.CostsOf(servers.Processes);

            // Longer than other rounds, because the kernel counts another process's CPU time in ticks of 10 ms.
            (double rate, long count) = await load(name, servers.Address, 2 * stage.Seconds);
            await (servers.Settle?.Invoke() ?? Task.CompletedTask);
            return new(rate, ProcessGroup.CostsOf(servers.Processes).Since(before).CpuUs / (double)count, -1);
        }
    }

    private static async Task<Servers> StartAsync(Stage stage, string name)
    {
        switch (name)
        {
            case Redis:
                var redis = stage.Own(new RedisServers(stage.NewPath(), replicas: 2, stage.Stop));
                await redis.StartAsync();
                BenchRun.Progress((await ChildProcess.RunAsync(["redis-server", "--version"])).RequireSuccess().Trim());
                return new(redis.Primary, redis.Processes, redis.SettleAsync);
            case Garnet:
                return await StartGarnetAsync(stage);
            case Floor:
                var floor = stage.Own(new FloorServers(stage.NewPath(), stage.Stop));
                await floor.StartAsync();
                return new(floor.Leader, floor.Processes);
            default:
                string tool = Options.RespTool(stage.Run.Get(Options.Resp))
                    ?? throw new IOException("no command-line tool is built; name it with --resp");
                var ours = stage.Own(new RespCluster(stage.NewPath(), tool, stage.Stop));
                await ours.StartAsync();
                return new(ours.Leader, ours.Processes);
        }
    }

    /// <summary>One process, which writes its log before it replies.</summary>
    /// <remarks>Its default device needs glibc 2.38. Seen with strace: this one uses O_DIRECT, and no fsync.</remarks>
    private static async Task<Servers> StartGarnetAsync(Stage stage)
    {
        (string home, IPEndPoint address) = (stage.NewPath(), FreePorts.Addresses(1)[0]);
        var server = stage.Own(new ProcessGroup(home));
        server.Start(
        [
            "garnet-server", "--bind", $"{address.Address}", "--port", $"{address.Port}", "--checkpointdir", home,
            "--aof", "--aof-commit-wait", "--memory", "1g", "--device-type", "RandomAccess",
        ]);
        _ = await server.FindLeaderAsync(
            Garnet, [address], at => FloorServers.TakesWritesAsync(at, stage.Stop), stage.Stop);
        return new(address, server.Members);
    }

    /// <param name="Settle">Waits for work that a round has left behind.</param>
    private sealed record Servers(IPEndPoint Address, IReadOnlyList<ChildProcess> Processes, Func<Task>? Settle = null);
}
