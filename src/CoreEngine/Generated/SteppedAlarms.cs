using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Generated;

/// <summary>A test's clock that runs the alarms itself, in place of an <see cref="AlarmClock"/>.</summary>
internal interface IAlarmStepper
{
    void Add(SteppedAlarms group);
}

/// <summary>Runs a group's alarms one at a time, when a test says so. Times are UTC ticks. One caller at a time.
/// </summary>
internal sealed class SteppedAlarms(Group group, ReplicatedModel model, RowMachine machine)
{
    /// <summary>A class's alarm may take its work in batches, but a test must not hang on one that never ends.
    /// </summary>
    private const int RepeatsMax = 10_000;
    private const string StaysDue = "Its method must move the due time on, or clear it.";

    /// <summary>By row alarm: the rows that were seen last, and their due times.</summary>
    private readonly Dictionary<RowAlarm, (RowTree Rows, DueIndex Due)> _tables = [];

    /// <summary>The alarms and rows that are passed over until <see cref="ForgetFailures"/>.</summary>
    private readonly HashSet<(string Alarm, string Key)> _failed = [];
    private readonly Dictionary<string, (long Due, int Runs)> _repeats = [];
    private (long Due, Alarm? OfClass, RowAlarm? OfRow)? _first;

    /// <summary>Returns when the next alarm is due, in the whole milliseconds of a command's time.</summary>
    internal async Task<long?> FindFirstAsync(List<string> failures, CancellationToken token)
    {
        if (group.Stopped.IsCompleted && group.Fault is null)
        {
            return null;
        }

        (RowVersion rows, _first) = (await CaptureAsync(token).ConfigureAwait(false), null);
        foreach (Alarm alarm in model.Alarms)
        {
            if (DueOf(alarm, rows, failures) is { } due && !(_first?.Due <= due))
            {
                _first = (due, alarm, null);
            }
        }

        foreach (RowAlarm alarm in model.RowAlarms)
        {
            if (Follow(alarm, rows).First is { } due && !(_first?.Due <= due))
            {
                _first = (due, null, alarm);
            }
        }

        const long Millisecond = TimeSpan.TicksPerMillisecond;
        return (_first?.Due + Millisecond - 1) / Millisecond * Millisecond;
    }

    /// <summary>Runs what <see cref="FindFirstAsync"/> has found.</summary>
    internal Task RunFirstAsync(List<string> failures) => _first!.Value is (long due, { } alarm, _)
        ? RunAsync(alarm, due, failures)
        : RunAsync(_first.Value.OfRow!, failures);

    internal void ForgetFailures()
    {
        if (_failed.Count > 0)
        {
            _tables.Clear();
        }

        _failed.Clear();
        _repeats.Clear();
    }

    private async Task RunAsync(Alarm alarm, long due, List<string> failures)
    {
        (long former, int runs) = _repeats.GetValueOrDefault(alarm.Name);
        _repeats[alarm.Name] = due > former ? (due, 1) : (former, runs + 1);
        string? cause = _repeats[alarm.Name].Runs > RepeatsMax
            ? StaysDue
            : CauseOf(await alarm.ProposeAsync(group, CancellationToken.None).ConfigureAwait(false));
        if (cause is not null)
        {
            Fail(alarm, cause, failures);
        }
    }

    private async Task RunAsync(RowAlarm alarm, List<string> failures)
    {
        (byte[] key, long due) = _tables[alarm].Due.Take();
        string? cause = CauseOf(await alarm.ProposeAsync(group, key, CancellationToken.None).ConfigureAwait(false));
        RowVersion rows = await CaptureAsync(CancellationToken.None).ConfigureAwait(false);
        RowPlace row = machine.Schema.TreeOf(rows, alarm.Table.Ordinal, out TablePlace place).Find(key);
        if (row.Exists && alarm.DueOf(row.Value, place) <= due)
        {
            _ = _failed.Add((alarm.Name, Convert.ToHexString(key)));
            failures.Add($"'{alarm.Name}' for the row '{alarm.Describe(key)}': {cause ?? StaysDue}");
        }
    }

    private static string? CauseOf(CommandResult<ValueTuple> result) =>
        result.Status == CommandStatus.Applied || result.Error is Alarm.NotDue ? null
        : result.Error ?? $"{result.Status}";

    private void Fail(Alarm alarm, string cause, List<string> failures)
    {
        _ = _failed.Add((alarm.Name, ""));
        failures.Add($"'{alarm.Name}': {cause}");
    }

    private async Task<RowVersion> CaptureAsync(CancellationToken token) =>
        (await RowQueries.CaptureAsync(group, machine, Read.Linearizable, token).ConfigureAwait(false)).Value!;

    private long? DueOf(Alarm alarm, RowVersion rows, List<string> failures)
    {
        try
        {
            return _failed.Contains((alarm.Name, ""))
                ? null
                : machine.Query(rows, static (object instance, Alarm it) => it.Due(instance), alarm)?.UtcTicks;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The application's property. The test gets it with the other failures.
            Fail(alarm, $"Reading its due time throws: {error.Message}", failures);
            return null;
        }
    }

    private DueIndex Follow(RowAlarm alarm, RowVersion version)
    {
        (RowTree seen, DueIndex index) = _tables.TryGetValue(alarm, out var known) ? known : (new(), new());
        RowTree rows = machine.Schema.TreeOf(version, alarm.Table.Ordinal, out TablePlace place);
        for (var diff = new RowDiff(seen, rows); diff.MoveNext();)
        {
            bool waits = diff.Latter.Exists && !_failed.Contains((alarm.Name, Convert.ToHexString(diff.Key)));
            index.Set(diff.Key, waits ? alarm.DueOf(diff.Latter.Value, place) : null);
        }

        _tables[alarm] = (rows, index);
        return index;
    }
}
