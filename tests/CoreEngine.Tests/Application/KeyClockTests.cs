// Goal: a typed group's idempotency keys outlast a step of all clocks, and still expire on time.
// Method: whole engines in virtual time, whose wall clocks share an error.
using System;
using System.Threading.Tasks;
using CoreEngine.Simulation.Engines;
using CoreEngine.Tests.HotStuff;
using Xunit;

namespace CoreEngine.Tests.Application;

public sealed class KeyClockTests
{
    [SimulatedTheory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task A_retry_after_a_step_is_a_repeat_until_the_retention_has_passed(bool isByzantine, bool restarts)
    {
        TimeSpan error = default;
        VirtualThread.ClockError.Value = () => error;
        await using var cluster = new SignedCluster { Machine = static () => new Counter() };
        cluster.ChangeGroup = (_, options) => isByzantine ? options : GroupOptions.Raft();
        await cluster.StartAsync(1, 2, 3, 4);
        async Task<long> CountAsync(ulong key) => (await cluster.RetryAsync(
            () => cluster[1].As<Counter>().ProposeAsync(1L, new IdempotencyKey(1, key, TimeSpan.FromSeconds(20))),
            static result => result.Status == CommandStatus.Applied)).Reply;
        Assert.Equal(1, await CountAsync(1));
        if (restarts)
        {
            await cluster.RetryAsync(() => cluster[1].SnapshotAsync(), static result => result.IsTaken);
            await cluster.StopAsync(1, 2, 3, 4);
        }

        error = TimeSpan.FromMinutes(10);
        await cluster.StartAsync(restarts ? [1, 2, 3, 4] : []);
        await Task.Delay(TimeSpan.FromSeconds(3), Ambient.Time);
        Assert.Equal(2, await CountAsync(2));
        Assert.Equal(1, await CountAsync(1));

        await Task.Delay(TimeSpan.FromSeconds(21), Ambient.Time);
        Assert.Equal(3, await CountAsync(1));
        Assert.All(cluster.Replicas, replica => Assert.Null(cluster[replica].Fault));
    }

    private sealed class Counter() : PlainMachine<long, long, long>(0)
    {
        protected override long Apply(long command, CommandContext context) => State += command;
    }
}
