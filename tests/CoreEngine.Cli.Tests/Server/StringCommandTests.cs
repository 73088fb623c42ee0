using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Cli.Tests.Server;

public sealed class StringCommandTests
{
    private const string Transcript = """
        SETNX a 1 > :1 | SETNX a 2 > :0 | INCRBY a 9 > :10 | DECR a > :9 | DECRBY a 10 > :-1 | DECR new > :-1
        INCRBY a -9223372036854775808 > -ERR increment | DECRBY a -9223372036854775808 > -ERR decrement
        INCRBY a +1 > -ERR value | MSET a x b y a z > +OK | MGET a none b > [z nil y] | DECR a > -ERR value
        MSET a 1 b > -ERR wrong number | MSETNX c 1 a 1 > :0 | EXISTS c > :0 | MSETNX c 1 d 1 > :1 | UNLINK c d e > :2
        TTL a > :-1 | PTTL none > :-2 | EXPIRE none 9 > :0 | EXPIRE a 9000 XX > :0 | EXPIRE a 9000 GT > :0
        EXPIRE a 9000 NX > :1 | EXPIRE a 99000 LT > :0 | EXPIRE a 99000 xx gt > :1 | APPEND a 1 > :2 | PERSIST a > :1
        PERSIST a > :0 | SETEX a 9000 1 > +OK | INCR a > :2 | SET a 3 KEEPTTL > +OK | PERSIST a > :1
        PSETEX a 9000000 1 > +OK | SET a 2 > +OK | TTL a > :-1 | SET a 1 EX 9000 XX > +OK | MSET a 2 > +OK | TTL a > :-1
        SET a 1 NX PX 9 > nil | SET none 1 XX EX 9 > nil | SET a 1 PXAT 1 > +OK | GET a > nil | SETNX a 1 > :1
        EXPIRE a -1 > :1 | DEL a > :0 | EXPIREAT b 1 > :1 | DBSIZE > :1 | PEXPIREAT new 99999999999999 > :1
        SET a 1 EX 0 > -ERR invalid expire | SET a 1 EX > -ERR syntax | SET a 1 EX 1 KEEPTTL > -ERR syntax
        SET a 1 GT > -ERR syntax | SETEX a x 1 > -ERR value | EXPIRE a 9223372036854775807 > -ERR invalid expire
        EXPIRE a 1 NX GT > -ERR syntax | EXPIRE a 1 GT LT > -ERR syntax | EXPIRE a 1 EX > -ERR syntax
        """;

    [Fact]
    public async Task Commands_ReplyAsInRedis_AndAnIdleServerFreesExpiredKeys()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        Run(wire, Transcript);
        Assert.Equal("+OK", wire.Call("SET", "big", new string('x', 100_000)));
        Assert.Equal(200_003, wire.Call("MGET", "big", "big").Length);
        Assert.Contains("4 MiB", wire.Call(["MGET", .. Enumerable.Repeat("big", 50)]), StringComparison.Ordinal);

        Run(wire, "PEXPIRE new 1 > :1");
        long due = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() + 2;
        SpinWait.SpinUntil(() => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() > due);
        Run(wire, "GET new > nil | PEXPIRE big 20 > :1");
        Assert.True(SpinWait.SpinUntil(
            () => wire.Call("INFO", "keyspace").Contains("charged_bytes:0", StringComparison.Ordinal), 30_000));
    }

    [Fact]
    public async Task AGroupThatCannotRaiseItsLevel_ServesEveryCommand()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync(featureLevel: FeatureLevels.Newest);
        using RespWire wire = replica.Connect();
        Run(wire, """
            SETNX a 1 > :1 | DECR a > :0 | MSET a 2 > +OK | SET a 2 EX 100 > +OK | PERSIST a > :1
            MULTI > +OK | INCR a > +QUEUED | EXEC > [:3] | EXPIRE a 0 > :1 | GET a > nil
            """);
    }

    /// <summary>Pipelines steps of the form "command > reply". Errors are compared by their start.</summary>
    internal static void Run(RespWire wire, string transcript)
    {
        string[][] steps = [.. transcript.Split('|', '\n').Select(static step => step.Trim().Split(" > "))];
        wire.SendBytes([.. steps.SelectMany(static step => RespWire.Encode(step[0].Split(' ')))]);
        foreach (string[] step in steps)
        {
            string reply = wire.Read();
            Assert.True(
                reply == step[1] || (step[1][0] == '-' && reply.StartsWith(step[1], StringComparison.Ordinal)),
                $"{step[0]} returned {reply}, not {step[1]}");
        }
    }
}
