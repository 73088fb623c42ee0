using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Loop;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Generated;

/// <param name="Due">Reads the given instance, so it runs as a query.</param>
/// <param name="ProposeAsync">The command is rejected unless it is due by its own timestamp. So neither a repeat nor
/// a deposed leader can run an alarm early.</param>
internal sealed record Alarm(
    string Name,
    Func<object, DateTimeOffset?> Due,
    Func<Invocation> Bind,
    Func<Group, CancellationToken, ValueTask<CommandResult<ValueTuple>>> ProposeAsync)
{
    /// <summary>The rejection of a run that another command has made needless. That is no failure.</summary>
    internal const string NotDue = "The alarm was not due, so it did not run.";

    private volatile AlarmProgress? _progress;

    /// <summary>Set while this replica repeats the alarm for one due time. Its runs are then measured.</summary>
    internal AlarmProgress? Progress
    {
        get => _progress;
        set => _progress = value;
    }
}

/// <summary>Proposes a group's alarms when they are due. It stores nothing, so any leader can continue.</summary>
internal sealed class AlarmClock(GroupRuntime runtime, ReplicatedModel model)
{
    /// <summary>Of timers, and of a command's timestamp.</summary>
    internal static readonly TimeSpan Resolution = TimeSpan.FromMilliseconds(1);

    /// <summary>Timers do not follow a wall clock that is set forward.</summary>
    private static readonly TimeSpan SleepMax = TimeSpan.FromHours(1);

    /// <summary>A HotStuff leader may be idle or lying, so each member steps in this long after the one before it.
    /// </summary>
    internal static readonly TimeSpan Stagger = TimeSpan.FromSeconds(1);

    private readonly Group _group = new(runtime);

    /// <summary>By alarm. Shard's thread only.</summary>
    private readonly SortedDictionary<string, string> _problems = new(StringComparer.Ordinal);

    /// <summary>The only place where alarms read the time of day.</summary>
    /// <remarks>A test's time may stand still, so what is due at its present millisecond must run.</remarks>
    internal DateTimeOffset Now => TestTime is { } time
        ? DateTimeOffset.FromUnixTimeMilliseconds(time.GetUtcNow().ToUnixTimeMilliseconds()) + Resolution
        : Ambient.UtcNow;

    /// <summary>Null for the real time. Only a transaction can take its time from elsewhere than the log.</summary>
    private TimeProvider? TestTime =>
        Rows is not null && runtime.Context.EngineOptions.TestTime is { } time && time != Ambient.Time ? time : null;

    private RowMachine? Rows => runtime.Sessions.Rows as RowMachine;

    private bool HasLeader => runtime.Options.Protocol.TrustsPeers;

    private TimeSpan Lateness =>
        HasLeader ? TimeSpan.Zero : Stagger * _group.Members.Members.Count(it => it.Replica < _group.Replica);

    /// <summary>Runs a group's alarms, if it has any, from when it opens until it stops.</summary>
    internal static ValueTask<Group> StartWhenOpen(ValueTask<Group> opening, IStateMachine machine) =>
        ReplicatedModel.Of(machine) is { } model && model.Alarms.Count + model.RowAlarms.Count > 0
            ? StartAsync(opening, model)
            : opening;

    private static async ValueTask<Group> StartAsync(ValueTask<Group> opening, ReplicatedModel model)
    {
        Group group = await opening.ConfigureAwait(false);
        var clock = new AlarmClock(group.Runtime, model);
        if (clock.TestTime is IAlarmStepper stepper)
        {
            stepper.Add(new(group, model, clock.Rows!));
        }
        else
        {
            _ = clock.RunAsync();
        }

        return group;
    }

    private async Task RunAsync()
    {
        using var stop = new CancellationTokenSource();
        Task all = Task.WhenAll(
        [
            .. model.Alarms.Select(it => KeepAsync(it.Name, lost => WatchAsync(it, lost), stop.Token)),
            .. model.RowAlarms.Select(
                it => KeepAsync(it.Name, lost => new RowAlarmLoop(this, _group, Rows!, it).RunAsync(lost), stop.Token)),
        ]);
        _ = await _group.Stopped.ConfigureAwait(false);
        await stop.CancelAsync().ConfigureAwait(false);
        await all.ConfigureAwait(false);
    }

