using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Reads;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Application;

/// <summary>Makes Apply and the read callbacks throw, block and reply wrongly.</summary>
public sealed class ApplyCallbackTests
{
    [Fact]
    public async Task An_oversized_reply_is_reported_to_its_caller_and_its_key_survives_a_snapshot()
    {
        await using var replica = new ScriptedReplica();
        await replica.StartAsync();
        byte[] large = new byte[Limits.ReplyBytesMax + 1];
        var key = IdempotencyKey.Of("key"u8, TimeSpan.FromHours(1));
        Receipt[] receipts = await Task.WhenAll(
            replica.Group.ProposeAsync(large).AsTask(),
            replica.Group.ProposeAsync(large.AsSpan(1)).AsTask(),
            replica.Group.ProposeAsync(large, key).AsTask());
        Assert.Equal(
            [(true, 0), (false, Limits.ReplyBytesMax), (true, 0)],
            receipts.Select(receipt => (receipt.IsReplyTooLarge, receipt.WrittenReplyLength)));

        await replica.SnapshotAsync();
        Assert.Equal(3, await replica.RecoverAsync());
        Assert.True(await replica.Group.ProposeAsync(large, key) is { IsRepeat: true, IsReplyEvicted: true });
    }

    [Fact]
    public void An_exception_from_MayTouch_counts_as_true()
    {
        var log = new Protocol.Log.LogSuffix(1);
        Assert.True(log.Append(1, 1, Protocol.Wire.EntryFlags.None, default, [1]));
        var machine = new ScriptedMachine();
        Assert.False(LimboRegion.MayTouch(log, 1, 1, machine, 0));
        machine.Hook = ScriptedMachine.ThrowIn("MayTouch");
        Assert.True(LimboRegion.MayTouch(log, 1, 1, machine, 0));
    }

    [Fact]
    public async Task The_last_reply_to_an_entry_counts()
    {
        await using var replica = new ScriptedReplica();
        await replica.StartAsync(new() { RepliesTwice = true });
        await Task.WhenAll(Enumerable.Range(1, 50).Select(async i =>
        {
            byte[] reply = new byte[2];
            await replica.Group.ProposeAsync([(byte)i, 9], reply);
            Assert.Equal([(byte)i, 0], reply);
        }));
    }

    [Theory]
    [InlineData("ViewAsOf", true)]
    [InlineData("OldestVersion", false)]
    public async Task An_exception_from_a_versioned_read_goes_to_its_caller(string callback, bool inline)
    {
        await using var replica = new ScriptedReplica();
        await replica.StartAsync(new() { IsInline = inline, Hook = ScriptedMachine.ThrowIn(callback) });
        await replica.CommitAsync(3);
        await Assert.ThrowsAsync<NotSupportedException>(
            () => replica.Group.ReadAsync(Read.AsOf(2)).AsTask().WaitAsync(Cluster.Patience));
        await replica.CommitAsync(1);
    }

    [Theory]
    [InlineData("Apply")]
    [InlineData("Capture")]
    public async Task Calls_are_refused_while_the_state_machine_blocks_and_succeed_afterwards(string callback)
    {
        await using var replica = new ScriptedReplica();
        replica.Configure = options => options with { ProposalTimeout = options.ElectionMax };
        await replica.StartAsync(new() { Hook = replica.BlockIn(callback) });
        await replica.CommitAsync(0);
        await replica.Group.ProposeAsync([1]);
        Task<SnapshotResult> snapshot = replica.SnapshotAsync();
        await replica.BlockedAsync();
        foreach (Read level in new[] { Read.Local, Read.Linearizable, Read.AsOf(99) })
        {
            ReadResult read = await replica.Group.ReadAsync(level).AsTask().WaitAsync(Cluster.Patience);
            Assert.Equal(RefusalCode.StateMachineBusy, read.Refusal.Code);
        }

        Assert.Equal(RefusalCode.StateMachineBusy, (await snapshot).Refusal.Code);
        replica.Unblock();
        await UntilAsync(() => !replica.Group.Runtime.Applier.IsStalled);
        Assert.True((await replica.Group.ReadAsync(Read.Local)).IsGranted);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public Task Disposal_names_a_blocked_callback_and_can_be_repeated() => Task.WhenAll(
        DisposeWhileBlockedAsync("Apply", inline: false),
        DisposeWhileBlockedAsync("Apply", inline: true),
        DisposeWhileBlockedAsync("WriteAsync", inline: false),
        DisposeWhileBlockedAsync("RestoreAsync", inline: false));

    private static async Task DisposeWhileBlockedAsync(string callback, bool inline)
    {
        await using var replica = new ScriptedReplica();
        replica.Configure = options => options with { CloseTimeout = TimeSpan.Zero };
        await replica.StartAsync();
        await replica.CommitAsync(5);
        await replica.SnapshotAsync();
        await replica.CommitAsync(100);
        await replica.StartAsync(new() { IsInline = inline, Hook = replica.BlockIn(callback) });
        Task<SnapshotResult>? snapshot = null;
        if (callback == "WriteAsync")
        {
            await UntilAsync(() => replica.Machine.Count == 105);
            await replica.Group.ReadAsync(Read.Local);
            snapshot = replica.SnapshotAsync();
        }

        await replica.BlockedAsync();
        TimeoutException error = await Assert.ThrowsAsync<TimeoutException>(
            () => replica.Engine.DisposeAsync().AsTask().WaitAsync(Cluster.Patience));
        Assert.Matches($"{callback}.* group 'scripted'", error.Message);
        Assert.Matches(inline ? "overloaded.*InlineSafe" : "disposed", replica.Group.ExplainProgress().Statement);
        Assert.False(snapshot is not null && (await snapshot).IsTaken);

        replica.Unblock();
        await replica.Engine.DisposeAsync();
        if (callback == "Apply")
        {
            // The batch was interrupted after the entry that blocked.
            Assert.Equal(6, replica.Machine.Count);
        }

        Assert.Equal(105, await replica.RecoverAsync());
    }
}
