using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Loop;

namespace CoreEngine.Generated;

/// <param name="Due">Reads the state, so it runs as a query.</param>
/// <param name="ProposeAsync">The command does nothing unless it is due by its own timestamp. So neither a repeat nor
/// a deposed leader can run an alarm early.</param>
internal sealed record Alarm(
    string Name,
    Func<DateTimeOffset?> Due,
    Func<Group, CancellationToken, ValueTask<CommandResult<ValueTuple>>> ProposeAsync);

/// <summary>Proposes a group's alarms when they are due. It stores nothing, so any leader can continue.</summary>
internal sealed class AlarmClock(GroupRuntime runtime, ReplicatedModel model)
{
    /// <summary>After this many attempts for one due time, health names the alarm.</summary>
    private const int QuietAttempts = 8;

    private static readonly TimeSpan BackoffMin = TimeSpan.FromMilliseconds(25);
    private static readonly TimeSpan BackoffMax = TimeSpan.FromSeconds(10);

    /// <summary>Of timers, and of a command's timestamp.</summary>
    private static readonly TimeSpan Resolution = TimeSpan.FromMilliseconds(1);

    /// <summary>Timers do not follow a wall clock that is set forward.</summary>
    private static readonly TimeSpan SleepMax = TimeSpan.FromHours(1);

    /// <summary>A HotStuff leader may be idle or lying, so each member steps in this long after the one before it.
    /// </summary>
    private static readonly TimeSpan Stagger = TimeSpan.FromSeconds(1);

    private readonly Group _group = new(runtime);

    /// <summary>By alarm. Shard's thread only.</summary>
    private readonly SortedDictionary<string, string> _problems = new(StringComparer.Ordinal);

    private bool HasLeader => runtime.Options.Protocol.TrustsPeers;

    private TimeSpan Lateness =>
        HasLeader ? TimeSpan.Zero : Stagger * _group.Members.Members.Count(it => it.Replica < _group.Replica);

    /// <summary>Runs a group's alarms, if it has any, from when it opens until it stops.</summary>
    internal static ValueTask<Group> StartWhenOpen(ValueTask<Group> opening, IStateMachine machine) =>
        ReplicatedModel.Of(machine) is { Alarms.Count: > 0 } model ? StartAsync(opening, model) : opening;

    private static async ValueTask<Group> StartAsync(ValueTask<Group> opening, ReplicatedModel model)
    {
        Group group = await opening.ConfigureAwait(false);
        _ = new AlarmClock(group.Runtime, model).RunAsync();
        return group;
    }

    private static TimeSpan BackoffAfter(int attempts) =>
        new(long.Min(BackoffMin.Ticks << int.Min(attempts, 16), BackoffMax.Ticks));

    private async Task RunAsync()
    {
        using var stop = new CancellationTokenSource();
        Task all = Task.WhenAll(model.Alarms.Select(alarm => KeepAsync(alarm, stop.Token)));
        _ = await _group.Stopped.ConfigureAwait(false);
        await stop.CancelAsync().ConfigureAwait(false);
        await all.ConfigureAwait(false);
    }

    private async Task KeepAsync(Alarm alarm, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            try
            {
                await WatchAsync(
                    alarm,
                    HasLeader ? (await _group.WaitForLeadershipAsync(stop).ConfigureAwait(false)).Lost : stop)
                    .ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                Report(alarm, null);
            }
            catch (InvalidOperationException)
            {
                // The group has stopped, or this replica was removed and may be added again.
                await Ambient.Delay(BackoffMax, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    /// <summary>Ends only when it is cancelled.</summary>
    private async Task WatchAsync(Alarm alarm, CancellationToken lost)
    {
        (DateTimeOffset? Due, int Attempts, long AtNs, string? Error) last = default;
        DateTimeOffset proposed = default;
        for (string? reported = null; ;)
        {
            (ulong applied, long start) = (_group.Frontiers.Applied, MonotonicClock.Now());
            var read = await _group.QueryAsync<IStateMachine, Alarm, (DateTimeOffset?, string?)>(
                static (_, it) => ReadDue(it), alarm, Read.Local, lost).ConfigureAwait(false);
            (DateTimeOffset? due, string? problem) = read.IsGranted ? read.Value : default;
            last = due == last.Due ? last : (due, 0, default, null);
            problem ??= last.Attempts < QuietAttempts ? null
                : $"is still due at {due:O} ({last.Error ?? "its method must move that time on"})";
            if (problem != reported)
            {
                Report(alarm, reported = problem);
            }

            TimeSpan? left = !read.IsGranted ? Stagger
                : last.Attempts > 0 ? BackoffAfter(last.Attempts - 1) - AppliedSignal.Since(last.AtNs)
                : Paced(due, proposed) - Ambient.UtcNow + Lateness + Resolution;
            if (left <= TimeSpan.Zero)
            {
                proposed = Ambient.UtcNow - Resolution;
                CommandResult<ValueTuple> result = await alarm.ProposeAsync(_group, lost).ConfigureAwait(false);
                last = (due, last.Attempts + 1, MonotonicClock.Now(), result.Error);
                continue;
            }

            await SleepAsync(applied, AppliedSignal.PauseAfter(start), left, lost).ConfigureAwait(false);
        }
    }

    /// <summary>A backlog is worked off at once. An alarm that keeps becoming due must not flood the log.</summary>
    private static DateTimeOffset? Paced(DateTimeOffset? due, DateTimeOffset proposed) =>
        due >= proposed && due < proposed + BackoffMin ? proposed + BackoffMin : due;

    private static (DateTimeOffset? Due, string? Problem) ReadDue(Alarm alarm)
    {
        try
        {
            return (alarm.Due(), null);
        }
        catch (Exception error)
        {
            // The application's property. Health reports it, and it is read again after the next command.
            return (null, $"cannot run, because reading its due time throws: {error.Message}");
        }
    }

    /// <summary>Waits for a change of the state, or until the time is up. Without one, no timer runs.</summary>
    private async Task SleepAsync(ulong applied, TimeSpan pause, TimeSpan? left, CancellationToken lost)
    {
        using var wake = CancellationTokenSource.CreateLinkedTokenSource(lost);
        if (left is { } time)
        {
            Ambient.CancelAfter(wake, time < SleepMax ? time + Resolution : SleepMax);
        }

        await Ambient.Delay(pause, wake.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await model.Applied.WhenPast(_group, applied).WaitAsync(wake.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <remarks>A group that has stopped reports nothing but its fault.</remarks>
    private void Report(Alarm alarm, string? problem) => runtime.Inbox.Post(
        () =>
        {
            _ = _problems.Remove(alarm.Name);
            if (problem is not null)
            {
                _problems[alarm.Name] = $"the alarm '{alarm.Name}' {problem}";
            }

            runtime.Context.ClearProblem(LogEvent.AlarmFailing);
            if (_problems.Count > 0)
            {
                runtime.Context.SetProblem(LogEvent.AlarmFailing, string.Join("; ", _problems.Values));
            }
        },
        static _ => { });
}
