using System;
using System.Collections.Generic;
using System.Data.Common;
using System.Linq;
using System.Runtime.InteropServices;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Protocol.Releases;
using static CoreEngine.Sqlite.Sqlite3;
using static CoreEngine.Typed.Codecs.JsonTree;

namespace CoreEngine.Sqlite;

/// <summary>Hashes the rows that commands write, through SQLite's preupdate hook, and their changes of the schema.
/// </summary>
/// <remarks>Two versions of SQLite may report the same change differently, so their hashes are not compared.</remarks>
internal sealed unsafe class ChangedRows : IDisposable
{
    private const int Delete = 9, Insert = 18, Integer = 1, Float = 2, Null = 5;

    private readonly Func<bool> _isCommand;
    private readonly nint _self;
    private readonly ChangedBoxes _boxes = new();

    /// <summary>The tables in which a virtual table keeps its index, whose layout depends on its history.</summary>
    private List<byte[]> _indexTables = [];

    /// <summary>The columns of the primary key of each table that has no rowid.</summary>
    private List<(byte[] Table, int[] Columns)> _keys = [];

    /// <summary>A sum, so that the order in which a statement visits its rows does not count.</summary>
    private ulong _hash;

    /// <summary>The hash of the schema before the command.</summary>
    private ulong _schema;

    internal ChangedRows(nint db, Func<bool> isCommand)
    {
        (_isCommand, _self) = (isCommand, (nint)GCHandle.Alloc(this));
        _ = Preupdate.Hook(db, (delegate* unmanaged<nint, nint, int, nint, nint, long, long, void>)&OnChange, _self);
    }

    /// <summary>The hook is an option of SQLite's build.</summary>
    internal static bool IsSupported => Has("preupdate_hook");

    internal WritingStatements Statements { get; } = new();

    internal void Load(DbConnection connection)
    {
        const string Keys = """
            SELECT t.name, c.cid FROM pragma_table_list AS t CROSS JOIN pragma_table_xinfo(t.name, 'main') AS c
            WHERE t.schema = 'main' AND t.type = 'table' AND t.wr AND c.pk > 0 ORDER BY c.cid
            """;
        const string Indexes = """
            SELECT name FROM pragma_table_list
            WHERE type = 'shadow' AND name NOT GLOB '*_content' AND name NOT GLOB '*_docsize'
            """;
        _indexTables = connection.Query(Indexes, static row => Encoding.UTF8.GetBytes(row.GetString(0)));
        _schema = HashSchema(connection);
        _boxes.Load(connection);
        Statements.Load(connection);
        _keys = [.. connection.Query(Keys, static row => (Table: row.GetString(0), Column: row.GetInt32(1)))
            .GroupBy(static it => it.Table, static it => it.Column, StringComparer.Ordinal)
            .Select(static key => (Encoding.UTF8.GetBytes(key.Key), key.ToArray()))];
    }

    internal void BeginCommand()
    {
        _boxes.Clear();
        Statements.DefinesTables = false;
    }

    /// <summary>After a command has succeeded: adds what the hook does not report.</summary>
    internal void EndCommand(DbConnection connection, bool mayHaveChangedSchema)
    {
        ulong schema = mayHaveChangedSchema ? HashSchema(connection) : _schema;
        _hash = unchecked(_hash + schema - _schema + _boxes.Hash(connection, mayHaveChangedSchema));
    }

    /// <summary>From the update hook, which does not report a row that is only replaced.</summary>
    internal void OnDeleted(nint database, nint table, long rowid)
    {
        if (_isCommand() && Bytes(database).SequenceEqual("main"u8))
        {
            _boxes.OnDeleted(Bytes(table), rowid);
        }
    }

    /// <summary>Returns the hash of the changes since the last call.</summary>
    internal Fingerprint Take()
    {
        (ulong hash, _hash) = (_hash, 0);
        return Fingerprint.OfState((ulong)Preupdate.Version, hash ^ (hash >> 32), isWhole: false);
    }

    /// <summary>Call it after closing the connection.</summary>
    public void Dispose() => ((GCHandle)_self).Free();

    [UnmanagedCallersOnly]
    private static void OnChange(nint self, nint db, int action, nint database, nint table, long before, long after)
    {
        var rows = (ChangedRows)((GCHandle)self).Target!;
        if (!rows._isCommand() || !Bytes(database).SequenceEqual("main"u8))
        {
            return;
        }

        if (!rows.IsIndex(Bytes(table)))
        {
            rows.Add(db, action, Bytes(table), before, after);
        }
        else if (action is Delete or Insert)
        {
            rows._boxes.OnWriting(Bytes(table), action == Insert ? after : before, action == Insert);
        }
    }

