using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Demo;
using CoreEngine.Cli.KeyValue;
using CoreEngine.Cli.Server;
using CoreEngine.Model;
using Xunit;
using static CoreEngine.Cli.Tests.KeyValue.Commands;
using static CoreEngine.Cli.Tests.Server.StringCommandTests;

namespace CoreEngine.Cli.Tests.Server;

/// <summary>MULTI and EXEC apply all commands as one entry, or none, and never while a member may be too old.</summary>
public sealed class TransactionTests
{
    private static readonly byte[] Key = "k"u8.ToArray();
    private static readonly byte[] GetKey = [(byte)KeyValueOperation.Get, .. Key];

    [Fact]
    public async Task ABlock_RepliesAsInRedis_AndIsOneEntry()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        Run(wire, "MULTI > +OK | INCR a > +QUEUED | DISCARD > +OK | GET a > nil | SET text x > +OK");
        Assert.Equal(FeatureLevels.Releases, replica.State.Group.FeatureLevel);

        // A level takes effect when its entry is appended. This write waits until that entry is applied.
        Run(wire, "SET text x > +OK");
        ulong before = replica.State.Machine.Index;
        Assert.Equal(
            "[+OK :2 2 :0 [2 nil] :2 :-1 :1 :9000 :9000000 :-2 :2 +PONG hi +OK +OK :1 nil]",
            Execute(wire, "SET a 1|INCR a|GET a|SETNX a 3|MGET a b|EXISTS a b a|TTL a|EXPIRE a 9000|TTL a|PTTL a|TTL b"
                + "|DBSIZE|PING|ECHO hi|SELECT 0|UNWATCH|DEL a|GET a"));
        Assert.Equal(before + 1, replica.State.Machine.Index);
        Assert.Matches(
            @"^\[:1 -ERR value.* -ERR value.* -ERR syntax.* :2\]$",
            Execute(wire, "INCR n|INCR text|INCRBY n x|SET n 1 GT|INCR n"));
        Run(wire, """
            EXEC > -ERR EXEC without | DISCARD > -ERR DISCARD without
            MULTI > +OK | MULTI > -ERR MULTI calls | INCR n > +QUEUED | EXEC > [:3]
            WATCH n > -ERR WATCH | MULTI > +OK | INCR n > +QUEUED | EXEC > -EXECABORT an earlier WATCH
            WATCH n > -ERR WATCH | UNWATCH > +OK | MULTI > +OK | INCR n > +QUEUED | EXEC > [:4]
            MULTI > +OK | INCR n > +QUEUED | QUIT > +OK
            """);
        Assert.Equal("closed", wire.Read());
        await UntilAsync(() => replica.Parts.Returned == 1);

        using RespWire next = replica.Connect();
        foreach (string refused in "NOSUCH|GET|INFO|C.INCR n|SESSION|HELLO 3|FLUSHALL|WATCH n".Split('|'))
        {
            Run(next, $"MULTI > +OK | INCR n > +QUEUED | {refused} > -ERR | INCR n > +QUEUED | EXEC > -EXECABORT");
        }

