using System;
using System.Data.Common;
using System.Reflection;
using System.Runtime.InteropServices;
using System.Threading;

namespace CoreEngine.Sqlite;

/// <summary>The C functions of the SQLite library that Microsoft.Data.Sqlite has loaded.</summary>
/// <remarks>The package references no driver, so it finds the driver by name. Trimming and NativeAOT keep members
/// that are named by constants. A process has one such library.</remarks>
internal static unsafe class Sqlite3
{
    private const string Driver = "Microsoft.Data.Sqlite.SqliteConnection, Microsoft.Data.Sqlite";

    private static readonly Lock Adopting = new();
    private static nint _library;

    internal static bool IsMicrosoftDriver(DbConnection connection) =>
        Type.GetType(Driver)?.IsInstanceOfType(connection) == true;

    /// <summary>Keeps an open connection of Microsoft's driver from returning to its pool.</summary>
    internal static void ClearPool(DbConnection connection) =>
        Type.GetType(Driver)!.GetMethod("ClearPool")!.Invoke(null, [connection]);

    /// <summary>Throws what the driver would throw for the connection's last error.</summary>
    internal static void ThrowAsDriver(int code, SafeHandle handle) =>
        Type.GetType("Microsoft.Data.Sqlite.SqliteException, Microsoft.Data.Sqlite")!.GetMethod("ThrowExceptionForRC")!
            .Invoke(null, BindingFlags.DoNotWrapExceptions, null, [code, handle], null);

    /// <summary>An open connection's sqlite3 pointer, or null if <see cref="Api"/> cannot be used with it.</summary>
    internal static SafeHandle? HandleOf(DbConnection connection)
    {
        bool isLoaded = IsMicrosoftDriver(connection)
            && Type.GetType("SQLitePCL.raw, SQLitePCLRaw.core")?.GetMethod("GetNativeLibraryName")?.Invoke(null, null)
                is string name
            && NativeLibrary.TryLoad(name, Type.GetType(Driver)!.Assembly, null, out nint library)
            && TryAdopt(library, connection);
        return isLoaded ? Type.GetType(Driver)!.GetProperty("Handle")!.GetValue(connection) as SafeHandle : null;
    }

    /// <summary>SQLite's strings end with a zero byte, and are valid during the callback that receives them.</summary>
    internal static ReadOnlySpan<byte> Bytes(nint text) =>
        MemoryMarshal.CreateReadOnlySpanFromNullTerminated((byte*)text);

    internal static string Text(nint text) => Marshal.PtrToStringUTF8(text) ?? "";

    internal static bool Has(string name) => NativeLibrary.TryGetExport(_library, $"sqlite3_{name}", out _);

    internal static nint Find(string name) => NativeLibrary.GetExport(_library, $"sqlite3_{name}");

    /// <summary>The driver may use another copy of the library. It uses this one if it sees a global setting change.
    /// </summary>
    /// <remarks>The soft heap limit is only advice, and is put back at once.</remarks>
    private static bool TryAdopt(nint library, DbConnection connection)
    {
        lock (Adopting)
        {
            if (_library == 0)
            {
                var limit = (delegate* unmanaged<long, long>)NativeLibrary.GetExport(
                    library, "sqlite3_soft_heap_limit64");
                long before = limit(-1);
                long probe = before > 1 ? before - 1 : long.MaxValue - 1;
                try
                {
                    _ = limit(probe);
                    _library = connection.Column<long>("PRAGMA soft_heap_limit").Contains(probe) ? library : 0;
                }
                finally
                {
                    _ = limit(before);
                }
            }

            return _library == library;
        }
    }

    /// <summary>Each member calls the function of the same name: https://sqlite.org/c3ref/funclist.html.</summary>
    internal static class Api
    {
        internal static readonly delegate* unmanaged<nint, int> GetAutocommit = Unary("get_autocommit");
        internal static readonly delegate* unmanaged<nint, int> Changes = Unary("changes");
        internal static readonly delegate* unmanaged<nint, int> TotalChanges = Unary("total_changes");
        internal static readonly delegate* unmanaged<nint, int> StmtReadonly = Unary("stmt_readonly");
        internal static readonly delegate* unmanaged<nint, int> ColumnCount = Unary("column_count");
        internal static readonly delegate* unmanaged<nint, int> Step = Unary("step");
        internal static readonly delegate* unmanaged<nint, int> Reset = Unary("reset");
        internal static readonly delegate* unmanaged<nint, int> FinalizeStatement = Unary("finalize");
        internal static readonly delegate* unmanaged<nint, int> Close = Unary("close");
        internal static readonly delegate* unmanaged<nint, int> ValueType = Unary("value_type");
        internal static readonly delegate* unmanaged<nint, int> ValueFrombind = Unary("value_frombind");

        internal static readonly delegate* unmanaged<nint, nint> UserData =
            (delegate* unmanaged<nint, nint>)Find("user_data");

        internal static readonly delegate* unmanaged<nint, nint> ValueText =
            (delegate* unmanaged<nint, nint>)Find("value_text");

        internal static readonly delegate* unmanaged<nint, long> ValueInt64 =
            (delegate* unmanaged<nint, long>)Find("value_int64");

