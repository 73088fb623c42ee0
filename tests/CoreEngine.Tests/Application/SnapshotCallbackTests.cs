using System;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Application;

/// <summary>Breaks each snapshot callback, then restarts with correct code and counts the commands.</summary>
public sealed class SnapshotCallbackTests
{
    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData("Capture", true)]
    [InlineData("Capture", false)]
    [InlineData("StateDigest", false)]
    [InlineData("WriteAsync", false)]
    public async Task A_snapshot_that_throws_keeps_the_log_and_is_retried(string callback, bool inline)
    {
        await using var replica = new ScriptedReplica();
        bool isDisposed = false;
        await replica.StartAsync(new() { IsInline = inline, Hook = name => isDisposed |= name == "DisposeAsync" });
        await replica.CommitAsync(10);
        replica.Machine.Hook += ScriptedMachine.ThrowIn(callback);

        Assert.Equal(RefusalCode.SnapshotFailed, (await replica.SnapshotAsync()).Refusal.Code);
        Assert.Equal(0UL, replica.Group.Frontiers.Trimmed);
        await replica.LoggedAsync($"{callback} is broken");
        await UntilAsync(() => isDisposed || callback == "Capture");

        replica.Machine.Hook = null;
        await replica.Group.WaitAsync(Frontier.Trimmed, 1).Within(Cluster.Patience);
        Assert.Equal(10, await replica.RecoverAsync());
    }

    [SimulatedFact]
    public async Task Completing_the_writer_with_an_exception_fails_the_snapshot()
    {
        await using var replica = new ScriptedReplica();
        await replica.StartAsync(new() { Write = (writer, _) => writer.CompleteAsync(new IOException()).AsTask() });
        await replica.CommitAsync(10);
        Assert.False((await replica.SnapshotAsync()).IsTaken);
        Assert.Equal(10, await replica.RecoverAsync());
    }

    [SimulatedFact]
    public async Task An_exception_from_disposing_the_view_is_only_logged()
    {
        await using var replica = new ScriptedReplica();
        await replica.StartAsync(new() { Hook = ScriptedMachine.ThrowIn("DisposeAsync") });
        await replica.CommitAsync(10);
        Assert.True((await replica.SnapshotAsync()).IsTaken);
        await replica.LoggedAsync("DisposeAsync is broken");
        Assert.Equal(10, await replica.RecoverAsync());
    }

    [SimulatedFact]
    public async Task Shutdown_ends_a_writer_that_ignores_its_token_and_survives_its_callback()
    {
        await using var replica = new ScriptedReplica();
        bool isWriting = false;
        await replica.StartAsync(new()
        {
            Write = async (writer, token) =>
            {
                _ = token.Register(() => throw new IOException("callback is broken"));
                for (isWriting = true; ;)
                {
                    await writer.WriteAsync(new byte[1 << 20], CancellationToken.None);
                }
            },
        });
        await replica.CommitAsync(10);
        Task<SnapshotResult> snapshot = replica.SnapshotAsync();
        await UntilAsync(() => isWriting);

        Assert.Equal(10, await replica.RecoverAsync());
        Assert.False((await snapshot).IsTaken);
        await replica.LoggedAsync("callback is broken");
    }

    [Fact]
    public async Task Writes_continue_beside_a_blocked_writer_and_a_retried_request_covers_them()
    {
        await using var replica = new ScriptedReplica();
        using var cancellation = new CancellationTokenSource();
        await replica.StartAsync(new() { Hook = replica.BlockIn("WriteAsync") });
        await replica.CommitAsync(1);
        Task first = replica.Group.SnapshotAsync(cancellation.Token).AsTask();
        await replica.BlockedAsync();
        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);

        Receipt receipt = await replica.Group.ProposeAsync([1]);
        Task<SnapshotResult> second = replica.SnapshotAsync();
        replica.Unblock();
        Assert.Equal(receipt.Coordinate.Index, (await second).Index);
    }

    [SimulatedTheory]
    [InlineData("RestoreAsync")]
    [InlineData("StateDigest")]
    [InlineData("InlineSafe")]
    public async Task An_exception_at_startup_stops_only_the_group_and_loses_nothing(string callback)
    {
        await using var replica = new ScriptedReplica();
        await replica.StartAsync();
        await replica.CommitAsync(10);
        await replica.SnapshotAsync();

        await replica.StartAsync(new() { Hook = ScriptedMachine.ThrowIn(callback) });
        Assert.Contains($"{callback} is broken", await replica.FaultAsync(), StringComparison.Ordinal);
        Assert.Null(replica.Engine.Fault);
        Assert.Equal(10, await replica.RecoverAsync());
    }

    [Fact]
    public async Task A_state_machine_that_is_never_idle_is_still_captured()
    {
        await using var replica = new ScriptedReplica();
        await replica.StartAsync();
        await replica.CommitAsync(1);
        static bool QueryAgain(ScriptedMachine machine, Group group)
        {
            _ = group.QueryAsync<ScriptedMachine, Group, bool>(QueryAgain, group, Read.Local).AsTask();
            return SpinWait.SpinUntil(() => !group.Runtime.Reads.Inbox.HasQueued, Cluster.Patience);
        }

        Assert.True(QueryAgain(replica.Machine, replica.Group));
        Assert.True((await replica.SnapshotAsync()).IsTaken);
    }

    [SimulatedFact]
    public async Task The_digest_function_can_be_changed_as_the_fault_describes()
    {
        await using var replica = new ScriptedReplica();
        await replica.StartAsync(new() { Digest = 1 });
        await replica.CommitAsync(10);
        await replica.SnapshotAsync();
        await replica.StartAsync(new() { Digest = 2 });
        Assert.Contains("DigestEvery = 0", await replica.FaultAsync(), StringComparison.Ordinal);

        replica.Options = new() { DigestEvery = 0 };
        Assert.Equal(10, await replica.RecoverAsync(new() { Digest = 2 }));
        Assert.Equal(2UL, (await replica.SnapshotAsync()).StateDigest);
        replica.Options = new();
        Assert.Equal(11, await replica.RecoverAsync(new() { Digest = 2 }));
    }
}