        Run(next, "GET n > 4");
    }

    [Fact]
    public async Task BeyondALimit_NothingIsProposed()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync(heapBytes: 52 << 20);
        using RespWire wire = replica.Connect();
        string half = new('v', 33_000);
        string large = new('v', 300_000);
        Run(wire, $"SET half {half} > +OK | SET a {large} > +OK | SET b {large} > +OK | SET c {large} > +OK");
        ulong before = replica.State.Machine.Index;
        string[] blocks =
        [
            "GET half|GET half", $"SET k {half}|MGET k k", $"APPEND half {half}|GET half",
            $"MSET j 1 k {half}|MGET k k", $"CAS k 1 {half}|MGET k k", $"SET a {large}|SET b {large}",
            string.Join('|', Enumerable.Repeat("INCR n", 6553)),
        ];
        Assert.All(blocks, block => Assert.Matches("^-EXECABORT", Execute(wire, $"INCR n|{block}")));
        Assert.Matches("^-OOM", Execute(wire, $"INCR n|SET d {large}"));
        Assert.Equal(before, replica.State.Machine.Index);

        Assert.Equal($"[{half} :3]", Execute(wire, "GET half|DEL a b c"));
        Assert.EndsWith(
            " :6553]", Execute(wire, string.Join('|', Enumerable.Repeat("INCR n", 6553))), StringComparison.Ordinal);
    }

    [Fact]
    public async Task InASession_ARepeatTakesEffectOnce_EvenIfItsReplyIsLost()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        Run(wire, $"SET large {new string('v', 20_000)} > +OK");
        _ = wire.Call("SESSION", "OPEN");
        Assert.Equal("[:1 :2]", Execute(wire, "INCR n|INCR n"));
        Run(wire, "SESSION REPEAT 1 > +OK");
        Assert.Equal("[:1 :2]", Execute(wire, "INCR n|INCR n"));
        Run(wire, "SESSION REPEAT 1 > +OK | INCR n > -ERR refused RepeatDiffers");

        Assert.Matches(@"^\[:3 v", Execute(wire, "INCR n|GET large"));
        Run(wire, "SESSION REPEAT 2 > +OK");
        Assert.Matches("^-APPLIED", Execute(wire, "INCR n|GET large"));
        Run(wire, "GET n > 3");
    }

    [Fact]
    public async Task ARepeatedReadBlockThatHasGrownTooLarge_DoesNotPassItsSequenceOn()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        string reads = string.Join('|', Enumerable.Repeat("GET a", 30));
        _ = wire.Call("SESSION", "OPEN");
        Assert.Matches(@"^\[", Execute(wire, reads));
        Run(wire, $"SET a {new string('v', 200_000)} > +OK | SESSION REPEAT 1 > +OK");
        Assert.Matches("^-EXECABORT .* 4 MiB", Execute(wire, reads));
        Run(wire, "INCR n > :1 | SESSION REPEAT 3 > +OK | INCR n > :1 | GET n > 1");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task AFollower_CommitsATransaction_WhileAMemberIsDown()
    {
        using var scratch = new ScratchDirectory(AppContext.BaseDirectory);
        using ServerCluster cluster = DemoCluster.Format(scratch.Path);
        await cluster.StartAsync();
        ServerProcess first = await cluster.FindLeaderAsync(TimeSpan.FromSeconds(60), default);
        await first.KillAsync();

        ServerProcess leader = await cluster.FindLeaderAsync(TimeSpan.FromSeconds(60), default);
        using var wire = new RespWire(cluster.Replicas.Single(replica => replica != first && replica != leader).Client);
        await UntilAsync(() => wire.Call("SET", "n", "0") == "+OK");
        Assert.Equal("[:1 1]", Execute(wire, "INCR n|GET n"));

        await first.StartAsync();
        using var other = new RespWire(first.Client);
        await UntilAsync(() => other.Call("GET", "n") == "1");
    }

    [Fact]
    public void AValueThatNoLongerFits_FailsAlone_AndApplyingAllocatesNothing()
    {
        var store = new KeyValueStore(new KeyValueStoreOptions());
        byte[] set = Make(KeyValueOperation.Set, Key, new byte[40_000]);
        byte[] entry = Make(KeyValueOperation.Transaction, set, GetKey, GetKey, set);
        byte[] buffer = new byte[KeyValueTransaction.BufferBytes];
        int length = 0;
        Assert.Equal(0, AllocationMeter.Least(() =>
        {
            length = KeyValueTransaction.TryRead(entry, out KeyValueParts parts, out int spareBytes)
                ? KeyValueTransaction.Apply(store, parts, spareBytes, buffer)
                : 0;
        }));
        Assert.Equal(Make(KeyValueOperation.Transaction, [1], [5, .. new byte[40_000]], [4, 6], [1]), buffer[..length]);
    }

    [Fact]
    public void AnInvalidPart_InvalidatesTheEntry_AndReadsAloneAreInvalid()
    {
        byte[] increment = Make(KeyValueOperation.Increment, Key);
        byte[][] parts = [[], [99], increment[..^1], Make(KeyValueOperation.Transaction), [36, 0], [32, 1]];
        Assert.All(parts, part => Assert.False(
            KeyValueTransaction.TryRead(Make(KeyValueOperation.Transaction, increment, part), out _, out _)));
        Assert.False(KeyValueTransaction.TryRead(
            Make(KeyValueOperation.Transaction, [.. Enumerable.Repeat(increment, 6554)]), out _, out _));
        Assert.False(KeyValueCommand.TryRead(Make(KeyValueOperation.Get, Key), out _));
    }

    [Fact]
    public void TheLevelRequest_IsAnOrdinaryCommand_ThatChangesNoKey()
    {
        var store = new KeyValueStore(new KeyValueStoreOptions());
        byte[] reply = new byte[KeyValueReply.CommandReplyBytesMax];
        store.Put([], Key, Deadlines.Never);
        _ = store.Apply(FeedLines.LevelRequest, reply);
        Assert.Equal([(byte)KeyValueReplyType.Integer, 0, 0, 0, 0, 0, 0, 0, 0], reply);
        Assert.Equal((1, 0), (store.LiveCount, store.Deadlines.Count));
    }

    /// <summary>Sends commands between MULTI and EXEC, and returns the reply to EXEC.</summary>
    private static string Execute(RespWire wire, string block)
    {
        string[] commands = ["MULTI", .. block.Split('|'), "EXEC"];
        wire.SendBytes([.. commands.SelectMany(static command => RespWire.Encode(command.Split(' ')))]);
        return commands.Select(_ => wire.Read()).ToArray()[^1];
    }
}
