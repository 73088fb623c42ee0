using System;
using System.Buffers;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Typed.Rows;

/// <summary>Stores the rows that have a pending migration in this release's shape, a batch in each transaction. Until
/// then they keep what the migration removes.</summary>
/// <remarks>It belongs to one executor, which writes no other shape. So rows that it has passed stay current.</remarks>
internal sealed class MigrationSweep
{
    internal const int RowsMax = 512;

    private const int BytesMax = 256 * 1024;
    private const int ScannedRowsMax = 100_000;

    /// <summary>No earlier row has a pending migration, even if the last batch was rolled back.</summary>
    private (int Table, byte[] Key) _next = (0, []);

    /// <summary>The reply of a batch after which no such row is left.</summary>
    internal static ReadOnlySpan<byte> Finished => [(byte)CommandStatus.Applied, 1];

    private static ReadOnlySpan<byte> Unfinished => [(byte)CommandStatus.Applied, 0];

    /// <exception cref="System.IO.InvalidDataException">A migration has thrown.</exception>
    internal void Run(RowTransaction transaction, ArrayBufferWriter<byte> reply)
    {
        while (_next.Table < transaction.Schema.Tables.Count && IsCurrent(transaction))
        {
            _next = (_next.Table + 1, []);
        }

        reply.Write(_next.Table < transaction.Schema.Tables.Count ? Unfinished : Finished);
    }

    private static bool IsPending(RowPlace row, in TablePlace place)
    {
        _ = new ByteReader(row.Value).TryVarint(out ulong shape);
        return place.Conversions![shape] is { Migrates: true };
    }

    /// <returns>False if it has assigned rows of the next table, or has not reached its end.</returns>
    private bool IsCurrent(RowTransaction transaction)
    {
        RowTree tree = transaction.Schema.TreeOf(transaction.Rows, _next.Table, out TablePlace place);
        if (!Array.Exists(place.Conversions ?? [], static it => it is { Migrates: true }))
        {
            return true;
        }

        (int assigned, int bytes) = (0, 0);
        RowPlace row = tree.From(_next.Key);
        for (int left = ScannedRowsMax; row.Exists && left > 0 && assigned < RowsMax && bytes < BytesMax; left--)
        {
            if (IsPending(row, place))
            {
                _next.Key = assigned++ == 0 ? [.. row.Key] : _next.Key;
                bytes += row.Value.Length;
                transaction.Schema.Tables[_next.Table].Assign(transaction, row.Key);
            }

            row = tree.Next(row);
        }

        if (assigned > 0)
        {
            return false;
        }

        _next.Key = row.Exists ? [.. row.Key] : [];
        return !row.Exists;
    }
}
