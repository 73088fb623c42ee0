using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Clients;
using CoreEngine.Recipes.Locks;
using Xunit;
using static CoreEngine.Hosting.Tests.Clients.ClientSite;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>Goal: the limit of waiting calls refuses newcomers once, and leaves the others alone.</summary>
public sealed class WatchLimitTests
{
    [SimulatedFact]
    public async Task Live_queries_keep_their_slots_between_results_and_further_waits_are_refused()
    {
        await using ClientSite site = await StartAsync(static it => it.AddGroup<Notes>("n").AddLocks(), 1);
        IGroup<Notes> notes = site.Hosts.Group<Notes>(A);
        LockProvider locks = site.Get<LockProvider>(A);
        await using LockHandle held = await locks.CreateLock("job").AcquireAsync();
        List<IAsyncEnumerator<string?>> old =
            [.. Enumerable.Range(0, ClientLimits.WatchesMax).Select(_ => Watch())];
        _ = await Task.WhenAll(old.Select(static it => it.MoveNextAsync().AsTask()));

        var ended = await Assert.ThrowsAsync<InvalidOperationException>(async () => await Watch().MoveNextAsync());
        var refused =
            await Assert.ThrowsAsync<LockRefusedException>(async () => await locks.CreateLock("job").AcquireAsync());
        await Ambient.Delay(100);

        Assert.Contains("4096 live queries", ended.Message, StringComparison.Ordinal);
        Assert.Equal(LockRefusal.LimitReached, refused.Refusal);
        _ = Assert.Single(await locks.ListAsync());
        _ = await notes.AppendAsync("k", "x");
        Assert.All(await Task.WhenAll(old.Select(static it => it.MoveNextAsync().AsTask())), Assert.True);
        await old[0].DisposeAsync();
        await using IAsyncEnumerator<string?> next = Watch();
        Assert.True(await next.MoveNextAsync());

        IAsyncEnumerator<string?> Watch() => notes.WatchFindAsync("k").GetAsyncEnumerator();
    }

    [SimulatedFact]
    public async Task A_waiter_whose_watch_gets_no_reply_repeats_only_the_watch()
    {
        const uint Queued = 2;
        await using ClientSite site = await StartAsync(static it => it.AddGroup<Notes>("n").AddLocks(), 1);
        LockHandle held = await site.Get<LockProvider>(B).CreateLock("job").AcquireAsync();
        (int queued, int losses) = (0, 3);
        site.Network!.LosesReply = reply =>
        {
            queued += reply.Lock?.Status == Queued ? 1 : 0;
            return reply.Query is not null && losses-- > 0;
        };
        Task<LockHandle> waiting = site.Get<LockProvider>(A).CreateLock("job").AcquireAsync().AsTask();
        await Ambient.Delay(500);

        Assert.True((await site.Hosts.Group<Notes>(A).FindAsync("k")).IsGranted);
        await Ambient.Delay(1000);
        await held.DisposeAsync();
        await using LockHandle granted = await waiting;

        Assert.Equal(1, queued);
    }
}