    private async Task KeepAsync(string name, Func<CancellationToken, Task> watch, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            try
            {
                await watch(HasLeader ? (await _group.WaitForLeadershipAsync(stop).ConfigureAwait(false)).Lost : stop)
                    .ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                Report(name, null);
            }
            catch (Exception error)
            {
                // The group has stopped, this replica was removed and may be added again, or its state is unreadable.
                Report(name, error is InvalidOperationException ? null : $"cannot run: {error.Message}");
                await Ambient.Delay(AlarmAttempts.BackoffMax, stop)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                Report(name, null);
            }

            model.Alarms.Find(it => it.Name == name)?.Progress = null;
        }
    }

    /// <summary>Ends only when it is cancelled.</summary>
    private async Task WatchAsync(Alarm alarm, CancellationToken lost)
    {
        var attempts = new AlarmAttempts(alarm, isAtomic: Rows is not null);
        DateTimeOffset proposed = default;
        for (string? reported = null; ;)
        {
            (ulong applied, long start) = (_group.Frontiers.Applied, MonotonicClock.Now());
            var read = await _group.QueryAsync<IStateMachine, Alarm, (DateTimeOffset?, string?)>(
                static (machine, it) => ReadDue(it, machine), alarm, Read.Local, lost).ConfigureAwait(false);
            (DateTimeOffset? due, string? problem) = read.IsGranted ? read.Value : default;
            if (read.IsGranted)
            {
                attempts.Observe(due, Now);
            }

            problem ??= attempts.Problem;
            if (problem != reported)
            {
                Report(alarm.Name, reported = problem);
            }

            TimeSpan? left = read.IsGranted ? TimeLeft(attempts, due, proposed) : Stagger;
            if (left <= TimeSpan.Zero)
            {
                proposed = Now - Resolution;
                attempts.Record(await alarm.ProposeAsync(_group, lost).ConfigureAwait(false));
                continue;
            }

            left = left is null || attempts.ForgetsIn < left ? attempts.ForgetsIn : left;
            await SleepAsync(applied, AppliedSignal.PauseAfter(start), left, lost).ConfigureAwait(false);
        }
    }

    /// <returns>The time until the next proposal, or null if nothing is due.</returns>
    private TimeSpan? TimeLeft(AlarmAttempts attempts, DateTimeOffset? due, DateTimeOffset proposed)
    {
        TimeSpan? left = attempts.IsRepeat ? TimeSpan.Zero
            : (TestTime is null ? Paced(due, proposed) : due) - Now + Lateness + Resolution;
        return attempts.Backoff is { } backoff && backoff > left ? backoff : left;
    }

    /// <summary>A backlog is worked off at once. An alarm that keeps becoming due must not flood the log.</summary>
    private static DateTimeOffset? Paced(DateTimeOffset? due, DateTimeOffset proposed) =>
        due >= proposed && due < proposed + AlarmAttempts.BackoffMin ? proposed + AlarmAttempts.BackoffMin : due;

    private static (DateTimeOffset? Due, string? Problem) ReadDue(Alarm alarm, object machine)
    {
        try
        {
            return (alarm.Due(machine), null);
        }
        catch (Exception error)
        {
            // The application's property. Health reports it, and it is read again after the next command.
            return (null, $"cannot run, because reading its due time throws: {error.Message}");
        }
    }

    /// <summary>Waits for a change of the state, or until the time is up. Without one, no timer runs.</summary>
    internal async Task SleepAsync(ulong applied, TimeSpan pause, TimeSpan? left, CancellationToken lost)
    {
        using var wake = CancellationTokenSource.CreateLinkedTokenSource(lost);
        if (left is { } time)
        {
            // A test's time jumps without notice.
            TimeSpan most = TestTime is null ? SleepMax : AlarmAttempts.BackoffMin;
            Ambient.CancelAfter(wake, new TimeSpan(long.Clamp(time.Ticks, 0, most.Ticks)) + Resolution);
        }

        await Ambient.Delay(pause, wake.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await model.Applied.WhenPast(_group, applied).WaitAsync(wake.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <remarks>A group that has stopped reports nothing but its fault.</remarks>
    internal void Report(string name, string? problem) => runtime.Inbox.Post(
        () =>
        {
            _ = _problems.Remove(name);
            if (problem is not null)
            {
                _problems[name] = $"the alarm '{name}' {problem}";
            }

            runtime.Context.ClearProblem(LogEvent.AlarmFailing);
            if (_problems.Count > 0)
            {
                runtime.Context.SetProblem(LogEvent.AlarmFailing, string.Join("; ", _problems.Values));
            }
        },
        static _ => { });
}
