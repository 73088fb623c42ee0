using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Delivers a backlog during one <see cref="DispatcherEpoch"/>, and replicates the results.</summary>
/// <remarks>Only <see cref="RunAsync"/> changes the fields. Calls and proposals run beside it and wake it when they
/// end. One proposal is in flight at a time, so acknowledgements form batches by themselves.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "the semaphore has no handle, and late calls still signal it")]
internal sealed class DeliveryLoop(
    EffectBacklog backlog, IOutboxLog log, SinkCaller sink, OutboxOptions options, OutboxEvents events, ulong term)
{
    /// <summary>While calls are in flight, their results gather for this long, because a commit costs many calls.
    /// </summary>
    private static readonly TimeSpan ReportInterval = TimeSpan.FromMilliseconds(10);

    private readonly DispatcherEpoch _epoch = new(term, backlog.Read(static (_, history) => history.Rewinds));
    private readonly SinkDatabases _databases = new(backlog, options, term);
    private readonly DeliverySchedule _schedule =
        new(backlog, options, sink.BatchSize, sink.Concurrency, sink.CallsMax, new((ulong)Ambient.Time.GetTimestamp()));
    private readonly SemaphoreSlim _wake = new(0);
    private readonly List<Call> _calls = [];
    private readonly long _started = Ambient.Time.GetTimestamp();

    /// <summary>Outlives a timeout, because the semaphore's own timer would not follow a simulation's clock.</summary>
    private Task _woken = Task.CompletedTask;

    /// <summary>The reports that are being replicated.</summary>
    private (List<(string Key, DeliveryReport Report)> Reports, Task<bool> IsApplied)? _recording;
    private ControlCommand.Rewind? _rewind;
    private TimeSpan _nextProbe;
    private TimeSpan _nextReport;
    private int _checkedPins;

    private TimeSpan Now => Ambient.Time.GetElapsedTime(_started);

    /// <summary>Returns when it is cancelled, when a later leader is found, or after a rewind.</summary>
    /// <param name="lost">Fires when this replica no longer leads.</param>
    /// <param name="stopping">Fires on an orderly shutdown, which finishes and records the calls in flight.</param>
    internal async Task RunAsync(CancellationToken lost, CancellationToken stopping)
    {
        using var running = CancellationTokenSource.CreateLinkedTokenSource(lost);
        using var recording = CancellationTokenSource.CreateLinkedTokenSource(lost);
        using CancellationTokenRegistration drain = stopping.Register(() =>
        {
            Ambient.CancelAfter(running, options.DrainTimeout);
            Wake();
        });
        backlog.Watch(Wake);
        try
        {
            while (!running.IsCancellationRequested && Collect() && _rewind is null)
            {
                bool drains = stopping.IsCancellationRequested;
                if (!drains)
                {
                    StartCalls(running.Token);
                }
                else if (_calls.Count == 0)
                {
                    break;
                }

                StartRecording(recording.Token);
                _woken = _woken.IsCompleted ? _wake.WaitAsync(CancellationToken.None) : _woken;
                await _woken.WaitAsync(Idle(drains), Ambient.Time, running.Token)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            await running.CancelAsync().ConfigureAwait(false);
            await Task.WhenAll(_calls.Select(static call => call.Outcome)).ConfigureAwait(false);
            using CancellationTokenRegistration limit =
                stopping.Register(() => Ambient.CancelAfter(recording, options.DrainTimeout));
            await FinishAsync(recording.Token).ConfigureAwait(false);
        }
        finally
        {
            backlog.Watch(null);
            await running.CancelAsync().ConfigureAwait(false);
            await recording.CancelAsync().ConfigureAwait(false);
        }
    }

    private void Wake()
    {
        if (_wake.CurrentCount == 0)
        {
            _ = _wake.Release();
        }
    }

    private Task<T> WakeAfter<T>(Task<T> task)
    {
        task.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(Wake);
        return task;
    }

    private TimeSpan Idle(bool drains)
    {
        TimeSpan due = !drains && _calls.Count < sink.CallsMax ? _schedule.NextDue(Now) : TimeSpan.MaxValue;
        due = _recording is null && _schedule.Reports.Count > 0 && _nextReport < due ? _nextReport : due;
        return TimeSpan.FromMilliseconds(
            double.Clamp(double.Ceiling((due - Now).TotalMilliseconds), 1, options.MaxRetryDelay.TotalMilliseconds));
    }

    /// <returns>False if the group no longer accepts this dispatcher's commands.</returns>
    private bool Collect()
    {
        foreach (Call call in _calls.FindAll(static call => call.Outcome.IsCompleted))
        {
            _ = _calls.Remove(call);
            Complete(call);
        }

        foreach (string key in backlog.TakeChangedKeys())
        {
            _schedule.Refresh(key, Now);
        }

        if (_recording is not ({ } reports, { IsCompleted: true } isApplied))
        {
            return true;
        }

        if (!isApplied.GetAwaiter().GetResult())
        {
            return false;
        }

        _recording = null;
        foreach ((string key, DeliveryReport report) in reports.Where(static item => item.Report.Parking is not null))
        {
            events.Parked(log.Source.IdOf(report.Position), report.Parking!.Reason);
            _schedule.Release(key, Now);
        }

        return true;
    }

    private void Complete(Call call)
    {
        (DeliveryResult result, Task? abandoned) = call.Outcome.GetAwaiter().GetResult();
        if (result.RestoredTo is { } oldest)
        {
            _rewind ??= new(_epoch, result.SinkCount, oldest);
            return;
        }

        if (result.Status != DeliveryStatus.Applied)
        {
            if (call.Token.IsCancellationRequested)
            {
                return;
            }

            events.Failed(result.ShortReason, result.Error);
        }

        _schedule.Complete(call.Effects, result, abandoned, Now);
    }

    private void StartCalls(CancellationToken cancellationToken)
    {
        // A new leader or connection string pins a database again. A check reveals which pins are then redundant.
        int pins = backlog.Read(static (_, history) => history.Pins.Count);
        _checkedPins = int.Min(_checkedPins, pins);
        if (pins > _checkedPins && _calls.Count < sink.CallsMax && _calls.TrueForAll(static it => it.Effects.Count > 0))
        {
            _checkedPins = pins;
            Start([], cancellationToken);
        }

        while (_calls.Count < sink.CallsMax && _schedule.TakeBatch(Now) is { Count: > 0 } effects)
        {
            Start(effects, cancellationToken);
        }

        // An empty batch finds a restored database while there is nothing to deliver.
        if (_calls.Count == 0 && Now >= _nextProbe && backlog.SinkCount > 0)
        {
            Start([], cancellationToken);
        }
    }

    private void Start(List<StoredEffect> effects, CancellationToken cancellationToken)
    {
        _nextProbe = Now + options.MaxRetryDelay;
        _calls.Add(new(effects, WakeAfter(CallAsync(effects, cancellationToken)), cancellationToken));
    }

    private async Task<(DeliveryResult, Task?)> CallAsync(
        List<StoredEffect> effects, CancellationToken cancellationToken)
    {
        (CommitProof? proof, string? error) = (null, null);
        try
        {
            if (effects.Count > 0 && sink.UsesProofs)
            {
                var attest = new ControlCommand.Attest(_epoch, [.. effects.Select(static effect => effect.Hash)]);
                (proof, error) = await log.AttestAsync(attest, cancellationToken).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            error = "The dispatcher is stopping.";
        }

        if (error is not null)
        {
            return (new(DeliveryStatus.Unavailable, $"The group made no commit proof. {error}"), null);
        }

        return await _databases
            .DeliverAsync(effects, effect => Certify(effect, proof), batch => sink.CallAsync(batch, cancellationToken))
            .ConfigureAwait(false);
    }

    private CertifiedEffect Certify(StoredEffect effect, CommitProof? proof)
    {
        (EffectSource source, EffectPosition at) = (log.Source, effect.Position);
        var certificate = new EffectCertificate(
            source.Cluster, new(source.Group, 0, at.Term, at.Index), at.Ordinal, _epoch.Term, proof);
        return new(effect.Key, effect.Effect.Payload, certificate);
    }

    private void StartRecording(CancellationToken cancellationToken)
    {
        if (_recording is not null || _schedule.Reports.Count == 0 || (_calls.Count > 0 && Now < _nextReport))
        {
            return;
        }

        List<(string Key, DeliveryReport Report)> reports = [];
        while (reports.Count < ControlCommand.Report.ReportsMax && _schedule.Reports.TryDequeue(out var next))
        {
            reports.Add(next);
        }

        _nextReport = _schedule.Reports.Count > 0 ? Now : Now + ReportInterval;
        DeliveryReport[] batch = [.. reports.Select(static item => item.Report)];
        var command = new ControlCommand.Report(_epoch, options.RetainedEffects, options.RetainedBytes, batch)
        {
            Pins = _databases.ChoosePins(batch),
        };
        _recording = (reports, WakeAfter(CommitAsync(command, cancellationToken)));
    }

    /// <summary>Rewinds, or records what is left so that the next leader does not deliver it again.</summary>
    private async Task FinishAsync(CancellationToken cancellationToken)
    {
        while (Collect() && _rewind is null)
        {
            StartRecording(cancellationToken);
            if (_recording is not { } pending)
            {
                return;
            }

            _ = await pending.IsApplied.ConfigureAwait(false);
        }

        LostRange before = backlog.Read(static (_, history) => history.Lost);
        if (_rewind is not null && await CommitAsync(_rewind, cancellationToken).ConfigureAwait(false))
        {
            events.Restored();
            LostRange lost = backlog.Read(static (_, history) => history.Lost);
            if (lost != before)
            {
                events.Lost(lost.Describe(log.Source)!);
            }
        }
    }

    /// <summary>Proposes a command until it is decided. Every control command is idempotent.</summary>
    private async Task<bool> CommitAsync(ControlCommand command, CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                OutboxResult result = await log.ProposeAsync(command, cancellationToken).ConfigureAwait(false);
                if (result.Status == CommandStatus.Applied)
                {
                    return true;
                }

                events.Failed($"The group did not record a delivery. {result.Error}");
                if (result.Status == CommandStatus.Rejected)
                {
                    return false;
                }

                await Ambient.Delay(options.Backoff(1), cancellationToken).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    private sealed record Call(
        List<StoredEffect> Effects, Task<(DeliveryResult, Task?)> Outcome, CancellationToken Token);
}
