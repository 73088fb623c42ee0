using System;
using System.Collections.Concurrent;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Recipes.Outbox;
using Xunit;
using static CoreEngine.Recipes.Tests.Outbox.OutboxCluster;

namespace CoreEngine.Recipes.Tests.Outbox;

public class DispatcherTests
{
    [SimulatedFact]
    public async Task Disposal_finishes_the_calls_in_flight_and_the_next_dispatcher_repeats_none()
    {
        await using OutboxCluster cluster = await StartAsync();
        var reply = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        ConcurrentQueue<string> sent = [];
        var sink = new DelegateSink(async (batch, token) =>
        {
            sent.Enqueue(batch[0].Text);
            await reply.Task.WaitAsync(token);
            return DeliveryResult.Applied;
        });
        await cluster.SendAsync("a1", "b1", "a2");
        cluster.Dispatch(sink, Fast with { DrainTimeout = Limit, DeliveryTimeout = Limit });
        await UntilAsync(() => sent.Count == 2);

        Task disposal = cluster.Dispatchers[1].DisposeAsync().AsTask();
        await cluster.SendAsync("c1");
        Assert.False(disposal.IsCompleted);
        reply.SetResult();
        await disposal;
        Assert.Equal(["a1", "b1"], sent.Order());

        cluster.Dispatch(sink);
        _ = await cluster.DrainAsync();
        Assert.Equal(["a1", "a2", "b1", "c1"], sent.Order());
    }

    [SimulatedFact]
    public async Task Disposal_cancels_a_call_that_outlasts_the_drain()
    {
        await using OutboxCluster cluster = await StartAsync();
        var started = new TaskCompletionSource<CancellationToken>(TaskCreationOptions.RunContinuationsAsynchronously);
        cluster.Dispatch(
            new DelegateSink(async (_, token) =>
            {
                started.SetResult(token);
                await Task.Delay(Timeout.Infinite, token);
                return DeliveryResult.Applied;
            }),
            Fast with { DrainTimeout = TimeSpan.FromMilliseconds(10), DeliveryTimeout = TimeSpan.FromHours(1) });
        await cluster.SendAsync("a1");
        CancellationToken call = await started.Task.Within(Limit);

        await cluster.Dispatchers[1].DisposeAsync().AsTask().Within(Limit);

        Assert.True(call.IsCancellationRequested);
        Assert.Equal(1, (await cluster.UntilStatusAsync(_ => true)).PendingEffects);
    }

    [Fact]
    public async Task Calls_share_threads_that_are_not_the_pools()
    {
        var log = new LocalLog();
        log.Emit([.. Enumerable.Range(0, 2000).Select(i => $"{i % 10}")]);
        ConcurrentDictionary<Thread, bool> threads = [];
        var sink = new DelegateSink(_ =>
        {
            threads[Thread.CurrentThread] = Thread.CurrentThread.IsThreadPoolThread;
            return DeliveryResult.Applied;
        });

        await log.LeadUntilAsync(sink, Fast);

        Assert.InRange(threads.Count, 1, 200);
        Assert.DoesNotContain(true, threads.Values);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_group_with_keys_makes_proofs_only_for_a_sink_that_uses_them(bool usesProofs)
    {
        GroupOptions signed = GroupOptions.Raft(Ed25519Keys.Generate(1)[0]);
        await using OutboxCluster cluster = await StartAsync(options: _ => signed);
        ConcurrentQueue<bool> hasProof = [];
        var sink = new DelegateSink(effect =>
        {
            hasProof.Enqueue(effect.Certificate.Proof is not null);
            return DeliveryResult.Applied;
        })
        { UsesProofs = usesProofs };
        cluster.Dispatch(sink);

        await cluster.SendAsync("a1");
        _ = await cluster.DrainAsync();

        Assert.Equal([usesProofs], hasProof.Distinct());
    }

    [SimulatedFact]
    public async Task A_reason_names_the_root_cause_behind_a_long_message()
    {
        await using OutboxCluster cluster = await StartAsync();
        var root = new IOException("See below.", new FormatException("Duplicate invoice."));
        cluster.Dispatch(new DelegateSink(_ => throw new InvalidOperationException(new string('x', 1000), root)));
        await cluster.SendAsync("a1");

        Assert.Matches(
            "^InvalidOperationException: x+ -> FormatException: Duplicate invoice.$",
            (await cluster.ParkedAsync(1))[0].Reason);
    }
}
