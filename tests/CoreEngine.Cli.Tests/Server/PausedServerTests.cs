using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Demo;
using CoreEngine.Cli.Locking;
using CoreEngine.Cli.Server;
using Xunit;

namespace CoreEngine.Cli.Tests.Server;

/// <summary>Writes that wait in the sockets of a paused server have no effect when it continues.</summary>
public sealed class PausedServerTests
{
    private const int Continue = 18;
    private const int Stop = 19;
    private const string Refused = "-" + LateInput.Refusal;

    /// <summary>Longer than the cluster's proposal timeout.</summary>
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(3);

    [Fact]
    [Trait("Category", "Long")]
    public async Task WritesThatWaitedThroughAPause_AreRefused_AndLaterOnesRun()
    {
        using var scratch = new ScratchDirectory(AppContext.BaseDirectory);
        using ServerCluster cluster = DemoCluster.Format(scratch.Path, replicas: 1);
        await cluster.StartAsync();
        ServerProcess server = await cluster.FindLeaderAsync(TimeSpan.FromSeconds(60), default);
        using RespWire single = new(server.Client), stream = new(server.Client), idle = new(server.Client);
        await UntilAsync(() => stream.Call("C.INCR", "c").StartsWith(':'));
        await Task.Delay(Pause);
        idle.SendBytes("SET k 0\r\nSET k 1\r\n"u8);
        Assert.Equal(("+OK", "+OK"), (idle.Read(), idle.Read()));

        Assert.Equal(0, Posix.Send(server.Process.Id, Stop));
        await UntilAsync(() => IsStopped(server.Process.Id));
        using var queued = new RespWire(server.Client);
        single.Send("SET", "k", "single");
        queued.Send("SET", "k", "queued");
        stream.SendBytes("SET k stream\r\nC.INCR c\r\nMULTI\r\nDEL k\r\nEXEC\r\nCE.ADMIN BACKUP\r\n"u8);
        await Task.Delay(Pause);
        stream.Send("PING");
        Assert.Equal(0, Posix.Send(server.Process.Id, Continue));

        Assert.Equal((Refused, Refused), (single.Read(), queued.Read()));
        string[] expected = [Refused, Refused, "+OK", "+QUEUED", Refused, Refused, "+PONG"];
        Assert.Equal(expected, expected.Select(_ => stream.Read()).ToArray());
        await UntilAsync(() => single.Call("GET", "k") == "1");
        Assert.Equal(":2", stream.Call("C.INCR", "c"));
        using var later = new RespWire(server.Client);
        foreach (RespWire wire in (RespWire[])[single, queued, stream, idle, later])
        {
            wire.SendBytes("SET k 2\r\nSET k 3\r\n"u8);
            Assert.Equal(("+OK", "+OK"), (wire.Read(), wire.Read()));
        }
    }

    private static bool IsStopped(int process)
    {
        try
        {
            return Directory.GetDirectories($"/proc/{process}/task").All(
                static task => File.ReadAllText($"{task}/stat").Contains(") T ", StringComparison.Ordinal));
        }
        catch (IOException)
        {
            // A thread has just ended.
            return false;
        }
    }
}
