using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Hosting.Tests;

public class TypedMachineTests
{
    [SimulatedFact]
    public async Task Bad_commands_fail_only_their_call_and_state_survives_snapshot_and_replay()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<Tally>("tally"));
        await cluster.StartAllAsync();
        IGroup<Tally> tally = cluster.Group<Tally>();
        var key = IdempotencyKey.Of("first"u8, TimeSpan.FromHours(1));
        Total first = (await tally.ProposeAsync(new Add("a", 2), key)).Reply;
        Assert.InRange(first.Time, Ambient.UtcNow.AddHours(-1), Ambient.UtcNow.AddHours(1));
        CommandResult<Total> rejected = await tally.ProposeAsync(new Add("ä", -1));
        Assert.Equal((CommandStatus.Rejected, "ä cannot shrink"), (rejected.Status, rejected.Error));
        Assert.Throws<InvalidOperationException>(() => rejected.Reply);
        byte[][] invalid = [[], [0xff], [.. "null"u8], [.. "[1]"u8], [.. """{"Name":"a"} x"""u8]];
        foreach (byte[] command in invalid)
        {
            byte[] reply = new byte[1];
            _ = await tally.Group.ProposeAsync(command, reply);
            Assert.Equal(CommandStatus.Rejected, (CommandStatus)reply[0]);
        }

        Assert.True((await tally.Group.SnapshotAsync()).IsTaken);
        Assert.Equal(3, (await tally.ProposeAsync(new Add("a"))).Reply.Value);
        await cluster.StopAsync(1);
        Assert.Equal(CommandStatus.Refused, (await tally.ProposeAsync(new Add("a"))).Status);
        Assert.Equal(5, cluster.Log.Count(static line => line.Contains("undecodable", StringComparison.Ordinal)));

        await cluster.StartAllAsync();
        tally = cluster.Group<Tally>();
        Assert.Equal(first, (await tally.ProposeAsync(new Add("a", 2), key)).Reply);
        Assert.Equal((3, 1), (await tally.QueryAsync(static machine => (machine.State["a"], machine.Calls))).Value);
    }

    [SimulatedFact]
    public async Task Each_caller_gets_its_own_reply_of_any_size_even_if_it_awaits_late()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<Tally>("tally"));
        cluster.Settings["Groups:tally:ProposalsMax"] = "4";
        cluster.Settings["Groups:tally:Durability"] = "Memory";
        await cluster.StartAllAsync();
        IGroup<Tally> tally = cluster.Group<Tally>();
        List<ValueTask<CommandResult<Total>>> late = [];
        for (int i = 0; i < 14; i++)
        {
#pragma warning disable CA2012 // Awaiting late is what this tests.
            late.Add(tally.ProposeAsync(new Add("a", ReplyPadding: i * 5000)));
#pragma warning restore CA2012
            await UntilAsync(() => Task.FromResult(late[^1].IsCompleted));
        }

        for (int i = 0; i < late.Count; i++)
        {
            Total reply = (await late[i]).Reply;
            Assert.Equal((i + 1, i * 5000), ((int)reply.Value, reply.Padding.Length));
        }

        Assert.Equal(CommandStatus.ReplyLost, (await tally.ProposeAsync(new Add("a", ReplyPadding: 70_000))).Status);
        CommandResult<Total> huge = await tally.ProposeAsync(new Add(new string('n', 600_000)));
        Assert.Equal(RefusalCode.EntryTooLarge, huge.Receipt.Refusal.Code);
        await using Session session = await tally.Group.OpenSessionAsync();
        Assert.Equal(16, (await tally.ProposeAsync(new Add("a"), session)).Reply.Value);
    }

    [SimulatedFact]
    public async Task Cancelling_or_misusing_a_call_does_not_affect_other_calls()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<Sum>("a").AddGroup<Tally>("b"));
        await cluster.StartAllAsync();
        IGroup<Sum> sum = cluster.Group<Sum>();
        var gate = new TaskCompletionSource();
        sum.Machine.Barrier = gate.Task;
        using var cancel = new CancellationTokenSource();
        ValueTask<CommandResult<long>> early = sum.ProposeAsync(1L);
        Assert.Throws<InvalidOperationException>(() => early.Result);
        Task<CommandResult<long>> cancelled = sum.ProposeAsync(10L, cancel.Token).AsTask();
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
        gate.SetResult();

        Assert.True(cancelled.IsCanceled);
        Assert.Equal(1, (await early).Reply);
        ValueTask<CommandResult<long>> next = sum.ProposeAsync(100L);
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await early);
        Assert.Equal(111, (await next).Reply);
        await using Session foreign = await cluster.Group<Tally>().Group.OpenSessionAsync();
        await Assert.ThrowsAsync<ArgumentException>(async () => await sum.ProposeAsync(1L, foreign));
        Assert.Throws<ArgumentException>(sum.Group.As<Tally>);
    }

    [Fact]
    public async Task A_binary_proposal_allocates_nothing_on_the_calling_thread()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<Sum>("sum"));
        await cluster.StartAllAsync();
        IGroup<Sum> sum = cluster.Group<Sum>();
        Assert.Equal(0, AllocationMeter.Least(() =>
        {
            ValueTask<CommandResult<long>> call = sum.ProposeAsync(1L);
            while (!call.IsCompleted)
            {
                Thread.Sleep(1);
            }

            Assert.True(call.Result.Reply > 0);
        }));
    }

    [SimulatedFact]
    public async Task A_reply_that_its_serializer_refuses_is_lost_and_the_command_is_applied()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<Ratio>("ratio"));
        await cluster.StartAllAsync();
        Assert.Equal(CommandStatus.ReplyLost, (await cluster.Group<Ratio>().ProposeAsync(0)).Status);
        Assert.Equal(2, (await cluster.Group<Ratio>().ProposeAsync(1)).Reply);
    }

    [SimulatedFact]
    public async Task A_replica_that_alone_rejects_a_command_stops()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<Tally>("tally"));
        cluster.Settings["Groups:tally:DigestEvery"] = "4";
        await cluster.StartAllAsync();
        cluster.Group<Tally>(3).Machine.RejectsAll = true;
        await UntilAsync(async () =>
            (await cluster.Group<Tally>().ProposeAsync(new Add("a"))).Status == CommandStatus.Applied
            && cluster.Group<Tally>(3).Group.Fault is not null);
        Assert.Matches("diverged", cluster.Group<Tally>(3).Group.Fault!.Reason);
    }

    /// <summary>System.Text.Json refuses an infinite number.</summary>
    private sealed class Ratio() : PlainMachine<int, int, double>(0)
    {
        protected override double Apply(int command, CommandContext context) => ++State / (double)command;
    }

    private sealed class Sum() : StateMachine<long, long, long>(0, new Binary(), new Binary(), new Binary())
    {
        internal Task Barrier { get; set; } = Task.CompletedTask;

        protected override long Apply(long command, CommandContext context)
        {
            Barrier.Wait();
            return State += command;
        }
    }

    private sealed class Binary : ISerializer<long>
    {
        public void Serialize(long value, IBufferWriter<byte> writer)
        {
            _ = BitConverter.TryWriteBytes(writer.GetSpan(8), value);
            writer.Advance(8);
        }

        public long Deserialize(ReadOnlySpan<byte> bytes) => BitConverter.ToInt64(bytes);
    }
}
