using System;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Locking;
using Xunit;

namespace CoreEngine.Cli.Tests.Server;

// Goal: one SIGTERM ends every command that waits for a server, well before its own timeouts of 15 s and more.
// Method: a listener takes the first request and never answers.
public sealed class SignalTests
{
    [Theory]
    [Trait("Category", "Long")]
    [InlineData("feed --follow --connect {0}", ExitCode.Ok, "")]
    [InlineData("feed --connect {0}", ExitCode.Fault, "interrupted")]
    [InlineData("backup saved --connect {0}", ExitCode.Fault, "interrupted")]
    [InlineData("backup saved --url http://{0}/", ExitCode.Fault, "interrupted")]
    [InlineData("admin status --connect {0}", 128 + Posix.Terminate, "")]
    [InlineData("admin status --url http://{0}/", 128 + Posix.Terminate, "")]
    [InlineData("client --connect {0} --clients 1", ExitCode.Fault, "interrupted")]
    [InlineData("bench --peers {0}", ExitCode.Fault, "interrupted")]
    [InlineData("lock a --connect {0} --lease 600 -- true", 128 + Posix.Terminate, "")]
    public async Task ASignal_EndsTheWaitForAFrozenServer(string command, int code, string message)
    {
        using var scratch = new ScratchDirectory(AppContext.BaseDirectory);
        using var timeout = new CancellationTokenSource(TimeSpan.FromMinutes(2));
        using var frozen = new TcpListener(IPAddress.Loopback, 0);
        frozen.Start();
        string[] words = command.Replace("{0}", $"{frozen.LocalEndpoint}", StringComparison.Ordinal).Split(' ');
        using var tool = ChildProcess.Spawn(
            ToolProcess.Command(words),
            new()
            {
                Directory = Directory.CreateDirectory(scratch.Path).FullName,
                OnOutput = static _ => { },
                OnError = static _ => { },
            });
        using Socket client = await frozen.AcceptSocketAsync(timeout.Token);
        Assert.Equal(1, await client.ReceiveAsync(new byte[1], timeout.Token));

        Assert.Equal(0, Posix.Send(tool.Id, Posix.Terminate));

        Assert.Equal(code, await tool.WaitAsync().WaitAsync(TimeSpan.FromSeconds(14)));
        Assert.Contains(message, tool.Tail(), StringComparison.Ordinal);
        Assert.Empty(Directory.EnumerateFileSystemEntries(scratch.Path).ToArray());
    }
}
