using System;
using System.IO;
using System.Net;
using System.Threading.Channels;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Commands;
using CoreEngine.Cli.Locking;
using CoreEngine.Cli.Resp;
using Xunit;

namespace CoreEngine.Cli.Tests.Commands;

/// <summary>Goal: a log rotation or a closed terminal does not end a replica.</summary>
public sealed class HangupTests
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    [Fact]
    public async Task A_server_logs_each_hangup_and_keeps_serving()
    {
        using var files = new ScratchDirectory();
        int[] ports = [.. FreePorts.Find(2)];
        await File.WriteAllTextAsync(files.Sub("replica.json"), $$"""
            { "replica": 1, "directory": "data", "listen": "127.0.0.1:{{ports[0]}}", "client": "127.0.0.1:{{ports[1]}}",
              "peers": [], "segmentBytes": 4194304 }
            """);
        Engine.Format(files.Sub("data"), new(1, 2), 1, 4194304);
        var lines = Channel.CreateUnbounded<string>();
        using var server = ChildProcess.Spawn(
            ["env", "--default-signal=HUP", .. ToolProcess.Command(["run", "--config", files.Sub("replica.json")])],
            new() { OnOutput = line => lines.Writer.TryWrite(line), OnError = line => lines.Writer.TryWrite(line) });
        await ExpectAsync(ReplicaConsole.ReadyWord);

        for (int i = 0; i < 2; i++)
        {
            Assert.Equal(0, Posix.Send(server.Id, 1));
            await ExpectAsync("SIGHUP");
        }

        using RespConnection client =
            await RespConnection.ConnectAsync(new(IPAddress.Loopback, ports[1]), Limit, default);
        Assert.Equal("OK", (await client.CallAsync("SET", "a", "1")).String);
        Assert.Equal(0, Posix.Send(server.Id, Posix.Terminate));
        Assert.Equal(0, await server.WaitAsync().WaitAsync(Limit));

        async Task ExpectAsync(string word)
        {
            while (!(await lines.Reader.ReadAsync().AsTask().WaitAsync(Limit)).Contains(word, StringComparison.Ordinal))
            {
            }
        }
    }
}
