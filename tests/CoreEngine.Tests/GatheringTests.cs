using System.Collections.Generic;
using System.Threading;
using CoreEngine.Threading;
using Xunit;

namespace CoreEngine.Tests;

/// <summary>Goal: a small write waits for hosts that are just being resumed, never long, and not again and again in
/// vain. Method: the clock is the test's, and so are the workers.</summary>
public sealed class GatheringTests
{
    private const long Most = 500_000;

    private AdaptiveWait _patience;

    [Fact]
    public void WhatHasBegun_IsWaitedFor_UntilItIsOver()
    {
        Assert.False(_patience.Lasts(1000));
        _patience.Turned(1000, Most, isOver: false);
        Assert.True(_patience.Lasts(1001));
        _patience.Turned(2000, 0, isOver: true);
        Assert.False(_patience.Lasts(2001));
    }

    [Fact]
    public void WhatBeginsMeanwhile_DoesNotProlongTheWait()
    {
        _patience.Turned(1000, Most, isOver: false);
        long until = _patience.Until;
        for (long now = 2000; now < until; now += 10_000)
        {
            _patience.Turned(now, Most, isOver: false);
            Assert.Equal(until, _patience.Until);
        }

        Assert.False(_patience.Lasts(until));
    }

    [Fact]
    public void InVain_ItIsTriedAfterLongerAndLongerPauses_UntilItPays()
    {
        long now = 1;
        var pauses = new List<int>();
        for (int tried = 0; tried < 12; tried++)
        {
            _patience.Turned(now, Most, isOver: false);
            int paused = 0;
            while (!_patience.Lasts(now))
            {
                paused++;
                _patience.Turned(++now, Most, isOver: false);
            }

            pauses.Add(paused);
            now += Most;
            _patience.Turned(now, 0, isOver: false);
        }

        Assert.Equal([0, 1, 2, 4, 8, 16, 32, 64, 128, 256, 256, 256], pauses);
        while (!_patience.Lasts(now))
        {
            _patience.Turned(++now, Most, isOver: false);
        }

        _patience.Turned(++now, 0, isOver: true);
        _patience.Turned(++now, Most, isOver: false);
        Assert.True(_patience.Lasts(now));
    }

    [Fact]
    public void TheShardIsCalled_OnceTheLastHostWasResumed()
    {
        var workers = new HeldWorkers();
        var calls = new List<bool>();
        var completions = new Completions(workers, calls.Add);
        var host = new Host();

        // More than one chunk: the end of the first one is not the end.
        for (int i = 0; i < 300; i++)
        {
            completions.Add(host);
        }

        completions.Flush(1000);
        Assert.False(completions.AreAllTaken);
        Assert.Equal(2, workers.Items.Count);
        workers.Items.Dequeue().Execute();
        Assert.Equal(256, host.Resumed);
        Assert.False(completions.AreAllTaken);
        Assert.Empty(calls);
        workers.Items.Dequeue().Execute();
        Assert.Equal(300, host.Resumed);
        Assert.True(completions.AreAllTaken);
        Assert.Equal([false], calls);
    }

    [Fact]
    public void AHostThatBlocksBehindAllOthers_IsNotWaitedFor()
    {
        var workers = new HeldWorkers();
        var completions = new Completions(workers, _ => { });
        bool wasExpected = true;
        completions.Add(new Host());
        completions.Add(new Host { OnResume = () => wasExpected = !completions.AreAllTaken });
        completions.Flush(1000);
        Assert.False(completions.AreAllTaken);
        workers.Items.Dequeue().Execute();
        Assert.False(wasExpected);
    }

    [Fact]
    public void Few_are_resumed_here_when_the_turn_ends_and_many_by_workers()
    {
        var workers = new HeldWorkers();
        var completions = new Completions(workers, static _ => { });
        var host = new Host();
        completions.Add(host, ResumeMode.Inline);
        completions.Dispatch();
        Assert.Equal((0, 0), (host.Resumed, workers.Items.Count));
        Assert.True(completions.EndTurn(1000));
        Assert.Equal((1, 0), (host.Resumed, workers.Items.Count));
        Assert.True(completions.AreAllTaken);
        Assert.False(completions.EndTurn(1000));

        // One among them that wants a worker takes all with it, and so do many.
        completions.Add(host, ResumeMode.Inline);
        completions.Add(host, ResumeMode.Pool);
        Assert.False(completions.EndTurn(1000));
        for (int i = 0; i < 100; i++)
        {
            completions.Add(host, ResumeMode.Inline);
        }

        Assert.False(completions.EndTurn(1000));
        Assert.Equal((1, 2), (host.Resumed, workers.Items.Count));
        while (workers.Items.TryDequeue(out IThreadPoolWorkItem? item))
        {
            item.Execute();
        }

        Assert.Equal(103, host.Resumed);

        // Outside of a turn nobody may go on here.
        completions.Add(host, ResumeMode.Inline);
        completions.Flush(1000);
        Assert.Equal((103, 1), (host.Resumed, workers.Items.Count));
    }

    private sealed class HeldWorkers : IWorkers
    {
        internal Queue<IThreadPoolWorkItem> Items { get; } = new();

        public void Run(IThreadPoolWorkItem item) => Items.Enqueue(item);
    }

    private sealed class Host : IResumable
    {
        internal int Resumed { get; private set; }

        internal System.Action OnResume { get; init; } = () => { };

        public void PrefetchState()
        {
        }

        public void Resume()
        {
            Resumed++;
            OnResume();
        }
    }
}
