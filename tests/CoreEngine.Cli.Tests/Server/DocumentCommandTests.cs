// Goal: the commands of the document answer as their names from Redis do, and say what is wrong and what helps.
// Method: a cluster of one in this process, and a raw socket.
using System;
using System.Linq;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Cli.Tests.Server;

public sealed class DocumentCommandTests
{
    [Fact]
    public async Task Counters_sets_fields_and_registers_answer_as_in_redis()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        (string Command, string Reply)[] talk =
        [
            ("C.GET visits", ":0"),
            ("C.INCR visits", ":1"),
            ("C.INCRBY visits -4", ":-3"),
            ("c.get visits", ":-3"),
            ("C.SADD cart bread milk bread", ":2"),
            ("C.SADD cart milk tea", ":1"),
            ("C.SREM cart milk soap", ":1"),
            ("C.SMEMBERS cart", "[bread tea]"),
            ("C.SCARD cart", ":2"),
            ("C.SISMEMBER cart tea", ":1"),
            ("C.SISMEMBER cart milk", ":0"),
            ("C.SMEMBERS nothing", "[]"),
            ("C.HSET ada born 1815 field maths", ":2"),
            ("C.HSET ada field engines died 1852", ":1"),
            ("C.HGET ada field", "engines"),
            ("C.HGET ada nothing", "nil"),
            ("C.HDEL ada born nothing", ":1"),
            ("C.HGETALL ada", "[died 1852 field engines]"),
            ("C.READ motto", "nil"),
            ("C.WRITE motto onward", "+OK"),
            ("C.READ motto", "onward"),
            ("C.COPIES", "+OK"),
            ("C.KEYS", "[ada cart motto visits]"),
            ("C.DEL cart", ":1"),
            ("C.DEL cart", ":0"),
            ("C.DEL visits", ":1"),
            ("C.GET visits", ":0"),
            ("C.KEYS", "[ada motto]"),
            ("C.SPLICE note 0 0 held", ":4"),
            ("C.SPLICE note 3 0 lo,wor", ":10"),
            ("C.SPLICE note 9 1 ld", ":11"),
            ("C.TEXT note", "hello,world"),
            ("C.SPLICE note 12 0 x", "-ERR Offset 12 is outside the text, whose length is 11. (Parameter 'offset')"),
            ("C.DEL note", ":1"),
            ("C.SPLICE note 0 0 new", ":3"),
        ];
        foreach ((string command, string reply) in talk)
        {
            Assert.Equal((command, reply), (command, wire.Call(command.Split(' '))));
        }
    }

    [Fact]
    public async Task A_bounded_counter_gives_what_this_replica_holds_and_no_more()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        Assert.Equal(":10", wire.Call("C.FILL", "stock", "10"));
        Assert.Equal(":4", wire.Call("C.TAKE", "stock", "6"));
        Assert.Equal("[:4 :4]", wire.Call("C.LEFT", "stock"));
        Assert.Contains("too few rights", wire.Call("C.TAKE", "stock", "5"), StringComparison.Ordinal);
        Assert.Matches("^-ERR refused.*no replica has actor ID 9", wire.Call("C.GRANT", "stock", "9", "3"));
        Assert.Equal("[:4 :4]", wire.Call("C.LEFT", "stock"));

        // Whoever got rights may be spending them: nobody can forget the counter alone.
        Assert.StartsWith("-ERR refused", wire.Call("C.DEL", "stock"), StringComparison.Ordinal);
        Assert.Equal("[:4 :4]", wire.Call("C.LEFT", "stock"));
    }

    /// <summary>Changes that follow each other are answered in their order, and before what is asked behind them.
    /// </summary>
    [Fact]
    [Trait("Category", "Slow")]
    public async Task Pipelined_changes_and_other_commands_keep_their_order()
    {
        const int Rounds = 300;
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        byte[] round =
        [
            .. RespWire.Encode("C.INCR", "a"), .. RespWire.Encode("C.INCR", "b"), .. RespWire.Encode("C.GET", "a"),
            .. RespWire.Encode("SET", "a", "x"), .. RespWire.Encode("C.INCR", "a"), .. RespWire.Encode("GET", "a"),
        ];
        wire.SendBytes([.. Enumerable.Repeat(round, Rounds).SelectMany(static bytes => bytes)]);
        for (int i = 0; i < Rounds; i++)
        {
            string[] replies = [.. Enumerable.Range(0, 6).Select(_ => wire.Read())];
            Assert.Equal([$":{(2 * i) + 1}", $":{i + 1}", $":{(2 * i) + 1}", "+OK", $":{(2 * i) + 2}", "x"], replies);
        }
    }

    [Fact]
    public async Task A_token_is_what_another_connection_can_wait_for()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire one = replica.Connect();
        using RespWire other = replica.Connect();
        Assert.Equal("nil", one.Call("C.TOKEN"));
        Assert.Equal(":1", one.Call("C.INCR", "visits"));
        string token = one.Call("C.TOKEN");
        Assert.Equal("+OK", other.Call("C.WAIT", token));
        Assert.Equal(":1", other.Call("C.GET", "visits"));
        Assert.Equal("+OK", one.Call("C.WAIT", other.Call("C.TOKEN")));
        Assert.StartsWith("-ERR invalid token", other.Call("C.WAIT", "tomorrow"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("C.INCRBY visits many", "64-bit integer")]
    [InlineData("C.TAKE stock -1", "negative")]
    [InlineData("C.GRANT stock 0 1", "'actor' in its INFO documents")]
    [InlineData("C.HSET ada born", "wrong number of arguments")]
    [InlineData("C.HSET ada born 1815 died", "a value after every field")]
    [InlineData("C.HSET ada \xff 1", "UTF-8")]
    [InlineData("C.HGET ada \xff", "UTF-8")]
    [InlineData("C.INCR \xff", "UTF-8")]
    public async Task What_cannot_be_done_is_refused_with_a_remedy(string command, string part)
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        string reply = wire.Call(command.Split(' '));
        Assert.StartsWith("-ERR", reply, StringComparison.Ordinal);
        Assert.Contains(part, reply, StringComparison.Ordinal);

        // Longer than a document takes it: the limit is named, and nothing was done.
        Assert.Contains("32768", wire.Call("C.SADD", "cart", "tea", new string('x', 40_000)), StringComparison.Ordinal);
        Assert.Equal("[]", wire.Call("C.SMEMBERS", "cart"));
    }

    [Fact]
    public async Task Info_and_admin_show_the_document()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        Assert.Equal(":2", wire.Call("C.SADD", "cart", "bread", "milk"));
        string info = wire.Call("INFO", "documents");
        Assert.Contains("\r\nobjects:1\r\nentries:2\r\n", info, StringComparison.Ordinal);
        Assert.Contains("\r\nheld_back_by:0\r\n", info, StringComparison.Ordinal);
        Assert.Contains("\"entries\":2,", wire.Call("CE.ADMIN", "DOCUMENTS"), StringComparison.Ordinal);
    }
}
