// Goal: clients that share the server's one thread get their replies in order, and none can keep it from the others.
// Method: a cluster of one in this process, with each poller. Work is counted in rounds of the loop, never timed.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Server;
using CoreEngine.Model;
using Xunit;
using static CoreEngine.Cli.Tests.Server.StringCommandTests;

namespace CoreEngine.Cli.Tests.Server;

public sealed class SharedThreadTests
{
    private static readonly string Large = new('v', 100_000);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task ConcurrentPipelines_OfEveryKindOfCommand_AreAnsweredInOrder(bool isPortable)
    {
        await using ServedReplica replica = await ServedReplica.StartAsync(isPortable: isPortable);
        using RespWire first = replica.Connect();
        await Task.WhenAll(Enumerable.Range(1, 6).Select(client => OnThreadAsync(() =>
        {
            var prng = new Prng((ulong)client);
            (string Command, string Reply)[] script = [.. Script(prng, $"k{client}")];
            byte[] bytes = [.. script.SelectMany(static step => RespWire.Encode(step.Command.Split(' ')))];
            using RespWire wire = replica.Connect();
            for (int sent = 0, length; sent < bytes.Length; sent += length)
            {
                length = int.Min(bytes.Length - sent, (int)prng.Between(1, 3000));
                wire.SendBytes(bytes.AsSpan(sent, length));
            }

            wire.Shutdown();
            Assert.Equal(script, script.Select(step => (step.Command, wire.Read())).ToArray());
            Assert.Equal("closed", wire.Read());
        })));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task SilentDeafAndFloodingClients_KeepNoOtherWaiting(bool isPortable)
    {
        const int Unread = 200;
        await using ServedReplica replica = await ServedReplica.StartAsync(isPortable: isPortable);
        using RespWire wire = replica.Connect();
        using RespWire silent = replica.Connect();
        using RespWire deaf = replica.Connect();
        using RespWire flooding = replica.Connect();
        Run(wire, $"SET large {Large} > +OK");
        silent.SendBytes("*2\r\n$4\r\nECHO\r\n$2\r\na"u8);
        deaf.SendBytes(Repeat("GET large\n", Unread));

        // Empty lines need no reply, so nothing holds this client back.
        byte[] flood = Repeat("\n", ServerLimits.InputBytes);
        flooding.SendBytes(flood);
        Task served = OnThreadAsync(() =>
        {
            for (int i = 1; i <= 20; i++)
            {
                Run(wire, $"INCR n > :{i} | GET n > {i}");
            }
        });
        await OnThreadAsync(() =>
        {
            while (!served.IsCompleted)
            {
                flooding.SendBytes(flood);
            }
        });

        await served;
        silent.SendBytes("b\r\n"u8);
        Assert.Equal("ab", silent.Read());
        Assert.All(Enumerable.Range(0, Unread), _ => Assert.Equal(Large, deaf.Read()));
        Run(flooding, "PING > +PONG");
    }

    [Fact]
    public async Task ALongPipeline_TakesManyRounds()
    {
        const int Rounds = 40;
        const int Count = Rounds * ServerLimits.RoundCommandsMax;
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        long before = OnLoop(replica, () => replica.Loop.Round);
        wire.SendBytes(Repeat("PING\n", Count));
        Assert.All(Enumerable.Range(0, Count), _ => Assert.Equal("+PONG", wire.Read()));
        Assert.InRange(OnLoop(replica, () => replica.Loop.Round) - before, Rounds, long.MaxValue);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task WhileAWriteWaits_OtherClientsAreServed(bool isPortable)
    {
        await using ServedReplica replica = await ServedReplica.StartAsync(isPortable: isPortable);
        using RespWire writer = replica.Connect();
        using RespWire other = replica.Connect();
        using var entered = new SemaphoreSlim(0);
        using var released = new SemaphoreSlim(0);
        Task held = replica.State.Group.QueryAsync(
            (KeyValueMachine _, int _) => entered.Release() + (released.Wait(TimeSpan.FromMinutes(2)) ? 1 : 0),
            0,
            Read.Local).AsTask();
        try
        {
            await entered.WaitAsync();
            writer.SendBytes("SET a 1\nGET a\nPING\n"u8);
            await UntilAsync(() => replica.State.Group.Status.PendingProposals > 0);
            Run(other, "PING > +PONG | ECHO a > a");
            Assert.False(held.IsCompleted);
        }
        finally
        {
            released.Release();
            await held;
        }

        Assert.Equal(("+OK", "1", "+PONG"), (writer.Read(), writer.Read(), writer.Read()));
    }

    /// <summary>Closing with unread input would reset the connection, and discard the replies on their way.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task AClosingConnection_DoesNotTakeASlowRoundForAPauseOfItsClient(bool isPortable)
    {
        await using ServedReplica replica = await ServedReplica.StartAsync(isPortable: isPortable);
        using RespWire wire = replica.Connect();
        Run(wire, "PING > +PONG");
        long startMs = Environment.TickCount64;
        bool isOpen = await SendInSlowRoundsAsync();

        // A busy machine may use up the total time, after which closing is right.
        Assert.True(isOpen || Environment.TickCount64 - startMs >= ClientPipe.LingerTotalMs);

        // The loop's own thread sends, so that there is new input in every round.
        async Task<bool> SendInSlowRoundsAsync()
        {
            await replica.Loop.NextRound();
            for (int round = 0; round < 8 && replica.State.Connections > 0; round++)
            {
                wire.Send("QUIT");
                _ = SpinWait.SpinUntil(static () => false, ClientPipe.LingerPauseMs + 20);
                wire.Send("QUIT");
                await replica.Loop.NextRound();
            }

            return replica.State.Connections > 0;
        }
    }

    [Fact]
    public async Task WritesAndReads_AllocateNothingOnTheThread()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        RespWire[] wires = [.. Enumerable.Range(0, 16).Select(_ => replica.Connect())];

        // Pools fill at first, and a collection may trim them at any time. So one clean pass is enough.
        long least = long.MaxValue;
        for (int pass = 0; pass < 50 && least > 0; pass++)
        {
            long before = OnLoop(replica, GC.GetAllocatedBytesForCurrentThread);
            Array.ForEach(wires, static wire => wire.Send("SET", "a", "1"));
            Assert.All(wires, static wire => Assert.Equal("+OK", wire.Read()));
            Assert.All(wires, static wire => Assert.Equal("1", wire.Call("GET", "a")));
            least = long.Min(least, OnLoop(replica, GC.GetAllocatedBytesForCurrentThread) - before);
        }

        Array.ForEach(wires, static wire => wire.Dispose());
        Assert.Equal(0, least);
    }

    /// <summary>Runs of commands that complete on the loop, on the shard and on the thread pool.</summary>
    private static IEnumerable<(string Command, string Reply)> Script(Prng prng, string key)
    {
        (int value, int counter) = (1, 0);
        yield return ($"INCR {key}", ":1");
        for (int run = 0; run < 40; run++)
        {
            int kind = (int)prng.Between(0, 7);
            for (int left = kind < 3 ? (int)prng.Between(1, 300) : 1; left > 0; left--)
            {
                (string, string)[] steps = kind switch
                {
                    0 => [($"INCR {key}", $":{++value}")],
                    1 => [($"GET {key}", $"{value}")],
                    2 => [($"ECHO {left}", $"{left}")],
                    3 => [($"C.INCR {key}", $":{++counter}"), ($"C.GET {key}", $":{counter}")],
                    4 => [("MULTI", "+OK"), ($"INCR {key}", "+QUEUED"), ("EXEC", $"[:{++value}]")],
                    5 => [("INFO nothing", string.Empty)],
                    _ => [("GET", "-ERR wrong number of arguments for 'get' command")],
                };
                foreach ((string, string) step in steps)
                {
                    yield return step;
                }
            }
        }
    }

    private static byte[] Repeat(string text, int count) =>
        Encoding.ASCII.GetBytes(string.Concat(Enumerable.Repeat(text, count)));

    private static Task OnThreadAsync(Action work) =>
        Task.Factory.StartNew(work, default, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Reads a number on the loop's thread, without allocating there.</summary>
    private static long OnLoop(ServedReplica replica, Func<long> read)
    {
        long result = -1;
        replica.Loop.Post(_ => Volatile.Write(ref result, read()), null);
        Assert.True(SpinWait.SpinUntil(() => Volatile.Read(ref result) >= 0, TimeSpan.FromMinutes(2)));
        return result;
    }
}
