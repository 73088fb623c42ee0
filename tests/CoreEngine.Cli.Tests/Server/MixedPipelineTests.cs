// Goal: reads and writes of one connection share a batch, and each command still sees exactly the earlier ones.
// Method: seeded pipelines against a dictionary, and a state machine that is held while commands arrive.
using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Demo;
using CoreEngine.Cli.Server;
using CoreEngine.Model;
using Xunit;
using static CoreEngine.Cli.Tests.Admin.AdminCalls;
using static CoreEngine.Cli.Tests.Server.StringCommandTests;

namespace CoreEngine.Cli.Tests.Server;

public sealed class MixedPipelineTests
{
    private const long SmallHeap = 96 * 1024 * 1024;
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);
    private static readonly string Large = new('v', 400_000);

    [Theory]
    [InlineData(1, "READLEVEL LINEARIZABLE")]
    [InlineData(2, "READLEVEL LINEARIZABLE")]
    [InlineData(3, "READLEVEL LOCAL")]
    [InlineData(4, "READLEVEL OWN")]
    [InlineData(5, "SESSION OPEN")]
    public async Task RandomPipelines_MatchASequentialModel(int seed, string setting)
    {
        await using ServedReplica replica = await ServedReplica.StartAsync(heapBytes: SmallHeap);
        await Task.WhenAll(Enumerable.Range(0, 3).Select(client => OnThreadAsync(() =>
        {
            using RespWire wire = replica.Connect();
            Assert.NotEqual('-', wire.Call(setting.Split(' '))[0]);
            var prng = new Prng((ulong)((10 * seed) + client));
            for (int round = 0; round < 6; round++)
            {
                Assert.Equal(0, CheckPipeline(wire, prng, $"{client}.{round}", round % 2 == 0 ? 300 : 70_000));
            }
        })));
        await UntilAsync(() => replica.State.Memory.LargeReplies.Users == (0, 0));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task RandomPipelines_MatchASequentialModel_ThroughLeaderTransfers()
    {
        using var scratch = new ScratchDirectory();
        using var cluster = new ServerCluster(
            scratch.Path,
            new() { SegmentBytes = 16 << 20, RoundTrip = static (_, _) => TimeSpan.FromMilliseconds(30) });
        await cluster.StartAsync();
        _ = await cluster.FindLeaderAsync(Patience, default);
        Task transfers = Task.Run(async () =>
        {
            for (int i = 0; i < 9; i++)
            {
                using var admin = new RespWire((await cluster.FindLeaderAsync(Patience, default)).Client);
                _ = admin.Call("CE.ADMIN", "TRANSFER", $"{(i % 3) + 1}");
            }
        });
        await Task.WhenAll(cluster.Replicas.Select(replica => OnThreadAsync(() =>
        {
            using var wire = new RespWire(replica.Client);
            var prng = new Prng(replica.Replica);
            for (int round = 0, clean = 0; !transfers.IsCompleted || clean < 3; round++)
            {
                clean += CheckPipeline(wire, prng, $"{replica.Replica}.{round}", 300) == 0 ? 1 : 0;
                Assert.InRange(round - clean, -1, 100);
            }
        })));
        await transfers;
        using var last = new RespWire(cluster.Replicas[0].Client);
        Assert.Matches(@"\nterm:([4-9]|\d\d)", last.Call("INFO"));
    }

    /// <summary>With a timeout for each change of kind, this pipeline would take an hour.</summary>
    [Theory]
    [InlineData("LINEARIZABLE")]
    [InlineData("STALE 1")]
    [Trait("Category", "Slow")]
    public async Task WithoutAQuorum_AWholePipelineIsRefused_AndTheConnectionRecovers(string level)
    {
        const int Blocks = 1000;
        using var scratch = new ScratchDirectory();
        using ServerCluster cluster = DemoCluster.Format(scratch.Path);
        await cluster.StartAsync();
        using var wire = new RespWire(cluster.Replicas[0].Client);
        await UntilAsync(() => wire.Call("SET", "a", "0") == "+OK");
        Run(wire, $"READLEVEL {level} > +OK");
        await Task.WhenAll(cluster.Replicas.Skip(1).Select(static replica => replica.KillAsync()));
        await OnThreadAsync(() =>
        {
            Send(wire, Enumerable.Repeat<string[]>(["SET a 1", "GET a", "PING"], Blocks).SelectMany(static it => it));
            for (int i = 0; i < Blocks; i++)
            {
                Assert.Equal(('-', '-', "+PONG"), (wire.Read()[0], wire.Read()[0], wire.Read()));
            }
        }).WaitAsync(Patience);

        await cluster.Replicas[1].StartAsync();
        await UntilAsync(() => wire.Call("SET", "a", "2") == "+OK");
    }

    [Fact]
    public async Task ReadsAndWrites_StartTogether_WhileEarlierRepliesLeave_AndTheFeedShowsOnlyWrites()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        await WhileHeldAsync(replica, async () =>
        {
            Send(wire, ["PING", "GET a", "SET a 1", "GET a", "EXISTS a", "SET a 2", "GET a"]);
            Assert.Equal("+PONG", wire.Read());
            await UntilAsync(() => replica.State.Group.Status.PendingProposals == 5);
        });

        Assert.Equal("nil +OK 1 :1 +OK 2", string.Join(' ', Enumerable.Range(0, 6).Select(_ => wire.Read())));
        (_, string feed) = await ToolAsync("feed", "--json", "--connect", $"{replica.Endpoint}");
        Assert.Equal(
            [true, true], feed.Split('\n').Select(static it => it.Contains("\"set\"", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task WhileWritesAreRefused_TheReadsAmongThemAreAnswered()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();

        // Tickets that nobody collects keep their slots.
        Refusal refusal = default;
        await UntilAsync(() =>
        {
            while (replica.State.Group.TryPropose([1, 1, (byte)'a', 1, (byte)'0'], out _, out refusal))
            {
                Assert.Equal(default, refusal);
            }

            return replica.State.Group.Runtime.Slots is var slots && slots.InUse >= slots.Capacity;
        });
        Assert.Equal(RefusalCode.QueueFull, refusal.Code);

        Send(wire, ["GET a", "SET a 1", "GET a", "EXISTS a", "SET a 2", "GET a"]);
        Assert.Equal("0-0:-0", string.Concat(Enumerable.Range(0, 6).Select(_ => wire.Read()[0])));
    }

    [Fact]
    public async Task RepliesBeyondTheBudget_AreAnsweredBeforeTheNextWrite()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync(heapBytes: SmallHeap);
        using RespWire wire = replica.Connect();
        string[] reads = [.. Enumerable.Repeat("GET a", 40)];
        Send(wire, [$"SET a {Large}", .. reads, "SET b 1", .. reads, "DEL a"]);
        string[] values = [.. reads.Select(static _ => Large)];
        string[] expected = ["+OK", .. values, "+OK", .. values, ":1"];
        Assert.All(expected, reply => Assert.Equal(reply, wire.Read()));
    }

    [Fact]
    public async Task AValueThatGrowsUnderWaitingReads_TakesBoundedMemory()
    {
        const int Reads = 100;
        await using ServedReplica replica = await ServedReplica.StartAsync(heapBytes: SmallHeap);
        using RespWire wire = replica.Connect();
        using RespWire other = replica.Connect();
        await WhileHeldAsync(replica, async () =>
        {
            other.Send("SET", "a", Large);
            await UntilAsync(() => replica.State.Group.Status.PendingProposals == 1);
            Send(wire, [.. Enumerable.Repeat("GET a", Reads), "SET a 1"]);
            await UntilAsync(() => replica.State.Group.Status.PendingProposals == 3);
        });

        string[] replies = [.. Enumerable.Range(0, Reads).Select(_ => wire.Read())];
        Assert.Equal(Large, replies[0]);
        Assert.StartsWith("-OOM ", replies[^1], StringComparison.Ordinal);
        Assert.Equal(2, replies.Distinct().Count());
        Assert.Equal("+OK", wire.Read());
    }

    /// <summary>Sends a random pipeline on new keys, and compares the replies until an outcome is unknown.</summary>
    /// <returns>The number of errors.</returns>
    private static int CheckPipeline(RespWire wire, Prng prng, string prefix, int valueBytesMax)
    {
        long writePercent = prng.Between(5, 95);
        string[] commands = [.. Enumerable.Range(0, 300).Select(i =>
            prng.Between(0, 100) < writePercent
                ? prng.Between(0, 5) switch
                {
                    0 => $"DEL {Key()}",
                    1 => $"APPEND {Key()} +{i}",
                    2 => $"MSET {Key()} m{i} {Key()} n{i}",
                    3 => $"SET {Key()} {new string('x', (int)prng.Between(1, valueBytesMax))}",
                    _ => $"SET {Key()} v{i}",
                }
                : prng.Between(0, 40) switch
                {
                    0 => $"ECHO {i}",
                    < 8 => $"MGET {Key()} {Key()}",
                    < 16 => $"EXISTS {Key()} {Key()}",
                    _ => $"GET {Key()}",
                })];
        Send(wire, commands);

        (Dictionary<string, string> model, int errors, bool isKnown) = ([], 0, true);
        foreach (string command in commands)
        {
            string reply = wire.Read();
            errors += reply[0] == '-' ? 1 : 0;
            isKnown &= !reply.StartsWith("-UNKNOWN", StringComparison.Ordinal);
            if (isKnown && reply[0] != '-')
            {
                Assert.Equal((command, Apply(model, command.Split(' '))), (command, reply));
            }
        }

        return errors;

        string Key() => $"{prefix}.{prng.Between(0, 4)}";
    }

    private static string Apply(Dictionary<string, string> model, string[] words)
    {
        switch (words[0])
        {
            case "SET" or "MSET":
                Array.ForEach([.. words[1..].Chunk(2)], pair => model[pair[0]] = pair[1]);
                return "+OK";
            case "APPEND":
                return Integer((model[words[1]] = model.GetValueOrDefault(words[1]) + words[2]).Length);
            default:
                return words[0] switch
                {
                    "DEL" => model.Remove(words[1]) ? ":1" : ":0",
                    "EXISTS" => Integer(words[1..].Count(model.ContainsKey)),
                    "MGET" => $"[{string.Join(' ', words[1..].Select(key => model.GetValueOrDefault(key, "nil")))}]",
                    "GET" => model.GetValueOrDefault(words[1], "nil"),
                    _ => words[1],
                };
        }

        static string Integer(int number) => string.Create(CultureInfo.InvariantCulture, $":{number}");
    }

    private static void Send(RespWire wire, IEnumerable<string> commands) =>
        wire.SendBytes([.. commands.SelectMany(static command => RespWire.Encode(command.Split(' ')))]);

    private static Task OnThreadAsync(Action work) =>
        Task.Factory.StartNew(work, default, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private static async Task WhileHeldAsync(ServedReplica replica, Func<Task> work)
    {
        using var entered = new SemaphoreSlim(0);
        using var released = new SemaphoreSlim(0);
        Task held = replica.State.Group.QueryAsync(
            (KeyValueMachine _, int _) => entered.Release() + (released.Wait(Patience) ? 1 : 0),
            0,
            Read.Local).AsTask();
        try
        {
            await entered.WaitAsync();
            await work();
        }
        finally
        {
            released.Release();
            await held;
        }
    }
}
