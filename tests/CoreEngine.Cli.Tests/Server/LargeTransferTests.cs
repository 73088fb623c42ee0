using System;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Threading.Tasks;
using CoreEngine.Cli.Server;
using CoreEngine.Cli.Sockets;
using Xunit;

namespace CoreEngine.Cli.Tests.Server;

/// <summary>Clients that stall in a large command or reply keep no memory from the others.</summary>
public sealed class LargeTransferTests
{
    private const long MiB = 1024 * 1024;
    private static readonly string Large = new('v', 500_000);
    private static readonly byte[] Upload = RespWire.Encode("SET", "upload", Large);

    [Fact]
    public async Task SilentSenders_CountByWhatTheyHaveSent_SoNobodyWaitsOrIsClosed()
    {
        const int Sent = 50_000;
        await using ServedReplica replica = await ServedReplica.StartAsync(heapBytes: 256 * MiB);
        RespWire[] silent = [.. Enumerable.Range(0, 30).Select(_ => replica.Connect())];
        Array.ForEach(silent, static wire => wire.SendBytes(Upload.AsSpan(0, Sent)));
        await UntilAsync(() => replica.State.Memory.LargeCommands.Users == (silent.Length, 0));

        using RespWire other = replica.Connect();
        Assert.Equal("+OK", other.Call("SET", "a", Large));
        Assert.Equal(Large, other.Call("GET", "a"));
        foreach (RespWire wire in silent)
        {
            wire.SendBytes(Upload.AsSpan(Sent));
            Assert.Equal("+OK", wire.Read());
            wire.Dispose();
        }

        await UntilAsync(() => replica.State.Memory.LargeCommands.Users == (0, 0));
    }

    [Fact]
    public async Task AReply_MovesAsTheClientTakesIt_NotAsTheKernelBuffersIt()
    {
        byte[] reply = new byte[100_000];
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var client = new TcpClient(AddressFamily.InterNetwork) { ReceiveBufferSize = 8192 };
        await client.ConnectAsync((IPEndPoint)listener.LocalEndpoint);
        using Socket accepted = await listener.AcceptSocketAsync();
        accepted.SendBufferSize = 2 * reply.Length;
        await using var socket = new LoopSocket(accepted, replica.Loop);

        await socket.WriteAsync(reply);
        Assert.InRange(socket.MovedBytes, 0, reply.Length / 2);

        await client.GetStream().ReadExactlyAsync(reply);
        await UntilAsync(() => socket.MovedBytes >= reply.Length);
        socket.Abort();
        await UntilAsync(() => socket.IsClosed);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "Slow")]
    public async Task ClientsThatUseUpABudgetAndStall_AreClosedForThoseThatWait(bool areReaders)
    {
        int closed = 0;
        await using ServedReplica replica = await ServedReplica.StartAsync(
            heapBytes: 64 * MiB, log: line => closed += line.Contains("stalled", StringComparison.Ordinal) ? 1 : 0);
        TransferBudget budget = areReaders ? replica.State.Memory.LargeReplies : replica.State.Memory.LargeCommands;
        using RespWire other = replica.Connect();
        Assert.Equal("+OK", other.Call("SET", "a", Large));
        byte[] bytes = areReaders ? [.. Enumerable.Repeat(RespWire.Encode("GET", "a"), 100).SelectMany(static it => it)]
            : Upload[..50_000];
        RespWire[] silent = [.. Enumerable.Range(0, 16).Select(_ => replica.Connect())];
        Array.ForEach(silent, wire => wire.SendBytes(bytes));
        await UntilAsync(() => budget.Users.Waiters > 0);

        Assert.Equal("+OK", other.Call("SET", "b", Large));
        Assert.Equal(Large, other.Call("GET", "b"));
        await UntilAsync(() => closed > 0);
        Array.ForEach(silent, static wire => wire.Dispose());
        await UntilAsync(() => budget.Users == (0, 0));
    }
}
