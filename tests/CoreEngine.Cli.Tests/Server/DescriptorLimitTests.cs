using System;
using System.Collections.Generic;
using System.IO;
using System.Net;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Cli.Tests.Server;

/// <summary>A real server process with few file descriptors.</summary>
public sealed class DescriptorLimitTests
{
    [Fact]
    public async Task Clients_are_rejected_before_the_log_runs_out_of_descriptors()
    {
        const int Limit = 400;
        using var directory = new ScratchDirectory();
        Engine.Format(Path.Combine(directory.Path, "data"), new ClusterId(1, 2), 1, 4 * 1024 * 1024);
        int[] ports = FreePorts.Find(2);
        string config = Path.Combine(directory.Path, "replica.json");

        // In UTF-16, as Windows PowerShell saves it.
        await File.WriteAllTextAsync(
            config,
            $$"""
            { "replica": 1, "directory": "data", "segmentBytes": 4194304, "peers": [],
              "listen": "127.0.0.1:{{ports[0]}}", "client": "127.0.0.1:{{ports[1]}}" }
            """,
            Encoding.Unicode);
        var ready = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var server = ToolProcess.Spawn(
            ["run", "--config", config],
            Path.Combine(directory.Path, "log"),
            _ => ready.TrySetResult(),
            ["sh", "-c", $"ulimit -n {Limit} && exec \"$@\"", "sh"]);
        await ready.Task.WaitAsync(TimeSpan.FromMinutes(2));

        List<RespWire> clients = [];
        try
        {
            while (clients.Count < Limit)
            {
                clients.Add(new RespWire(new IPEndPoint(IPAddress.Loopback, ports[1])));
            }

            Assert.Equal("-ERR max number of clients reached", clients[^1].Read());
            string reply;
            do
            {
                reply = clients[0].Call("SET", "a", "1");
            }
            while (reply.StartsWith("-NOLEADER", StringComparison.Ordinal));

            Assert.Equal("+OK", reply);
            Assert.Contains("\"digest\"", clients[0].Call("CE.ADMIN", "SNAPSHOT"), StringComparison.Ordinal);
        }
        finally
        {
            clients.ForEach(static client => client.Dispose());
        }
    }
}
