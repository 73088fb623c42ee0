using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Generated;

/// <summary>An alarm that each row of a table has. Keys and rows are as they are stored. Thread-safe.</summary>
internal abstract class RowAlarm(string name, TableCodec table)
{
    internal string Name => name;

    internal TableCodec Table => table;

    /// <returns>UTC ticks, or null if the row has no due time.</returns>
    internal abstract long? DueOf(ReadOnlySpan<byte> row, in TablePlace place);

    internal abstract string Describe(ReadOnlySpan<byte> key);

    internal abstract ValueTask<CommandResult<ValueTuple>> ProposeAsync(
        Group group, ReadOnlySpan<byte> key, CancellationToken token);
}

internal sealed class RowAlarm<TArguments, TKey, TRow>(
    ReplicatedModel model,
    ReplicatedMethod<TArguments, ValueTuple> method,
    TableCodec<TKey, TRow> table,
    Func<TKey, TArguments> arguments,
    Func<TRow, DateTimeOffset?> due) : RowAlarm(method.Name, table)
    where TArguments : struct
{
    private TableCodec<TKey, TRow> Codec => (TableCodec<TKey, TRow>)Table;

    internal override long? DueOf(ReadOnlySpan<byte> row, in TablePlace place)
    {
        try
        {
            return due(Codec.ReadRow(row, place, out _))?.UtcTicks;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The application's property. The command reads it too, so it fails with this cause like any other row.
            return 0;
        }
    }

    internal override string Describe(ReadOnlySpan<byte> key) => $"{Codec.ReadKey(key, out _)}";

    internal override ValueTask<CommandResult<ValueTuple>> ProposeAsync(
        Group group, ReadOnlySpan<byte> key, CancellationToken token) =>
        model.ProposeAsync(group, method, arguments(Codec.ReadKey(key, out _)), default, token);
}