    /// <summary>Only differences of this sum count, so an edit of one file does not affect later commands.</summary>
    private static ulong HashSchema(DbConnection connection)
    {
        const string Objects = """
            SELECT sql FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*' AND name NOT GLOB 'coreengine_*'
                AND name NOT IN (SELECT name FROM pragma_table_list WHERE type = 'shadow')
            UNION ALL SELECT 'PRAGMA user_version = ' || user_version FROM pragma_user_version
            """;
        return connection.Column<string>(Objects).Aggregate(0UL, static (sum, sql) =>
            unchecked(sum + Mix(0, Crc32C.Compute(Encoding.UTF8.GetBytes(SqlText.Normalize(sql)), 0))));
    }

    private static bool HasIndexSuffix(ReadOnlySpan<byte> table) =>
        " data idx config segments segdir stat node parent rowid ".Contains(
            $" {Encoding.UTF8.GetString(table[(table.LastIndexOf((byte)'_') + 1)..])} ", StringComparison.Ordinal)
        && table.Contains((byte)'_');

    private void Add(nint db, int action, ReadOnlySpan<byte> table, long before, long after)
    {
        ulong hash = unchecked(Mix(Mix(Crc32C.Compute(table, (uint)action), (ulong)before), (ulong)after));

        // An old row without a rowid is known by its key. Another column may have been added with a default, which
        // only a restored file stores.
        if (action != Insert && before == 0)
        {
            foreach (int column in KeyOf(table))
            {
                nint value = 0;
                hash = Mix(hash, Preupdate.Old(db, column, &value) == 0 && value != 0 ? HashOf(value) : 0);
            }
        }

        int columns = action == Delete ? 0 : Preupdate.Count(db);

        // After a document's ID and length, FTS5 may store the index segment that has it.
        columns = columns == 3 && table.EndsWith("_docsize"u8) ? 2 : columns;
        for (int column = 0; column < columns; column++)
        {
            nint value = 0;
            hash = Mix(hash, Preupdate.New(db, column, &value) == 0 && value != 0 ? HashOf(value) : 0);
        }

        _hash = unchecked(_hash + hash);
    }

    private static ulong HashOf(nint value)
    {
        int type = Api.ValueType(value);
        if (type is Integer or Float)
        {
            // SQLite may store a whole REAL as an integer.
            (long whole, double real) = (Api.ValueInt64(value), Preupdate.ValueDouble(value));
            return type == Integer || real == whole ? unchecked((ulong)whole) : BitConverter.DoubleToUInt64Bits(real);
        }

        // The pointer is valid for that many bytes until the hook returns.
        void* bytes = type == Null ? null : Preupdate.ValueBlob(value);
        int length = bytes is null ? 0 : Preupdate.ValueBytes(value);
        return Mix((ulong)type, Crc32C.Compute(new ReadOnlySpan<byte>(bytes, length), (uint)length));
    }

    /// <summary>The first column stands in for the key of a table that the running command has created.</summary>
    private ReadOnlySpan<int> KeyOf(ReadOnlySpan<byte> table)
    {
        foreach ((byte[] name, int[] columns) in _keys)
        {
            if (table.SequenceEqual(name))
            {
                return columns;
            }
        }

        return [0];
    }

    private bool IsIndex(ReadOnlySpan<byte> table)
    {
        foreach (byte[] name in _indexTables)
        {
            if (table.SequenceEqual(name))
            {
                return true;
            }
        }

        // The command may have renamed a virtual table.
        return Statements.DefinesTables && HasIndexSuffix(table);
    }

    /// <summary>Apart from <see cref="Api"/>, because a library may lack these.</summary>
    private static class Preupdate
    {
        internal static readonly int Version = ((delegate* unmanaged<int>)Find("libversion_number"))();

        internal static readonly delegate* unmanaged<nint, void*, nint, nint> Hook =
            (delegate* unmanaged<nint, void*, nint, nint>)Find("preupdate_hook");

        internal static readonly delegate* unmanaged<nint, int> Count =
            (delegate* unmanaged<nint, int>)Find("preupdate_count");

        internal static readonly delegate* unmanaged<nint, int, nint*, int> Old =
            (delegate* unmanaged<nint, int, nint*, int>)Find("preupdate_old");

        internal static readonly delegate* unmanaged<nint, int, nint*, int> New =
            (delegate* unmanaged<nint, int, nint*, int>)Find("preupdate_new");

        internal static readonly delegate* unmanaged<nint, double> ValueDouble =
            (delegate* unmanaged<nint, double>)Find("value_double");

        internal static readonly delegate* unmanaged<nint, void*> ValueBlob =
            (delegate* unmanaged<nint, void*>)Find("value_blob");

        internal static readonly delegate* unmanaged<nint, int> ValueBytes =
            (delegate* unmanaged<nint, int>)Find("value_bytes");
    }
}
