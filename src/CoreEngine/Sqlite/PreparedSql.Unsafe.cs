using System;
using System.Buffers;
using System.Data.Common;
using System.Runtime.InteropServices;
using System.Text;
using static CoreEngine.Sqlite.Sqlite3;

namespace CoreEngine.Sqlite;

/// <summary>SQL that is compiled once and run many times.</summary>
/// <remarks>The driver allocates for each run. So once it has compiled and run a single statement without a result,
/// later runs call SQLite directly, unless a value needs the driver's conversions.</remarks>
internal sealed unsafe class PreparedSql : IDisposable
{
    private const int Busy = 5, Locked = 6, Done = 101, Transient = -1, TextLengthMax = 1 << 20;

    private readonly DbCommand _command;
    private readonly SafeHandle? _handle;
    private bool _hasRun;
    private nint _statement;

    /// <summary>SQLite's index for each of $1, $2 and so on, or 0 if it is unused. Null before the second run.
    /// </summary>
    private int[]? _indexes;

    /// <param name="handle">Null if SQLite cannot be called directly.</param>
    internal PreparedSql(DbConnection connection, SafeHandle? handle, string sql, int valueCount)
    {
        (_command, _handle) = (connection.Command(sql, new object?[valueCount]), handle);

        // The driver then reports a transaction that the application has left open.
        _command.Transaction = null;
    }

    /// <summary>A row's callback or a SQL function may run the same SQL again, which needs another statement.</summary>
    internal bool IsRunning { get; private set; }

    /// <summary>Passes on each row of the first result, and returns the number of changed rows.</summary>
    internal int Run(ReadOnlySpan<object?> values, Action<DbDataReader>? row)
    {
        IsRunning = true;
        try
        {
            return row is null && _hasRun && _handle is not null && TryRunDirectly(_handle, values, out int changes)
                ? changes
                : RunWithDriver(values, row);
        }
        finally
        {
            IsRunning = false;
        }
    }

    public void Dispose()
    {
        _command.Dispose();
        _ = _statement == 0 ? 0 : Api.FinalizeStatement(_statement);
        _statement = 0;
    }

    private int RunWithDriver(ReadOnlySpan<object?> values, Action<DbDataReader>? row)
    {
        for (int i = 0; i < values.Length; i++)
        {
            _command.Parameters[i].Value = values[i] ?? DBNull.Value;
        }

        int changes = _command.Run(row, isStrict: true);
        _hasRun = true;
        return changes;
    }

    /// <returns>False if nothing was done. The driver then converts the values, or waits for the lock.</returns>
    private bool TryRunDirectly(SafeHandle handle, ReadOnlySpan<object?> values, out int changes)
    {
        nint db = handle.DangerousGetHandle();
        _indexes ??= Compile(db, values.Length);
        changes = 0;
        for (int i = 0; i < _indexes.Length; i++)
        {
            if (_indexes[i] != 0 && !TryBind(_indexes[i], values[i]))
            {
                return false;
            }
        }

        try
        {
            int code = _statement == 0 ? Busy : Api.Step(_statement);
            if (code is not (Done or Busy or Locked))
            {
                ThrowAsDriver(code, handle);
            }

            changes = Api.Changes(db);
            return code == Done;
        }
        finally
        {
            _ = Api.Reset(_statement);
        }
    }

    private int[] Compile(nint db, int valueCount)
    {
        nint statement, tail;
        fixed (byte* sql = Encoding.UTF8.GetBytes($"{_command.CommandText}\0"))
        {
            if (Api.PrepareV2(db, sql, -1, &statement, &tail) != 0 || statement == 0
                || Api.ColumnCount(statement) != 0 || !Bytes(tail).Trim(" \t\r\n"u8).IsEmpty)
            {
                _ = Api.FinalizeStatement(statement);
                return [];
            }
        }

        _statement = statement;
        int[] indexes = new int[valueCount];
        for (int i = 0; i < valueCount; i++)
        {
            fixed (byte* name = Encoding.UTF8.GetBytes($"{_command.Parameters[i].ParameterName}\0"))
            {
                indexes[i] = Api.BindParameterIndex(statement, name);
            }
        }

        return indexes;
    }

    private bool TryBind(int index, object? value) => value switch
    {
        null or DBNull => Api.BindNull(_statement, index) == 0,
        string { Length: <= TextLengthMax } text => TryBindText(index, text),
        int number => Api.BindInt64(_statement, index, number) == 0,
        long number => Api.BindInt64(_statement, index, number) == 0,
        bool flag => Api.BindInt64(_statement, index, flag ? 1 : 0) == 0,
        double number and not double.NaN => Api.BindDouble(_statement, index, number) == 0,
        byte[] { Length: > 0 } blob when value.GetType() == typeof(byte[]) => TryBindBlob(index, blob),
        _ => false,
    };

    private bool TryBindText(int index, string text)
    {
        // The buffer is never empty. A null pointer would bind NULL.
        byte[] buffer = ArrayPool<byte>.Shared.Rent(Encoding.UTF8.GetMaxByteCount(text.Length));
        fixed (byte* bytes = buffer)
        {
            int code = Api.BindText(_statement, index, bytes, Encoding.UTF8.GetBytes(text, buffer), Transient);
            ArrayPool<byte>.Shared.Return(buffer);
            return code == 0;
        }
    }

    private bool TryBindBlob(int index, byte[] blob)
    {
        fixed (byte* bytes = blob)
        {
            return Api.BindBlob(_statement, index, bytes, blob.Length, Transient) == 0;
        }
    }
}
