using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Runtime.InteropServices;
using System.Text;
using static CoreEngine.Sqlite.Sqlite3;

namespace CoreEngine.Sqlite;

/// <summary>Replaces the SQL functions that read the clock, the time zone, randomness or the connection's history.
/// </summary>
/// <remarks>Date functions substitute their arguments and call the original on a private in-memory connection.
/// </remarks>
internal sealed unsafe class SqlFunctions : IDisposable
{
    private const int Utf8Innocuous = 0x200001, Deterministic = 0x800, Transient = -1;
    private const int Row = 100, NoMemory = 7, TooBig = 18, MaxBlobBytes = 1_000_000_000;
    private const ulong LastStampOfYear9999 = 253_402_300_799_999UL << 16;

    private static readonly Dictionary<string, int> ArgumentCounts = new(StringComparer.OrdinalIgnoreCase)
    {
        ["random"] = 0,
        ["randomblob"] = 1,
        ["total_changes"] = 0,
        ["current_date"] = 0,
        ["current_time"] = 0,
        ["current_timestamp"] = 0,
        ["date"] = -1,
        ["time"] = -1,
        ["datetime"] = -1,
        ["julianday"] = -1,
        ["unixepoch"] = -1,
        ["strftime"] = -1,
        ["timediff"] = 2,
    };

    private readonly nint _db;
    private readonly nint _originals;
    private readonly Func<bool> _isQuery;
    private readonly List<GCHandle> _registrations = [];
    private readonly Dictionary<(string Name, int Count), nint> _statements = [];
    private readonly List<(nint Value, string? Text)> _arguments = [];
    private (CommandContext Context, bool IsUtc, int Changes)? _command;

    /// <param name="db">The connection.</param>
    /// <param name="builtIn">The functions that SQLite has and the application has not replaced.</param>
    /// <param name="isQuery">Whether a query of the application is running.</param>
    internal SqlFunctions(nint db, IEnumerable<string> builtIn, Func<bool> isQuery)
    {
        nint originals;
        fixed (byte* path = ":memory:"u8)
        {
            Check(Api.Open(path, &originals));
        }

        (_db, _originals, _isQuery) = (db, originals, isQuery);
        foreach (string name in builtIn.Intersect(ArgumentCounts.Keys))
        {
            _registrations.Add(GCHandle.Alloc(Tuple.Create(this, name)));
            int count = ArgumentCounts[name];
            int flags = Utf8Innocuous | (count is -1 or 2 ? Deterministic : 0);
            delegate* unmanaged<nint, int, nint*, void> call = &OnCall;
            fixed (char* text = name)
            {
                Check(Api.CreateFunction16(db, text, count, flags, (nint)_registrations[^1], call, 0, 0));
            }
        }
    }

    /// <summary>The SQL of indexes and generated columns, as <see cref="SqlText.Normalize"/> gives it.</summary>
    internal List<string> StoredExpressions { get; set; } = [];

    /// <summary>The date functions that were asked for the clock or the time zone since the command began.</summary>
    internal HashSet<string> Impure { get; } = new(StringComparer.OrdinalIgnoreCase);

    /// <summary>Since the command began.</summary>
    internal bool HasReadClock { get; private set; }

    /// <summary>The next command belongs to the same log entry as the last, and continues its random numbers.</summary>
    internal bool ContinuesEntry { get; set; }

    internal SqlRandom Random { get; } = new();

    internal static bool IsReplaced(string name) => ArgumentCounts.ContainsKey(name);

    internal void BeginCommand(CommandContext context, bool isUtc)
    {
        _command = (context, isUtc, Api.TotalChanges(_db));
        if (!ContinuesEntry)
        {
            Random.Start(context);
        }

        (ContinuesEntry, HasReadClock) = (false, false);
        Impure.Clear();
    }

    internal void EndCommand() => _command = null;

    /// <summary>Call it after the connection has closed.</summary>
    public void Dispose()
    {
        _registrations.ForEach(static registration => registration.Free());
        _statements.Values.ToList().ForEach(static statement => Api.FinalizeStatement(statement));
        _ = Api.Close(_originals);
    }

    private static void Check(int code)
    {
        if (code != 0)
        {
            throw new InvalidOperationException($"Cannot replace SQLite's date and random functions: error {code}.");
        }
    }

    [UnmanagedCallersOnly]
    private static void OnCall(nint call, int count, nint* values)
    {
        (SqlFunctions self, string name) = (Tuple<SqlFunctions, string>)((GCHandle)Api.UserData(call)).Target!;
        try
        {
            switch (name)
            {
                case "random":
                    // Like the original, it never returns the one value for which abs() fails.
                    Api.ResultInt64(call, long.Max(unchecked((long)self.NextRandom()), -long.MaxValue));
                    break;
                case "randomblob":
                    self.RandomBlob(call, long.Max(Api.ValueInt64(values[0]), 1));
                    break;
                case "total_changes":
                    Api.ResultInt64(call, unchecked(Api.TotalChanges(self._db) - (self._command?.Changes ?? 0)));
                    break;
                default:
                    self.RecordImpurity(name, new(values, count));
                    name = name == "current_timestamp" ? "datetime" : name.Split('_')[^1];
                    self.Date(call, name, new(values, count));
                    break;
            }
        }
        catch (OutOfMemoryException)
        {
            Api.ResultErrorCode(call, NoMemory);
        }
    }

    private ulong NextRandom() => _command is null ? Random.NextForQuery() : Random.NextForCommand();

