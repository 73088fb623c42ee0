using System;
using System.Buffers;
using System.Collections.Generic;
using System.CommandLine;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Load.Features;
using CoreEngine.Load.Resp;

namespace CoreEngine.Load.Peers;

/// <summary><c>redis</c>: SETs and GETs on three servers, against a Redis primary with two replicas.</summary>
/// <param name="floor">Null leaves out the comparison with the bare I/O.</param>
internal sealed class RedisCommand(
    BenchRun run, RespCluster ours, RedisServers redis, int rounds, FloorServers? floor = null)
{
    private const string Ours = "CoreEngine";
    private const string Theirs = "Redis";
    private const string Floor = "floor";
    private const int Keys = 1000;

    private static readonly Option<int> Rounds = Options.Of("--repetitions", "interleaved rounds", 5);

    /// <summary>The counts give each measurement about two seconds.</summary>
    private static readonly (string Flags, int Requests)[] Loads =
    [
        ("-c 64 -P 16 -d 256", 500_000), ("-c 64 -d 256", 80_000), ("-c 1 -d 256", 6000), ("-c 16 -d 65536", 5000),
    ];

    internal static Command Create() => BenchRun.Bind(
        new Command("redis", "the server against Redis with two replicas and fsync, and against the bare I/O")
        {
            Rounds, Options.Resp, Options.Home, Options.AllowMemory,
        },
        RunAsync);

    internal async Task CompareUnpipelinedAsync()
    {
        foreach ((string flags, int requests) in Loads[1..3])
        {
            await CompareAsync(flags, server => BenchmarkAsync(server, flags, requests / 2));
        }
    }

    private static async Task<bool> RunAsync(BenchRun run)
    {
        string tool = Options.RespTool(run.Get(Options.Resp))
            ?? throw new IOException("no command-line tool is built; name it with --resp");
        using var ours = new RespCluster(run.PathOf("resp"), tool, run.Stop);
        using var redis = new RedisServers(run.PathOf("redis"), replicas: 2, run.Stop);
        using var floor = new FloorServers(run.PathOf(Floor), run.Stop);
        await Task.WhenAll(floor.StartAsync(), redis.StartAsync(), ours.StartAsync());
        string banner = (await ChildProcess.RunAsync(["redis-server", "--version"])).RequireSuccess();
        var version = Version.Parse(banner.Split("v=")[1].Split(' ')[0]);
        run.Print($"peer:    Redis {version}");
        var command = new RedisCommand(run, ours, redis, int.Clamp(run.Get(Rounds), 1, 100), floor);
        foreach ((string flags, int requests) in Loads)
        {
            await command.CompareAsync(flags, server => BenchmarkAsync(server, flags, requests));
        }

        foreach (int percent in (int[])[10, 50])
        {
            await command.CompareAsync($"1 socket, {percent}% SET", server => MultiplexAsync(server, percent));
        }

        if (version < new Version(7, 2))
        {
            run.Print("WAITAOF is not measured, because it needs Redis 7.2");
            return true;
        }

        await command.CompareAsync("64 callers, WAITAOF", server => CallAsync(server, waits: server == redis.Primary));
        return true;
    }

    /// <remarks>The tool fails at the first error reply.</remarks>
    private static async Task<(double Rate, long Count)> BenchmarkAsync(IPEndPoint server, string flags, int requests)
    {
        string line = $"redis-benchmark -h {server.Address} -p {server.Port} --csv -t set -r {Keys} -n {requests}";
        string csv = (await ChildProcess.RunAsync($"{line} {flags}".Split(' '))).RequireSuccess();
        string rate = csv.TrimEnd().Split('\n')[^1].Split(',')[1].Trim('"');
        return (double.Parse(rate, CultureInfo.InvariantCulture), requests);
    }

    /// <summary>redis-benchmark cannot send two commands in turn, so both servers get this client.</summary>
    private static async Task<(double Rate, long Count)> CallAsync(IPEndPoint server, bool waits)
    {
        byte[][] requests = [.. Enumerable.Range(0, Keys).Select(key => Encoding.ASCII.GetBytes(
            $"*3\r\n$3\r\nSET\r\n$16\r\nkey:{key:D12}\r\n$256\r\n{new string('x', 256)}\r\n"
            + (waits ? "WAITAOF 1 1 0\r\n" : "")))];
        long total = 0;
        Throughput result =
            await Throughput.OfAsync(async () => total = await OverheadRows.RoundAsync(64, 2, RepeatAsync));
        return (result.Rate, total);

        async Task<long> RepeatAsync(CancellationToken end)
        {
            using var client = new TcpClient { NoDelay = true };
            await client.ConnectAsync(server, CancellationToken.None);
            byte[] expected = waits ? [.. "+OK\r\n*2\r\n:1\r\n"u8] : [.. "+OK\r\n"u8];
            byte[] reply = new byte[expected.Length + (waits ? ":1\r\n".Length : 0)];
            long count = 0;
            for (; !end.IsCancellationRequested; count++)
            {
                await client.GetStream().WriteAsync(requests[Random.Shared.Next(Keys)], CancellationToken.None);
                await client.GetStream().ReadExactlyAsync(reply, CancellationToken.None);
                if (!reply.StartsWith(expected))
                {
                    throw new IOException($"a write failed: {Encoding.UTF8.GetString(reply)}");
                }
            }

            return count;
        }
    }

    /// <summary>64 callers share one connection, as in StackExchange.Redis: each reply starts another command.
    /// </summary>
    private static async Task<(double Rate, long Count)> MultiplexAsync(IPEndPoint server, int writePercent)
    {
        string value = $"$256\r\n{new string('x', 256)}\r\n";
        byte[][] sets = Encode(key => $"*3\r\n$3\r\nSET\r\n$7\r\nmix:{key:D3}\r\n{value}");
        byte[][] gets = Encode(key => $"*2\r\n$3\r\nGET\r\n$7\r\nmix:{key:D3}\r\n");
        long total = 0;
        Throughput result =
            await Throughput.OfAsync(async () => total = await OverheadRows.RoundAsync(1, 2, RepeatAsync));
        return (result.Rate, total);

        static byte[][] Encode(Func<int, string> text) =>
            [.. Enumerable.Range(0, Keys).Select(key => Encoding.ASCII.GetBytes(text(key)))];

        async Task<long> RepeatAsync(CancellationToken end)
        {
            using var client = new TcpClient { NoDelay = true };
            await client.ConnectAsync(server, CancellationToken.None);
            (ArrayBufferWriter<byte> output, byte[] input) = (new(), new byte[64 * 1024]);
            (long sent, long answered, int held) = (0, 0, 0);
            while (!end.IsCancellationRequested || answered < sent)
            {
                for (output.ResetWrittenCount(); !end.IsCancellationRequested && sent < answered + 64; sent++)
                {
                    output.Write(sent < Keys ? sets[sent]
                        : (Random.Shared.Next(100) < writePercent ? sets : gets)[Random.Shared.Next(Keys)]);
                }

                await client.GetStream().WriteAsync(output.WrittenMemory, CancellationToken.None);
                held += await client.GetStream().ReadAtLeastAsync(
                    input.AsMemory(held), 1, true, CancellationToken.None);
                answered += TakeReplies(input, ref held, value.Length);
            }

            return answered;
        }
    }

    /// <summary>Removes the complete replies from the buffer, and returns their number.</summary>
    private static int TakeReplies(byte[] input, ref int held, int valueBytes)
    {
        Span<byte> rest = input.AsSpan(0, held);
        int count = 0;
        for (; rest.Length >= 5 && (rest[0] != '$' || rest[1] != '2' || rest.Length >= valueBytes); count++)
        {
            rest = rest.StartsWith("+OK\r\n"u8) ? rest[5..]
                : rest.StartsWith("$256\r"u8) ? rest[valueBytes..]
                : throw new IOException($"a command failed: {Encoding.UTF8.GetString(rest)}");
        }

        rest.CopyTo(input);
        held = rest.Length;
        return count;
    }

    private async Task CompareAsync(string name, Func<IPEndPoint, Task<(double Rate, long Count)>> load)
    {
        await JitWarmUp.RunAsync(ours.Processes, () => load(ours.Leader));
        var runner = new Runner<Throughput>(rounds);
        runner.Add(Ours, () => MeasureAsync(ours.Leader, ours.Processes));
        runner.Add(Theirs, () => MeasureAsync(redis.Primary, redis.Processes));
        if (floor is not null)
        {
            runner.Add(Floor, () => MeasureAsync(floor.Leader, floor.Processes));
        }

        await runner.RunAsync(run.Stop);
        run.Print($"{name,-20} {Side(Ours)}; {Side(Theirs)}; ratio {runner.Ratio(Ours, Theirs, static it => it.Rate)}");
        if (floor is not null)
        {
            run.Print($"{"",-20} {Side(Floor)}; floor / Redis {runner.Ratio(Floor, Theirs, static it => it.Rate)}; "
                + $"CPU / floor's {runner.Ratio(Ours, Floor, static it => it.CpuUs)}");
        }

        string Side(string side) => $"{side} {runner.Of(side, static it => it.Rate).Median,7:N0}/s, "
            + $"{runner.Of(side, static it => it.CpuUs).Median,5:N1} us of CPU";

        async Task<Throughput> MeasureAsync(IPEndPoint server, IReadOnlyList<ChildProcess> processes)
        {
            var before = ProcessGroup.CostsOf(processes);
            (double rate, long count) = await load(server);
            await redis.SettleAsync();
            return new(rate, ProcessGroup.CostsOf(processes).Since(before).CpuUs / (double)count, 0);
        }
    }
}
