// Goal: a host that allows it goes on on the shard's own thread, and only that one does; what it may do there works,
// and what it must not do is named. Method: one replica in this process, hosts off the test's context, which would take
// them away from the shard's thread.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Diagnostics;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed class ResumptionTests : IAsyncLifetime
{
    private const string ShardThread = "coreengine-1-0";

    private Cluster _cluster = null!;

    private Group Group => _cluster.Group(1);

    public async ValueTask InitializeAsync()
    {
        _cluster = await Cluster.OpenAsync(1);
        await _cluster.LeaderAsync();
    }

    public async ValueTask DisposeAsync() => await _cluster.DisposeAsync();

    [Fact]
    public async Task An_inline_host_goes_on_on_the_shards_thread_and_proposes_from_there()
    {
        const int count = 500;
        (string?[] threads, byte[] reply) = await Task.Run(async () =>
        {
            var seen = new string?[count];
            byte[] buffer = new byte[8];
            for (int i = 0; i < count; i++)
            {
                Receipt receipt = await Group.ProposeAsync(
                    RecordingMachine.Command((ulong)i), Resumption.Inline, buffer);
                seen[i] = receipt.Outcome == Outcome.Committed ? Thread.CurrentThread.Name : receipt.ToString();
            }

            await Task.Yield();
            return (seen, buffer);
        });

        // An answer that is there before the host waits for it resumes nobody; from the shard's thread that cannot be.
        string?[] resumed = [.. threads.SkipWhile(static name => name != ShardThread)];
        Assert.NotEmpty(resumed);
        Assert.All(resumed, static name => Assert.Equal(ShardThread, name));
        Assert.Equal(RecordingMachine.Command(count - 1), reply);
    }

    [Fact]
    public async Task Others_never_meet_the_shards_thread_whatever_is_answered_beside_them()
    {
        using var patience = new CancellationTokenSource(Cluster.Patience);
        Task[] inline = [.. Enumerable.Range(0, 4).Select(number => Task.Run(async () =>
        {
            for (int i = 0; i < 300; i++)
            {
                _ = await Group.ProposeAsync(RecordingMachine.Command((ulong)number), Resumption.Inline);
            }

            await Task.Yield();
        }))];
        string?[] names = await Task.Run(async () =>
        {
            var seen = new List<string?>();
            for (int i = 0; i < 300; i++)
            {
                // With a token and without one.
                _ = await (i % 2 == 0
                    ? Group.ProposeAsync(RecordingMachine.Command(2), patience.Token)
                    : Group.ProposeAsync(RecordingMachine.Command(2)));
                seen.Add(Thread.CurrentThread.Name);
            }

            return seen.ToArray();
        });
        await Task.WhenAll(inline);
        Assert.DoesNotContain(ShardThread, names);
    }

    [Fact]
    public async Task A_host_that_blocks_the_shard_is_named_and_the_group_goes_on_behind_it()
    {
        using var inside = new ManualResetEventSlim();
        using var release = new ManualResetEventSlim();
        Task host = OnShardAsync(() =>
        {
            inside.Set();
            release.Wait();
            return ValueTask.CompletedTask;
        });
        Assert.True(inside.Wait(Cluster.Patience));
        ValueTask<Receipt> held = Group.ProposeAsync(RecordingMachine.Command(2));

        // As somebody sees it who looks a while later.
        ProgressReport report = StallExplainer.Explain(
            _cluster.Runtime(1).Context, MonotonicClock.Now() + (long)Cluster.Patience.TotalNanoseconds);
        bool isHeld = !held.IsCompleted;
        release.Set();
        await host;
        Assert.Equal(ProgressCondition.Apply, report.Failing);
        Assert.Contains("Resumption.Inline", report.Statement, StringComparison.Ordinal);
        Assert.True(isHeld);
        Assert.Equal(Outcome.Committed, (await held).Outcome);
        Assert.Equal(0, _cluster.Runtime(1).Context.Shard.Completions.InlineSince);
    }

    [Fact]
    public async Task An_inline_host_may_dispose_the_engine()
    {
        Engine engine = _cluster.Engine(1);
        await OnShardAsync(engine.DisposeAsync).WaitAsync(Cluster.Patience);
        Receipt late = await Group.ProposeAsync(RecordingMachine.Command(2), Resumption.Inline);
        Assert.Equal(Outcome.Refused, late.Outcome);
    }

    [Fact]
    public async Task A_cancelled_host_does_not_go_on_inside_the_call_that_cancels()
    {
        using var source = new CancellationTokenSource();
        using var inside = new ManualResetEventSlim();
        using var release = new ManualResetEventSlim();

        // The shard is held, so that no answer comes before the cancellation.
        Task holder = OnShardAsync(() =>
        {
            inside.Set();
            release.Wait();
            return ValueTask.CompletedTask;
        });
        Assert.True(inside.Wait(Cluster.Patience));
        int cancelling = 0;
        Task<int> host = Task.Run(async () =>
        {
            try
            {
                _ = await Group.ProposeAsync(RecordingMachine.Command(2), Resumption.Inline, default, source.Token);
                return -1;
            }
            catch (OperationCanceledException)
            {
                return Volatile.Read(ref cancelling) == Environment.CurrentManagedThreadId ? 1 : 0;
            }
        });
        while (Group.Status.PendingProposals < 1)
        {
            await Task.Yield();
        }

        CancelHere(source, ref cancelling);
        release.Set();
        await holder;
        Assert.Equal(0, await host);
    }

    /// <summary>Runs work on the shard's thread. An await that finds its result ready stays on its thread, so this
    /// proposes until one does not, and no other await may come between that one and the work.</summary>
    private Task OnShardAsync(Func<ValueTask> work) => Task.Run(async () =>
    {
        do
        {
            _ = await Group.ProposeAsync(RecordingMachine.Command(1), Resumption.Inline);
        }
        while (Thread.CurrentThread.Name != ShardThread);
        await work();
    });

    private static void CancelHere(CancellationTokenSource source, ref int cancelling)
    {
        Volatile.Write(ref cancelling, Environment.CurrentManagedThreadId);
        source.Cancel();
        Volatile.Write(ref cancelling, 0);
    }
}
