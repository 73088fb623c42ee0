using System;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Resp;
using Xunit;
using static CoreEngine.Cli.Tests.Server.StringCommandTests;

namespace CoreEngine.Cli.Tests.Server;

/// <summary>What ordinary clients do on the wire: RESP3, long pipelines, and HTTP at the wrong port.</summary>
public sealed class ClientProtocolTests
{
    private const string ClientsVariable = "COREENGINE_REDIS_CLIENTS";
    private static readonly string Value = new('v', 100_000);

    [Fact]
    public async Task Hello3_SwitchesNullsAndMaps_UntilHello2()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        string replies = await ExchangeAsync(
            replica,
            "HELLO 3\nGET a\nMGET a\nSET a 1 XX\nCONFIG GET databases\nC.HGETALL h\nC.SMEMBERS s\nC.KEYS\n"
            + "MULTI\nGET a\nEXEC\nHELLO\nHELLO 2\nGET a\nHELLO 3 AUTH a b\nGET a\n");
        Assert.Matches(
            @"^%7 .* proto :3 .* _ \*1 _ _ %1 \$9 databases \$1 1 %0 ~0 \*0 \+OK \+QUEUED \*1 _ %7 .* proto :3 .* "
            + @"\*14 .* proto :2 .* \$-1 -ERR AUTH.* \$-1 $",
            replies);
    }

    [Fact]
    public async Task AConnection_HasItsOwnIdAndName()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        using RespWire other = replica.Connect();
        string id = wire.Call("CLIENT", "ID");
        Assert.NotEqual(id, other.Call("CLIENT", "ID"));
        Assert.EndsWith(
            $" id {id} role master modules []]", wire.Call("HELLO", "2", "SETNAME", "a"), StringComparison.Ordinal);
        Run(wire, "HELLO 2 SETNAME b AUTH x y > -ERR | CLIENT GETNAME > a");
        Run(other, $"CLIENT GETNAME > nil | CLIENT SETNAME {Value} > +OK");
        Assert.Equal(Value[..1024], other.Call("CLIENT", "GETNAME"));
        Assert.Equal("+OK", other.Call("CLIENT", "SETNAME", string.Empty));
        Run(other, "CLIENT GETNAME > nil");
    }

    [Fact]
    public async Task ASilentServer_IsNamed_WithTheTimeout()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var endpoint = (IPEndPoint)listener.LocalEndpoint;

        // On an overloaded computer, connecting or sending may time out first.
        IOException error = await Assert.ThrowsAsync<IOException>(async () =>
        {
            using RespConnection connection =
                await RespConnection.ConnectAsync(endpoint, TimeSpan.FromSeconds(1), default);
            await connection.CallAsync("PING");
        });
        Assert.Contains($"{endpoint}: timed out after 1 s", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Http_IsClosed_BeforeAnythingRuns()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        string[] starts =
        [
            "POST / HTTP/1.1", "PUT /a HTTP/1.0", "SET /a HTTP/1.1", "PRI * HTTP/2.0", "post /", "host:localhost",
        ];
        foreach (string start in starts)
        {
            Assert.Equal(
                "-ERR Protocol error: this port serves the Redis protocol, not HTTP ",
                await ExchangeAsync(replica, $"{start}\r\n\r\nSET a 1\r\n"));
        }

        Assert.Equal(":0 +OK +OK ", await ExchangeAsync(replica, "DBSIZE\nSET a HTTP/1.1\nSET /a \"HTTP/1.1\"\n"));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task APipeline_SentBeforeAnyRead_Completes()
    {
        const int Count = 400;
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        await SendPairsAsync(wire, Count);
        for (int i = 1; i <= Count; i++)
        {
            Assert.Equal(($":{i}", $"{i}{Value}"), (wire.Read(), wire.Read()));
        }

        Run(wire, "PING > +PONG");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task APipeline_BeyondTheLimit_EndsWithAnError_AfterTheCommandsThatRan()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync(heapBytes: 64 << 20);
        using RespWire wire = replica.Connect();
        await SendPairsAsync(wire, 1000);
        int increments = 0;
        string reply;
        while ((reply = wire.Read())[0] is not ('-' or 'c'))
        {
            increments += reply[0] == ':' ? 1 : 0;
        }

        Assert.StartsWith("-ERR pipelines whose replies are not read exceed 4 MiB", reply, StringComparison.Ordinal);
        Assert.Equal("closed", wire.Read());
        using RespWire other = replica.Connect();
        Run(other, $"GET n > {increments}");
        await UntilAsync(() => !replica.State.Memory.IsInputFull);
    }

    [Fact]
    public async Task AStaleRead_RefusedAfterItRan_GetsOneReply()
    {
        // Copying 4 MB takes about as long as the read may be stale.
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        Run(wire, $"SET a {Value} > +OK | READLEVEL STALE 1 > +OK");
        for (int i = 0; i < 20; i++)
        {
            wire.SendBytes([.. RespWire.Encode(["MGET", .. Enumerable.Repeat("a", 40)]), .. RespWire.Encode("PING")]);
            Assert.Matches(@"^(\[v|-ERR refused)", wire.Read());
            Assert.Equal("+PONG", wire.Read());
        }

        Run(wire, "READLEVEL LOCAL > +OK | GET b > nil");
    }

    [ClientsTheory]
    [Trait("Category", "Long")]
    [InlineData("/usr/bin/python3", "clients.py")]
    [InlineData("node", "clients.mjs")]
    public async Task ClientLibraries_WorkWithTheirDefaults(string program, string script)
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        string path = Path.Combine(Environment.GetEnvironmentVariable(ClientsVariable)!, script);
        ChildResult result = await ChildProcess.RunAsync([program, path, $"{replica.Endpoint.Port}"]);
        Assert.True(result.ExitCode == 0, result.Errors);
    }

    private static Task SendPairsAsync(RespWire wire, int count) => Task.Run(() =>
    {
        for (int i = 1; i <= count; i++)
        {
            wire.Send("INCR", "n");
            wire.Send("ECHO", $"{i}{Value}");
        }
    }).WaitAsync(TimeSpan.FromMinutes(2));

    /// <summary>Returns all replies, with a space for each line end.</summary>
    private static async Task<string> ExchangeAsync(ServedReplica replica, string request)
    {
        using var client = new TcpClient(AddressFamily.InterNetwork);
        await client.ConnectAsync(replica.Endpoint);
        using var reader = new StreamReader(client.GetStream());
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(request));
        client.Client.Shutdown(SocketShutdown.Send);
        return (await reader.ReadToEndAsync()).Replace("\r\n", " ", StringComparison.Ordinal);
    }

    [AttributeUsage(AttributeTargets.Method)]
    private sealed class ClientsTheoryAttribute : TheoryAttribute
    {
        public ClientsTheoryAttribute() => Skip = Environment.GetEnvironmentVariable(ClientsVariable) is null
            ? "the client libraries are installed by ./build.sh test-long"
            : null;
    }
}
