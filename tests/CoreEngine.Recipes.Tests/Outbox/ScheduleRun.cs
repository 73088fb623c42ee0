using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Recipes.Outbox;
using Xunit;

namespace CoreEngine.Recipes.Tests.Outbox;

/// <summary>Drives a schedule in virtual time, and checks that each key is delivered in order, one call at a time.
/// </summary>
internal sealed class ScheduleRun
{
    private readonly OutboxOptions _options;
    private readonly int _callsMax;
    private readonly EffectBacklog _backlog = new();
    private readonly DeliverySchedule _schedule;
    private readonly PriorityQueue<(List<StoredEffect> Batch, DeliveryResult Result), TimeSpan> _running = new();
    private readonly HashSet<string> _busy = [];
    private ulong _index;

    internal ScheduleRun(
        ulong seed, int batchSize = 1, int concurrency = 16, OutboxOptions? options = null, int? callsMax = null)
    {
        (_options, _callsMax) = (options ?? new(), callsMax ?? concurrency);
        _schedule = new(_backlog, _options, batchSize, concurrency, _callsMax, new Prng(seed));
    }

    /// <summary>Returns a call's result and its seconds. A call that outlasts the timeout fails then.</summary>
    internal required Func<List<StoredEffect>, (DeliveryResult Result, double Seconds)> Sink { get; set; }

    internal TimeSpan Now { get; private set; }

    internal List<(double At, string Key, int Effects, bool IsApplied)> Calls { get; } = [];

    internal List<string> Parked { get; } = [];

    internal int Running => _running.Count;

    internal int Pending => _backlog.Read((pending, _) => pending.Count);

    internal bool IsPending(string key) => _backlog.Read((pending, _) => pending.HeadOf(key) is not null);

    internal void Emit(params IEnumerable<string> keys)
    {
        foreach (string key in keys)
        {
            Assert.Equal(OutboxRefusal.None, _backlog.Emit(new(++_index, 1, 0), new(), new Effect(key, default)));
            _schedule.Refresh(key, Now);
        }
    }

    internal void DiscardHead(string key)
    {
        EffectPosition head = _backlog.Read((pending, _) => pending.HeadOf(key)!.Position);
        Assert.True(_backlog.Apply(new ControlCommand.Unpark(head, Discards: true), new(++_index, 1, 0)));
        _schedule.Refresh(key, Now);
    }

    internal void Run(double seconds)
    {
        TimeSpan end = Now + TimeSpan.FromSeconds(seconds);
        while (Now < end)
        {
            while (_schedule.TakeBatch(Now) is { Count: > 0 } batch)
            {
                Start(batch);
                Assert.InRange(Running, 1, _callsMax);
            }

            TimeSpan due = _schedule.NextDue(Now);
            Assert.True(due > Now, "The dispatcher would spin.");
            Now = due < end ? due : end;
            if (_running.TryPeek(out var call, out TimeSpan ends) && ends <= Now)
            {
                Now = ends;
                _ = _running.Dequeue();
                _busy.ExceptWith(call.Batch.Select(effect => effect.Key));
                _schedule.Complete(call.Batch, call.Result, null, Now);
                Record();
            }
        }
    }

    private void Start(List<StoredEffect> batch)
    {
        foreach (StoredEffect first in batch.DistinctBy(effect => effect.Key))
        {
            Assert.True(_busy.Add(first.Key));
            Assert.Same(_backlog.Read((pending, _) => pending.HeadOf(first.Key)), first);
        }

        (DeliveryResult result, double seconds) = Sink(batch);
        double timeout = _options.DeliveryTimeout.TotalSeconds;
        result = seconds < timeout ? result : new(DeliveryStatus.Failed);
        _running.Enqueue((batch, result), Now + TimeSpan.FromSeconds(double.Min(seconds, timeout)));
        Calls.Add((Now.TotalSeconds, batch[0].Key, batch.Count, result.Status == DeliveryStatus.Applied));
    }

    private void Record()
    {
        while (_schedule.Reports.TryDequeue(out var next))
        {
            Assert.True(_backlog.Apply(new ControlCommand.Report(new(1, 0), 0, 0, [next.Report]), new(++_index, 1, 0)));
            _schedule.Refresh(next.Key, Now);
            if (next.Report.Parking is not null)
            {
                Parked.Add(next.Key);
                _schedule.Release(next.Key, Now);
            }
        }
    }
}
