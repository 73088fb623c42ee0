using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Generated;

/// <summary>Finds the alarms that are due in one version, for unit tests. It reads every row that has an alarm.
/// </summary>
internal static class DueAlarms
{
    /// <returns>The calls that are due, earliest first, and the first due time after <paramref name="now"/>.</returns>
    /// <exception cref="Exception">Whatever the due time of a class's own alarm throws.</exception>
    internal static (List<AlarmCall> Calls, DateTimeOffset? Next) In(
        ReplicatedModel model, RowMachine machine, RowVersion rows, DateTimeOffset now)
    {
        List<AlarmCall> all = [.. model.RowAlarms.SelectMany(it => OfRows(it, rows))];
        foreach (Alarm alarm in model.Alarms)
        {
            if (machine.Query(rows, static (object instance, Alarm it) => it.Due(instance), alarm) is { } due)
            {
                all.Add(new(alarm.Name, null, due, alarm.Bind, alarm.ProposeAsync));
            }
        }

        return (
            [.. all.Where(it => it.Due <= now).OrderBy(static it => it.Due)],
            all.Min(it => it.Due > now ? it.Due : default(DateTimeOffset?)));
    }

    private static IEnumerable<AlarmCall> OfRows(RowAlarm alarm, RowVersion rows)
    {
        RowTree tree = alarm.Table.Schema.TreeOf(rows, alarm.Table.Ordinal, out TablePlace place);
        for (RowPlace row = tree.From([]); row.Exists; row = tree.Next(row))
        {
            if (alarm.DueOf(row.Value, place) is { } due)
            {
                byte[] key = row.Key.ToArray();
                yield return new(
                    alarm.Name, alarm.Describe(key), new(due, TimeSpan.Zero), () => alarm.Bind(key),
                    (group, token) => alarm.ProposeAsync(group, key, token));
            }
        }
    }
}
