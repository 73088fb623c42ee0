using System;
using System.Buffers;
using System.Collections.Generic;
using System.Runtime.CompilerServices;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Typed.Rows;

/// <summary>The rows that a command or a query has decoded. One thread at a time, and reused for the next.</summary>
internal sealed class RowTransaction(RowSchema schema, bool isQuery)
{
    /// <summary>The next command does not pay for the buffers of one that touched more rows.</summary>
    internal const int KeptRowsMax = 1024;

    [ThreadStatic]
    private static RowTransaction? _current;

    private readonly List<TableWork> _used = [];
    private TableWork?[] _tables = [];
    private volatile bool _isAbandoned;

    /// <summary>That of the command or query which this thread is running. The tables of an instance and of all its
    /// copies are the same objects, and find their rows here.</summary>
    internal static RowTransaction? Current
    {
        get => _current;
        set => _current = value;
    }

    internal RowSchema Schema => schema;

    internal bool IsQuery => isQuery;

    /// <summary>Where a command emits. Null in a query, and for a class without an outbox.</summary>
    internal IEffectDraft? Effects { get; init; }

    internal RowVersion Rows { get; private set; } = null!;

    internal ArrayBufferWriter<byte> Json { get; private set; } = new();

    /// <summary>The mutable objects in the rows that have been written. Two rows could not share one.</summary>
    internal Dictionary<object, bool> Seen { get; private set; } = new(ReferenceEqualityComparer.Instance);

    /// <summary>Set if the command is an alarm of the class.</summary>
    internal string? Alarm { get; set; }

    /// <summary>Set by a live query, until the transaction ends.</summary>
    internal RowReads? Reads { get; set; }

    /// <summary>The members whose releases may not read what it writes.</summary>
    internal RowReader[] Readers { get; set; } = [];

    /// <summary>Why a stored row could not be read. That is no result of the command, even if it catches it.</summary>
    internal Exception? Unreadable { get; set; }

    /// <summary>Any thread: makes the next use of a table throw, for good.</summary>
    internal void Abandon() => _isAbandoned = true;

    internal void Begin(RowVersion rows) => (Rows, Alarm, Unreadable) = (rows, null, null);

    internal TableWork Open(TableCodec table)
    {
        // Neither an endless loop nor an endless recursion over rows may take the replica down.
        RuntimeHelpers.EnsureSufficientExecutionStack();
        if (_isAbandoned)
        {
            throw new OperationCanceledException("The command has been cancelled, and can no longer use a table.");
        }

        if (_tables.Length <= table.Ordinal)
        {
            Array.Resize(ref _tables, schema.Tables.Count);
        }

        TableWork work = _tables[table.Ordinal] ??= table.CreateWork(this);
        if (work.Tree is null)
        {
            Bind(work, table.Ordinal);
        }

        return work;
    }

    /// <summary>Serializes the rows that may have changed, and records those that have.</summary>
    /// <exception cref="Codecs.UnserializableException">One cannot be stored. Roll back.</exception>
    internal void WriteTables(ByteBuffer changes)
    {
        foreach (TableWork work in _used)
        {
            work.Write(changes);
        }
    }

    internal void End(bool rollsBack)
    {
        foreach (TableWork work in _used)
        {
            if (work.End(rollsBack) > KeptRowsMax)
            {
                _tables[Array.IndexOf(_tables, work)] = null;
            }
        }

        foreach (RowReader reader in Readers)
        {
            reader.End(rollsBack);
        }

        _used.Clear();
        Seen = Seen.Count > KeptRowsMax ? new(ReferenceEqualityComparer.Instance) : Seen;
        Seen.Clear();
        Json = Json.Capacity > Model.Limits.EntryBytesMax ? new() : Json;
        (Rows, Reads) = (null!, null);
    }

    private void Bind(TableWork work, int ordinal)
    {
        int own = RowVersion.FirstTable + ordinal;
        work.Place = this == schema.Direct ? new(own, 0, []) : schema.LayoutOf(Rows).Tables[ordinal];
        work.Tree = work.Place.Tree < 0 ? schema.Initial.Trees[own]
            : isQuery && work.Place.Tree >= Rows.Trees.Count ? new()
            : Rows.Tree(work.Place.Tree);
        _used.Add(work);
    }
}
