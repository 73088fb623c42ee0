using System;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Application;

/// <summary>Drops, cancels and misuses the results of calls, and checks that later calls are unaffected.</summary>
[SuppressMessage("Reliability", "CA2012", Justification = "misuse is under test")]
public sealed class AwaitableTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Unawaited_proposals_free_their_slots_and_keep_their_outcomes(bool cancel)
    {
        await using var replica = new ScriptedReplica { Options = new() { ProposalsMax = 64 } };
        using var cancellation = new CancellationTokenSource();
        await replica.StartAsync(new() { Hook = replica.BlockIn("Apply") });
        await replica.CommitAsync(0);
        byte[][] commands = [.. Enumerable.Range(0, 64).Select(i => RecordingMachine.Command((ulong)i, 8 + i))];
        byte[][] replies = [.. commands.Select(command => new byte[command.Length])];
        ValueTask<Receipt>[] calls =
            [.. commands.Select((command, i) => replica.Group.ProposeAsync(command, replies[i], cancellation.Token))];
        await (cancel ? cancellation.CancelAsync() : Task.CompletedTask);
        replica.Unblock();

        await UntilAsync(() => replica.Group.Status.PendingProposals == 0);
        await replica.CommitAsync(64);

        Task<Receipt>[] late = [.. calls.Select(call => call.AsTask())];
        Assert.All(late, call => Assert.Equal(cancel ? TaskStatus.Canceled : TaskStatus.RanToCompletion, call.Status));
        Assert.Equal(commands.Select(command => cancel ? new byte[command.Length] : command), replies);
        Assert.Equal(128, replica.Machine.Count);
    }

    [Fact]
    public async Task Receipts_reach_their_own_callers_while_slots_are_being_reclaimed()
    {
        await using var replica = new ScriptedReplica { Options = new() { ProposalsMax = 64 } };
        await replica.StartAsync();
        await replica.CommitAsync(0);
        await Task.WhenAll(Enumerable.Range(0, 16).Select(caller => Task.Run(async () =>
        {
            byte[] reply = new byte[8];
            for (int i = 0; i < 100; await Task.Yield())
            {
                byte[] command = RecordingMachine.Command((ulong)((caller * 1000) + i));
                _ = replica.Group.ProposeAsync([1]);
                if ((await replica.Group.ProposeAsync(command, reply)).Outcome == Outcome.Committed)
                {
                    Assert.Equal(command, reply);
                    i++;
                }
            }
        }))).WaitAsync(Cluster.Patience);
    }

    [Fact]
    public async Task Reading_a_result_early_or_twice_throws_for_that_caller_only()
    {
        await using var replica = new ScriptedReplica();
        await replica.StartAsync(new() { Hook = replica.BlockIn("Apply") });
        ValueTask<Receipt> proposal = replica.Group.ProposeAsync([1]);
        await replica.BlockedAsync();
        ValueTask<ReadResult> read = replica.Group.ReadAsync(Read.Local);
        Assert.Matches("AsTask", Assert.Throws<InvalidOperationException>(() => proposal.Result).Message);
        Assert.Matches("AsTask", Assert.Throws<InvalidOperationException>(() => read.Result).Message);

        Task<Receipt> receipt = proposal.AsTask();
        Task<ReadResult> point = read.AsTask();
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await proposal);
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await read);
        replica.Unblock();
        Assert.Equal(Outcome.Committed, (await receipt).Outcome);
        Assert.True((await point).IsGranted);
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await proposal);
    }

    [Fact]
    public async Task A_cancelled_open_can_be_retried_and_a_second_open_names_the_option()
    {
        await using var replica = new ScriptedReplica();
        await replica.StartAsync();
        Task<Group> Open(uint id, CancellationToken token = default) =>
            replica.Engine.OpenGroupAsync($"g{id}", new ScriptedMachine(), new() { Group = id }, token).AsTask();
        for (uint id = 2; id < 100; id++)
        {
            using var cancellation = new CancellationTokenSource();
            Task<Group> first = Open(id, cancellation.Token);
            await cancellation.CancelAsync();
            await Task.WhenAny(first);
            Assert.Equal(id, (await (first.IsCanceled ? Open(id) : first)).Number);
        }

        Assert.Matches("GroupOptions.Group", (await Assert.ThrowsAsync<ArgumentException>(() => Open(1))).Message);
    }

    [Fact]
    public async Task A_dropped_session_expires()
    {
        await using var replica = new ScriptedReplica();
        await replica.StartAsync();
        await replica.CommitAsync(0);
        var options = new SessionOptions { Timeout = TimeSpan.FromSeconds(1) };
        Assert.True(await Task.Run(async () => (await replica.Group.OpenSessionAsync(options)).IsOpen));
        int polls = 0;
        await UntilAsync(() =>
        {
            if (++polls % 100 == 2)
            {
                GC.Collect();
            }

            return replica.Group.Runtime.Sessions.Open == 0;
        });
    }

    [Fact]
    public async Task Every_call_that_races_with_disposal_completes()
    {
        await using var replica = new ScriptedReplica();
        for (int round = 0; round < 5; round++)
        {
            await replica.StartAsync();
            await replica.CommitAsync(1);
            Group group = replica.Group;
            await using Session session = await group.OpenSessionAsync();
            Func<Task>[] calls =
            [
                () => group.ProposeAsync([1]).AsTask(), () => group.ReadAsync(Read.Linearizable).AsTask(),
                () => session.ProposeAsync([1]).AsTask(), () => session.KeepAliveAsync().AsTask(),
                replica.SnapshotAsync, replica.SnapshotAsync, () => group.RemoveAsync(9),
                () => group.TransferLeadershipAsync(1, Cluster.Patience).AsTask(),
            ];
            Task disposal = Task.Run(() => replica.Engine.DisposeAsync().AsTask());
            await Task.WhenAll(calls.Select(async call =>
            {
                for (; !disposal.IsCompleted; await Task.Yield())
                {
                    await call();
                }

                await call();
            }).Append(disposal)).WaitAsync(Cluster.Patience);
            Assert.Null(replica.Engine.Fault);
            Assert.Equal("Stopped", group.Status.Role);
        }
    }
}