    private void RandomBlob(nint call, long length)
    {
        if (length > MaxBlobBytes)
        {
            Api.ResultErrorCode(call, TooBig);
            return;
        }

        byte[] bytes = new byte[length + sizeof(ulong)];
        for (int i = 0; i < length; i += sizeof(ulong))
        {
            BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(i), NextRandom());
        }

        fixed (byte* blob = bytes)
        {
            Api.ResultBlob(call, blob, (int)length, Transient);
        }
    }

    /// <summary>The value as text, unless it is a number or null.</summary>
    private static ReadOnlySpan<byte> Word(nint value) =>
        Api.ValueType(value) is 3 or 4 ? Bytes(Api.ValueText(value)) : default;

    private static bool IsSubsecond(nint value) =>
        Ascii.EqualsIgnoreCase(Word(value), "subsec"u8) || Ascii.EqualsIgnoreCase(Word(value), "subsecond"u8);

    private static bool IsNow(nint value) => Ascii.EqualsIgnoreCase(Word(value), "now"u8) || IsSubsecond(value);

    /// <summary>The arguments that are times. Modifiers follow them.</summary>
    private static (int First, int Last) TimesOf(string name) =>
        name switch { "strftime" => (1, 1), "timediff" => (0, 1), _ => (0, 0) };

    private static bool IsZone(nint value) =>
        Ascii.EqualsIgnoreCase(Word(value), "localtime"u8) || Ascii.EqualsIgnoreCase(Word(value), "utc"u8);

    private string Now()
    {
        HasReadClock = true;
        return new CommandContext(0, 0, ulong.Min(_command!.Value.Context.Stamp, LastStampOfYear9999))
            .Time.ToString("yyyy-MM-dd HH:mm:ss.fff", CultureInfo.InvariantCulture);
    }

    private void RecordImpurity(string name, ReadOnlySpan<nint> values)
    {
        (int first, int last) = TimesOf(name);
        bool isImpure = values.Length == first;
        for (int i = first; i < values.Length; i++)
        {
            isImpure |= i <= last ? IsNow(values[i]) : IsZone(values[i]) && !IsStoredWithZone(name);
        }

        _ = isImpure && Impure.Add(name);
    }

    /// <summary>Commands store its results for UTC, so a query must use UTC too, with or without the index.</summary>
    private bool IsStoredWithZone(string name) => StoredExpressions.Exists(sql =>
        sql.Contains($" {name} (", StringComparison.OrdinalIgnoreCase)
        && (sql.Contains("'localtime'", StringComparison.OrdinalIgnoreCase)
            || sql.Contains("'utc'", StringComparison.OrdinalIgnoreCase)));

    private void Date(nint call, string name, ReadOnlySpan<nint> values)
    {
        _arguments.Clear();
        foreach (nint value in values)
        {
            bool isDropped = _arguments.Count > TimesOf(name).Last && IsZone(value)
                && (_command?.IsUtc ?? (!_isQuery() || IsStoredWithZone(name)));
            if (!isDropped)
            {
                _arguments.Add((value, null));
            }
        }

        if (_command is null || TrySubstitute(name))
        {
            CallOriginal(call, name);
            return;
        }

        fixed (char* text = $"non-deterministic use of {name}(): an index or generated column cannot use 'now'")
        {
            Api.ResultError16(call, text, -1);
        }
    }

    private bool TrySubstitute(string name)
    {
        (int first, int last) = TimesOf(name);
        for (int i = first; i <= last && i <= _arguments.Count; i++)
        {
            nint value = i < _arguments.Count ? _arguments[i].Value : 0;
            if (value == 0)
            {
                _arguments.Add((0, Now()));
            }
            else if (IsNow(value))
            {
                if (MayBeStored(name, isParameter: Api.ValueFrombind(value) != 0))
                {
                    return false;
                }

                _arguments[i] = (0, Now());
                _arguments.AddRange(first == last && IsSubsecond(value) ? [(value, null)] : []);
            }
        }

        return true;
    }

    /// <summary>The original knows when it computes an index entry, and refuses 'now'. A replacement cannot know.
    /// </summary>
    private bool MayBeStored(string name, bool isParameter) => StoredExpressions.Exists(sql =>
        sql.Contains($" {name} (", StringComparison.OrdinalIgnoreCase)
        && (isParameter || sql.Contains("'now'", StringComparison.OrdinalIgnoreCase)));

    private void CallOriginal(nint call, string name)
    {
        int code = 0;
        if (!_statements.TryGetValue((name, _arguments.Count), out nint statement))
        {
            fixed (char* sql = $"SELECT {name}({string.Join(',', Enumerable.Repeat('?', _arguments.Count))})")
            {
                code = Api.Prepare16V2(_originals, sql, -1, &statement, 0);
            }

            _ = code == 0 && _statements.TryAdd((name, _arguments.Count), statement);
        }

        for (int i = 0; i < _arguments.Count && code == 0; i++)
        {
            fixed (char* text = _arguments[i].Text)
            {
                code = text is null
                    ? Api.BindValue(statement, i + 1, _arguments[i].Value)
                    : Api.BindText16(statement, i + 1, text, -1, Transient);
            }
        }

        if (code == 0 && (code = Api.Step(statement)) == Row)
        {
            Api.ResultValue(call, Api.ColumnValue(statement, 0));
        }
        else
        {
            Api.ResultErrorCode(call, code);
        }

        _ = Api.Reset(statement);
    }
}
