using System;
using System.Collections.Concurrent;
using System.IO;
using System.Linq;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using Xunit;

namespace CoreEngine.Cli.Tests.Server;

/// <summary>Extreme arguments, a small heap, an internal error and a shutdown all end in a reply.</summary>
public sealed class ServerRobustnessTests
{
    private const long SmallHeap = 64 * 1024 * 1024;
    private static readonly string Large = new('v', 500_000);

    [Fact]
    public async Task Arguments_out_of_range_get_an_error_and_the_connection_stays_usable()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        string[] commands =
        [
            $"SESSION RESUME 1 {ulong.MaxValue - 15}", $"SESSION RESUME 1 {long.MaxValue}",
            $"SESSION RESUME {ulong.MaxValue} 1", $"SESSION OPEN {ulong.MaxValue}",
            $"READLEVEL ENTRIES {new string('0', 64)}7", "CE.ADMIN ADD 2 0.0.0.0:7102", "CE.ADMIN ADD 2 [::]:7102",
        ];
        Assert.All(commands, line => Assert.StartsWith("-ERR ", wire.Call(line.Split(' ')), StringComparison.Ordinal));
        Assert.Equal("+OK", wire.Call("SET", "a", "1"));
    }

    [Fact]
    public async Task At_the_memory_limit_writes_are_refused_until_keys_are_deleted()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync(heapBytes: SmallHeap);
        using RespWire wire = replica.Connect();
        Assert.StartsWith("-OOM ", Fill(wire), StringComparison.Ordinal);
        Assert.Equal(Large, wire.Call("GET", "key0"));
        Assert.Equal(":1", wire.Call("DEL", "key0"));
        Assert.Equal("+OK", wire.Call("SET", "other", Large));
    }

    [Fact]
    public async Task A_replica_accepts_only_what_the_smallest_member_can_hold()
    {
        using var scratch = new ScratchDirectory();
        using var cluster = new ServerCluster(scratch.Path, new() { Replicas = 2, SegmentBytes = 16 << 20 });
        string file = cluster.Replicas[1].ConfigFile;
        JsonNode small = JsonNode.Parse(await File.ReadAllTextAsync(file))!;
        small["maxMemoryBytes"] = 2 << 20;
        await File.WriteAllTextAsync(file, small.ToJsonString());
        await cluster.StartAsync();
        _ = await cluster.FindLeaderAsync(TimeSpan.FromMinutes(2), default);
        using var wire = new RespWire(cluster.Endpoints[0]);
        await UntilAsync(() => wire.Call("CONFIG", "GET", "maxmemory") == $"[maxmemory {2 << 20}]");
        Assert.Matches("^-OOM .* replica 2", Fill(wire));
        Assert.Equal(":1", wire.Call("DEL", "key0"));
        Assert.Equal("+OK", wire.Call("SET", "other", Large));

        await UntilAsync(() => File.Exists(Path.Combine(cluster.Replicas[0].DataDirectory, "member-limits")));
        await cluster.KillAsync();
        await cluster.Replicas[0].StartAsync();
        using var alone = new RespWire(cluster.Endpoints[0]);
        Assert.Equal($"[maxmemory {2 << 20}]", alone.Call("CONFIG", "GET", "maxmemory"));
    }

    [Fact]
    public async Task On_a_full_heap_neither_the_document_nor_the_store_grows()
    {
        const long Heap = 4 * SmallHeap;
        await using ServedReplica replica = await ServedReplica.StartAsync(heapBytes: Heap, heapInUse: Heap);
        using RespWire wire = replica.Connect();
        Assert.StartsWith("-OOM ", wire.Call("C.SADD", "s", "x"), StringComparison.Ordinal);
        Assert.StartsWith("-OOM ", Fill(wire), StringComparison.Ordinal);
        Assert.Equal(":1", wire.Call("DEL", "key0"));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Clients_that_stall_in_a_large_command_do_not_block_others_for_good()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync(heapBytes: SmallHeap);
        using RespWire wire = replica.Connect();
        using RespWire first = replica.Connect();
        using RespWire second = replica.Connect();
        Assert.Equal("+OK", wire.Call("SET", "a", Large));
        byte[] part = RespWire.Encode("SET", "b", Large)[..100_000];
        first.SendBytes(part);
        second.SendBytes(part);
        Assert.True(System.Threading.SpinWait.SpinUntil(
            () => replica.State.Memory.LargeCommands.Users.Holders == 2, TimeSpan.FromSeconds(30)));
        Assert.Equal(Large, wire.Call("GET", "a"));
    }

    [Fact]
    public async Task An_exception_in_a_command_ends_only_its_connection()
    {
        // The refusal at the memory limit is logged from within the command.
        ConcurrentQueue<string> log = [];
        await using ServedReplica replica = await ServedReplica.StartAsync(heapBytes: SmallHeap, log: line =>
        {
            log.Enqueue(line);
            throw new InvalidOperationException("injected");
        });
        using RespWire other = replica.Connect();
        using RespWire wire = replica.Connect();
        Assert.StartsWith("-UNKNOWN internal error", Fill(wire), StringComparison.Ordinal);
        Assert.Equal("closed", wire.Read());
        Assert.Equal(":1", other.Call("DEL", "key0"));
        Assert.Contains(log, static line => line.Contains("injected", StringComparison.Ordinal));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Shutdown_answers_a_waiting_command_and_those_queued_behind_it()
    {
        ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();

        // A token from another cluster names changes that never arrive here.
        await using (ServedReplica other = await ServedReplica.StartAsync())
        {
            using RespWire source = other.Connect();
            _ = source.Call("C.INCR", "n");
            Assert.Equal("+PONG", wire.Call("PING"));
            wire.Send("C.WAIT", source.Call("C.TOKEN"));
        }

        wire.Send("SET", "a", "1");
        await replica.DisposeAsync();
        Assert.StartsWith("-BEHIND ", wire.Read(), StringComparison.Ordinal);
        Assert.Matches(@"^(\+OK|-ERR refused Closing)", wire.Read());
        Assert.Equal("closed", wire.Read());
    }

    /// <summary>Writes large values and returns the first reply other than OK.</summary>
    private static string Fill(RespWire wire) =>
        Enumerable.Range(0, 20).Select(i => wire.Call("SET", $"key{i}", Large)).First(static reply => reply != "+OK");
}