        internal static readonly delegate* unmanaged<nint, nint> Sql = (delegate* unmanaged<nint, nint>)Find("sql");

        internal static readonly delegate* unmanaged<nint, byte*, int> TxnState =
            (delegate* unmanaged<nint, byte*, int>)Find("txn_state");

        internal static readonly delegate* unmanaged<nint, int, int*, int*, int, int> DbStatus =
            (delegate* unmanaged<nint, int, int*, int*, int, int>)Find("db_status");

        internal static readonly delegate* unmanaged<nint, byte*, int, int*, int> FileControl =
            (delegate* unmanaged<nint, byte*, int, int*, int>)Find("file_control");

        internal static readonly delegate* unmanaged<nint, long, void> SetLastInsertRowid =
            (delegate* unmanaged<nint, long, void>)Find("set_last_insert_rowid");

        internal static readonly delegate* unmanaged<nint, void*, nint, int> SetAuthorizer =
            (delegate* unmanaged<nint, void*, nint, int>)Find("set_authorizer");

        internal static readonly delegate* unmanaged<nint, void*, nint, nint> CommitHook =
            (delegate* unmanaged<nint, void*, nint, nint>)Find("commit_hook");

        internal static readonly delegate* unmanaged<nint, void*, nint, nint> UpdateHook =
            (delegate* unmanaged<nint, void*, nint, nint>)Find("update_hook");

        internal static readonly delegate* unmanaged<nint, uint, void*, nint, int> TraceV2 =
            (delegate* unmanaged<nint, uint, void*, nint, int>)Find("trace_v2");

        internal static readonly delegate* unmanaged<nint, byte*, nint, nint, nint, int> Exec =
            (delegate* unmanaged<nint, byte*, nint, nint, nint, int>)Find("exec");

        internal static readonly delegate* unmanaged<byte*, nint*, int> Open =
            (delegate* unmanaged<byte*, nint*, int>)Find("open");

        internal static readonly delegate* unmanaged<nint, char*, int, nint*, nint, int> Prepare16V2 =
            (delegate* unmanaged<nint, char*, int, nint*, nint, int>)Find("prepare16_v2");

        internal static readonly delegate* unmanaged<nint, byte*, int, nint*, nint*, int> PrepareV2 =
            (delegate* unmanaged<nint, byte*, int, nint*, nint*, int>)Find("prepare_v2");

        internal static readonly delegate* unmanaged<nint, byte*, int> BindParameterIndex =
            (delegate* unmanaged<nint, byte*, int>)Find("bind_parameter_index");

        internal static readonly delegate* unmanaged<nint, int, int> BindNull =
            (delegate* unmanaged<nint, int, int>)Find("bind_null");

        internal static readonly delegate* unmanaged<nint, int, long, int> BindInt64 =
            (delegate* unmanaged<nint, int, long, int>)Find("bind_int64");

        internal static readonly delegate* unmanaged<nint, int, double, int> BindDouble =
            (delegate* unmanaged<nint, int, double, int>)Find("bind_double");

        internal static readonly delegate* unmanaged<nint, int, byte*, int, nint, int> BindText =
            (delegate* unmanaged<nint, int, byte*, int, nint, int>)Find("bind_text");

        internal static readonly delegate* unmanaged<nint, int, byte*, int, nint, int> BindBlob =
            (delegate* unmanaged<nint, int, byte*, int, nint, int>)Find("bind_blob");

        internal static readonly delegate* unmanaged<nint, int, nint, int> BindValue =
            (delegate* unmanaged<nint, int, nint, int>)Find("bind_value");

        internal static readonly delegate* unmanaged<nint, int, char*, int, nint, int> BindText16 =
            (delegate* unmanaged<nint, int, char*, int, nint, int>)Find("bind_text16");

        internal static readonly delegate* unmanaged<nint, int, nint> ColumnValue =
            (delegate* unmanaged<nint, int, nint>)Find("column_value");

        internal static readonly delegate* unmanaged<nint, char*, int, int, nint, void*, nint, nint, int>
            CreateFunction16 =
                (delegate* unmanaged<nint, char*, int, int, nint, void*, nint, nint, int>)Find("create_function16");

        internal static readonly delegate* unmanaged<nint, long, void> ResultInt64 =
            (delegate* unmanaged<nint, long, void>)Find("result_int64");

        internal static readonly delegate* unmanaged<nint, nint, void> ResultValue =
            (delegate* unmanaged<nint, nint, void>)Find("result_value");

        internal static readonly delegate* unmanaged<nint, void*, int, nint, void> ResultBlob =
            (delegate* unmanaged<nint, void*, int, nint, void>)Find("result_blob");

        internal static readonly delegate* unmanaged<nint, char*, int, void> ResultError16 =
            (delegate* unmanaged<nint, char*, int, void>)Find("result_error16");

        internal static readonly delegate* unmanaged<nint, int, void> ResultErrorCode =
            (delegate* unmanaged<nint, int, void>)Find("result_error_code");

        private static delegate* unmanaged<nint, int> Unary(string name) => (delegate* unmanaged<nint, int>)Find(name);
    }
}
