using System;
using System.Collections.Generic;
using System.Data.Common;
using CoreEngine.Model;
using CoreEngine.Protocol.Releases;
using static CoreEngine.Sqlite.Sqlite3;
using static CoreEngine.Typed.Codecs.JsonTree;

namespace CoreEngine.Sqlite;

/// <summary>Hashes the statements with which a command writes, and their values, if no row shows what it wrote.
/// </summary>
/// <remarks>A full-text table without content of its own keeps only an index, whose layout depends on its history.
/// And SQLite reports no row of CREATE TABLE AS. Another build may write the same with other statements.</remarks>
internal sealed unsafe class WritingStatements
{
    private static readonly int Version = ((delegate* unmanaged<int>)Find("libversion_number"))();
    private static readonly delegate* unmanaged<nint, nint> Expand =
        (delegate* unmanaged<nint, nint>)Find("expanded_sql");

    private static readonly delegate* unmanaged<nint, void> Free = (delegate* unmanaged<nint, void>)Find("free");

    /// <summary>The virtual tables whose rows cannot be read back, and the views whose triggers name them.</summary>
    private List<string> _opaque = [];

    /// <summary>A sum, like that of the rows.</summary>
    private ulong _hash;

    /// <summary>The same without the values. Only equally worded statements are compared.</summary>
    private ulong _wording;
    private bool _isNeeded;

    /// <summary>The command has created or altered a table, so what was loaded may be out of date.</summary>
    internal bool DefinesTables { get; set; }

    internal void Load(DbConnection connection)
    {
        const string Opaque = """
            WITH tables AS (SELECT name, type FROM pragma_table_list WHERE schema = 'main'), opaque AS (
                SELECT name FROM tables t WHERE type = 'virtual' AND NOT EXISTS (
                    SELECT 1 FROM tables WHERE type = 'shadow' AND name IN (t.name || '_content', t.name || '_rowid')))
            SELECT name FROM opaque UNION
            SELECT t.name FROM tables t JOIN sqlite_schema s ON s.tbl_name = t.name COLLATE NOCASE, opaque
            WHERE t.type = 'view' AND s.type = 'trigger' AND instr(lower(s.sql), lower(opaque.name))
            """;
        _opaque = connection.Column<string>(Opaque);
    }

    /// <summary>A statement begins to run.</summary>
    /// <param name="text">A comment instead of its own text, if a trigger or a virtual table runs it.</param>
    internal void Add(nint statement, nint text)
    {
        if ((_opaque is [] && !DefinesTables) || text != Api.Sql(statement) || Api.StmtReadonly(statement) != 0)
        {
            return;
        }

        // Earlier statements count too, because a value may pass through a temporary table.
        _isNeeded = _isNeeded || DefinesTables || NamesOpaqueTable(Text(text));

        // The text is this caller's until it frees it. There is none if it would exceed SQLite's limit.
        nint expanded = Expand(statement);
        _hash = unchecked(_hash + Mix(0, Crc32C.Compute(Bytes(expanded == 0 ? text : expanded), 0)));
        _wording = unchecked(_wording + WordingOf(Bytes(text)));
        Free(expanded);
    }

    /// <summary>Returns the hash of the statements since the last call, or the default if the rows say it all.
    /// </summary>
    internal Fingerprint Take()
    {
        Fingerprint taken = _isNeeded ? Fingerprint.Of(Mix(_wording, (ulong)Version), _hash ^ (_hash >> 32)) : default;
        (_hash, _wording, _isNeeded) = (0, 0, false);
        return taken;
    }

    /// <summary>Leaves out strings and numbers, because a command may put its values into the text.</summary>
    private static ulong WordingOf(ReadOnlySpan<byte> sql)
    {
        (ulong hash, bool isQuoted) = (0, false);
        foreach (byte next in sql)
        {
            isQuoted ^= next == '\'';
            hash = isQuoted || next is (>= (byte)'0' and <= (byte)'9') or (byte)'\'' or (byte)'-' or (byte)'.'
                ? hash
                : Mix(hash, next);
        }

        return hash;
    }

    private bool NamesOpaqueTable(string sql) =>
        _opaque.Exists(name => sql.Contains(name, StringComparison.OrdinalIgnoreCase));
}
