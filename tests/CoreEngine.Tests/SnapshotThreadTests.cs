using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

/// <summary>The process has a limited number of threads for long work, so no other test runs meanwhile.</summary>
[Collection(nameof(SnapshotThreadTests))]
[CollectionDefinition(nameof(SnapshotThreadTests), DisableParallelization = true)]
public sealed class SnapshotThreadTests
{
    [Fact]
    public async Task Serializing_and_closing_a_view_leave_the_thread_pool_to_commands()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        List<bool> onPool = [];
        void Record() => onPool.Add(Thread.CurrentThread.IsThreadPoolThread);
        Group group = await OpenAsync(cluster, new(_ => Record(), Record));
        Assert.True((await group.SnapshotAsync()).IsTaken);
        Assert.Equal([false, false], onPool);
    }

    [Fact]
    public async Task An_orderly_stop_during_a_snapshot_is_not_reported_as_a_fault()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        using var answered = new ManualResetEventSlim();
        Group group = await OpenAsync(cluster, new(_ => answered.Wait(Cluster.Patience)));
        ValueTask<SnapshotResult> pending = group.SnapshotAsync();
        Task stopping = cluster.StopAsync(1);
        SnapshotResult result = await pending;
        answered.Set();
        await stopping;
        Assert.Equal(RefusalCode.Closing, result.Refusal.Code);
    }

    private static async Task<Group> OpenAsync(Cluster cluster, ViewMachine machine)
    {
        Group group = await cluster.Engine(1).OpenGroupAsync("views", machine, new() { Group = 2 });
        Assert.Equal(Outcome.Committed, (await group.ProposeAsync(RecordingMachine.Command(1))).Outcome);
        return group;
    }
}
