using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Apply;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Generated;

// The declarations of alarms: those of the class, and those of a table's rows.
public sealed partial class ReplicatedModel
{
    internal List<Alarm> Alarms { get; } = [];

    internal List<RowAlarm> RowAlarms { get; } = [];

    /// <summary>Ends an alarm's command that is not due, so that no feed shows it as a run.</summary>
    /// <remarks>A command that 0.6.0 may also apply must have the same outcome there, so it only does nothing.
    /// </remarks>
    public static void RejectAlarm(object machine)
    {
        if (RowTransaction.Current is not null || machine is ITypedMachine { Rules.Secret: not null })
        {
            throw new CommandRejectedException(Alarm.NotDue);
        }
    }

    /// <summary>Declares a command that is proposed when a time has passed.</summary>
    public void AddAlarm<TArguments>(ReplicatedMethod<TArguments, ValueTuple> method, Func<DateTimeOffset?> due)
        where TArguments : struct => AddClassAlarm(method, _ => due());

    /// <summary>The same for a class whose queries run on copies of the instance.</summary>
    public void AddClassAlarm<TArguments>(
        ReplicatedMethod<TArguments, ValueTuple> method, Func<object, DateTimeOffset?> due)
        where TArguments : struct
    {
        method.IsClassAlarm = true;
        _commands.Add(method);
        Alarms.Add(new(
            method.Name, due, () => method.Bind(default),
            (group, token) => ProposeAsync(group, method, default, default, token)));
        Schema?.AlarmExecuted ??= (name, hasChanged, rows) => Alarms.Find(it => it.Name == name)?.Progress?.Executed(
            hasChanged, rows.Trees.Sum(static it => (long)it.Count));
    }

    /// <summary>Declares a command that is proposed for each row whose time has passed. It follows its table.</summary>
    public void AddRowAlarm<TArguments, TKey, TRow>(
        ReplicatedMethod<TArguments, ValueTuple> method,
        Table<TKey, TRow> table,
        Func<TKey, TArguments> arguments,
        Func<TRow, DateTimeOffset?> due)
        where TArguments : struct
        where TKey : notnull
    {
        _commands.Add(method);
        RowAlarms.Add(new RowAlarm<TArguments, TKey, TRow>(this, method, table.Codec, arguments, due));
    }
}
