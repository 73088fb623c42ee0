using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using Xunit;
using static CoreEngine.Cli.Tests.Admin.AdminCalls;
using static CoreEngine.Cli.Tests.Server.StringCommandTests;

namespace CoreEngine.Cli.Tests.Server;

// Goal: 'coreengine feed' prints every command decoded, whatever its bytes, and resumes. Method: the tool runs as a
// process against a served replica; other cases use the RESP commands behind it.
public sealed class FeedCommandTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task EveryCommand_IsDecoded_AndAnyBytesSurvive()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        Run(wire, """
            SET a 1 NX > +OK | SET a 2 XX > +OK | INCR a > :3 | DECRBY a 5 > :-2 | APPEND a x > :3 | CAS a p q > :0
            MSET b 1 c 2 > +OK | MSETNX d 3 > :1 | DEL b c > :2 | SET a 1 PXAT 9000000000000 > +OK
            SET a 2 KEEPTTL > +OK | PEXPIREAT a 9000000000001 GT > :1 | PERSIST a > :1
            MULTI > +OK | SET t 1 > +QUEUED | GET t > +QUEUED | DEL t u > +QUEUED | EXEC > [+OK 1 :1]
            """);
        wire.SendBytes("*3\r\n$3\r\nSET\r\n$14\r\n\"\\\n\0\u001b\u2028é😀\r\n$0\r\n\r\n"u8);
        Assert.Equal("+OK", wire.Read());
        wire.SendBytes([.. "*3\r\n$3\r\nSET\r\n$2\r\n"u8, 0xFF, 0, .. "\r\n$3\r\n"u8, 0xED, 0xA0, 0x80, .. "\r\n"u8]);
        Assert.Equal("+OK", wire.Read());
        _ = await replica.State.Group.ProposeAsync([99, 1]);

        (int code, string text) = await ToolAsync("feed", "--json", "--connect", $"{replica.Endpoint}");
        Assert.Equal(ExitCode.Ok, code);
        Assert.Equal(
            """
            {"op":"set","key":"a","value":"1","nx":true}
            {"op":"set","key":"a","value":"2","xx":true}
            {"op":"incrby","key":"a","amount":1}
            {"op":"incrby","key":"a","amount":-5}
            {"op":"append","key":"a","value":"x"}
            {"op":"cas","key":"a","expected":"p","value":"q"}
            {"op":"mset","keys":["b","c"],"values":["1","2"]}
            {"op":"msetnx","keys":["d"],"values":["3"]}
            {"op":"del","keys":["b","c"]}
            {"op":"set","key":"a","value":"1","expiresAtMs":9000000000000}
            {"op":"set","key":"a","value":"2","keepTtl":true}
            {"op":"expire","key":"a","expiresAtMs":9000000000001,"gt":true}
            {"op":"persist","key":"a"}
            {"op":"multi","commands":[{"op":"set","key":"t","value":"1"},{"op":"del","keys":["t","u"]}]}
            {"op":"set","key":"\u0022\\\n\u0000\u001B\u2028\u00E9\uD83D\uDE00","value":""}
            {"op":"set","key":{"base64":"/wA="},"value":{"base64":"7aCA"}}
            {"op":"unknown","base64":"YwE="}
            """.Split('\n'),
            text.Split('\n').Select(static line => "{" + line[line.IndexOf("\"op\"", StringComparison.Ordinal)..])
                .Where(static line => line != """{"op":"tick"}"""));
    }

    [Fact]
    public async Task ATrimmedLog_IsPrintedAsKeys_AndTheFeedResumesAfterThem()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        Run(wire, "SET a 1 PXAT 9000000000000 > +OK");
        for (int i = 0; i < 3; i++)
        {
            Assert.Equal("+OK", wire.Call("SET", $"large{i}", new string('x', 400_000)));
        }

        Assert.True((await replica.State.Group.SnapshotAsync()).IsTaken);
        Run(wire, "SET b 2 > +OK");
        JsonNode[] lines = Read(wire, "0");
        Assert.Equal(
            ["snapshot-begin", .. Enumerable.Repeat("snapshot-key", 4), "snapshot-expiry", "snapshot-end", "command"],
            lines.Select(static line => (string)line["type"]!));
        Assert.Equal(9000000000000, (long)lines[5]["expiresAtMs"]!);
        Assert.All(lines[..6], static line => Assert.Null(line["position"]));
        Assert.Equal($"{lines[7]}", $"{Assert.Single(Read(wire, (string)lines[6]["position"]!))}");
        Assert.Empty(Read(wire, (string)lines[7]["position"]!));
        Assert.Empty(Read(wire, "now"));
    }

    [Fact]
    public async Task Following_PrintsNewCommandsAsText_UntilTheEngineCloses()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        using var tool = ChildProcess.Spawn(
            ToolProcess.Command(["feed", "--follow", "--connect", $"{replica.Endpoint}"]));
        foreach (string key in new[] { "a", "b" })
        {
            Run(wire, $"SET {key} 1 > +OK");
            Assert.Matches(
                $"^1-{replica.State.Group.Status.Term}-[0-9]+-[0-9a-f]{{16}} 20[-0-9]+T[0-9:.]+Z "
                + $"set key=\"{key}\" value=\"1\"$",
                await tool.ReadLineAsync().WaitAsync(Timeout));
        }

        await replica.StopEngineAsync();
        Assert.Equal(ExitCode.Fault, await tool.WaitAsync().WaitAsync(Timeout));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task ClientsThatLeaveDuringAPoll_MakeRoomForTheNext()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        for (int i = 0; i <= Cli.Server.FeedDownload.ConcurrentMax; i++)
        {
            using RespWire wire = replica.Connect();
            long start = Environment.TickCount64;
            await UntilAsync(() =>
            {
                // On a stalled machine the server may give up waiting for a place, but never before a poll can end.
                string reply = wire.Call("CE.ADMIN", "FEED", "AFTER", "now", "FOLLOW");
                Assert.True(reply == "+OK" || Environment.TickCount64 - start > 2000, reply);
                return reply == "+OK";
            });
            wire.SendBytes("CE.ADMIN FEED NEXT\r\n"u8);
        }
    }

    [Fact]
    public async Task BadPositionsAndCommands_AreRefused()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        Run(wire, """
            CE.ADMIN FEED > -ERR send | CE.ADMIN FEED NEXT > -ERR send | CE.ADMIN FEED AFTER 0 X > -ERR send
            CE.ADMIN FEED AFTER -1 > -ERR the position | CE.ADMIN FEED AFTER 1-1-1-0000000100000000 > +OK
            """);
        Assert.StartsWith("-REFUSED ForeignFeedPosition", Next(wire), StringComparison.Ordinal);
        Assert.Equal(2, (await ToolAsync("feed", "--after", "999", "--connect", $"{replica.Endpoint}")).Code);
    }

    /// <summary>Skips the empty replies that a slow server sends.</summary>
    private static string Next(RespWire wire)
    {
        string reply;
        while ((reply = wire.Call("CE.ADMIN", "FEED", "NEXT")).Length == 0)
        {
        }

        return reply;
    }

    private static JsonNode[] Read(RespWire wire, string after)
    {
        Assert.Equal("+OK", wire.Call("CE.ADMIN", "FEED", "AFTER", after));
        List<JsonNode> lines = [];
        for (string reply; (reply = Next(wire)).StartsWith('{');)
        {
            lines.AddRange(reply.TrimEnd('\n').Split('\n').Select(static line => JsonNode.Parse(line)!));
        }

        return [.. lines.Where(static line => (string?)line["op"] != "tick")];
    }
}
