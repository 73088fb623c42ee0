using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Server;
using Xunit;

namespace CoreEngine.Cli.Tests.Server;

/// <summary>Slow writes overlap with a connection's further input. Queries that block make every write slow.</summary>
public sealed class SlowWriteTests
{
    [Fact]
    public async Task A_stream_of_slow_writes_is_answered_in_order_and_reads_see_them()
    {
        const int Writes = 450;
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        Task sending = Task.Run(async () =>
        {
            for (int i = 1; i <= Writes; i++)
            {
                wire.SendBytes(i % 200 == 0 ? "INCR n\r\nGET n\r\n"u8 : "INCR n\r\n"u8);
                await Task.Delay(1);
            }

            wire.Shutdown();
        });
        while (!sending.IsCompleted)
        {
            await replica.State.Group.QueryAsync(
                static (KeyValueMachine _, int ms) => SpinWait.SpinUntil(static () => false, ms),
                2 * ServerLimits.SlowBatchMs,
                Read.Local);
        }

        await sending;
        string[] expected =
            [.. Enumerable.Range(1, Writes).SelectMany<int, string>(i => i % 200 == 0 ? [$":{i}", $"{i}"] : [$":{i}"])];
        Assert.Equal(expected, expected.Select(_ => wire.Read()).ToArray());
        Assert.Equal("closed", wire.Read());
    }
}
