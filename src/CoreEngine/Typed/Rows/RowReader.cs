using System;
using System.IO;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Typed.Rows;

/// <summary>Keeps the leader from writing what another member's release cannot read.</summary>
/// <remarks>The member checks each row itself, so a mistake here pauses it and loses nothing.</remarks>
internal sealed class RowReader
{
    private readonly (string Name, KeyFit? Keys, Fit? Rows)[] _tables;
    private readonly Fit _fields;
    private volatile bool _isPresent;

    /// <summary>It was absent at a write that it cannot read, so it will pause there in any case.</summary>
    private bool _isLeftBehind;

    /// <summary>The same, for the running transaction, which may still roll back.</summary>
    private bool _misses;

    internal RowReader(uint replica, RowCatalog writer, RowCatalog reader)
    {
        (Replica, _fields) = (replica, new(writer.Fields, reader.Fields, isFields: true));
        _tables = Array.ConvertAll(writer.Tables, table =>
            Array.Find(reader.Tables, it => it.Name == table.Name) is { } other
            ? (table.Name, new KeyFit(table, other), new Fit(table.Shapes[0], other.Shapes[0], isFields: false))
            : (table.Name, (KeyFit?)null, (Fit?)null));
        ReadsAll = _fields.IsTotal && _tables.All(static it => it is { Keys.IsTotal: true, Rows.IsTotal: true });
    }

    internal uint Replica { get; }

    internal bool ReadsAll { get; }

    /// <summary>Any thread: the member follows the log. Otherwise it holds nothing back.</summary>
    internal bool IsPresent
    {
        get => _isPresent;
        set => _isPresent = value;
    }

    /// <param name="ordinal">The table's position in the writer's catalog.</param>
    /// <param name="row">With its shape's number.</param>
    /// <exception cref="CommandRefusedException">The member is present, and cannot read it.</exception>
    internal void RequireRow(int ordinal, ReadOnlySpan<byte> key, ReadOnlySpan<byte> row)
    {
        (string name, KeyFit? keys, Fit? rows) = _tables[ordinal];
        var value = new ByteReader(row);
        _ = value.TryVarint(out _);
        if (!_isLeftBehind
            && (keys is null ? "it has no such table" : keys.FindLoss(key) ?? rows!.FindLoss(value.Rest)) is { } loss)
        {
            Refuse($"a row of the table '{name}'", loss);
        }
    }

    /// <inheritdoc cref="RequireRow" path="/exception"/>
    internal void RequireFields(ReadOnlySpan<byte> json)
    {
        if (!_isLeftBehind && _fields.FindLoss(json) is { } loss)
        {
            Refuse("the fields", loss);
        }
    }

    internal void End(bool rollsBack) => (_isLeftBehind, _misses) = (_isLeftBehind || (_misses && !rollsBack), false);

    private void Refuse(string what, string loss) => _misses = !_isPresent ? true
        : throw new CommandRefusedException(
            new(RefusalCode.NotDeployed, Replica),
            $"Replica {Replica} runs a release that cannot read {what}: {loss}.");

    private sealed class Fit(StoredShape writer, StoredShape reader, bool isFields)
    {
        /// <summary>Null if the reader has further migrations, whose results only it can check.</summary>
        private readonly ShapeFit? _shapes = writer.Migrations < reader.Migrations || writer.IsSame(reader)
            ? null
            : new(Shape.Parse(writer.Bytes) ?? Shape.Any, Shape.Parse(reader.Bytes) ?? Shape.Any, isFields);

        internal bool IsTotal => writer.Migrations <= reader.Migrations && _shapes?.IsTotal != false;

        internal string? FindLoss(ReadOnlySpan<byte> json) => IsTotal ? null
            : writer.Migrations > reader.Migrations ? $"it lacks state migration {writer.Migrations}"
            : _shapes!.FindLoss(json) ?? (isFields && _shapes.DropsMembers ? FindData(json) : null);

        private string? FindData(ReadOnlySpan<byte> json)
        {
            try
            {
                _ = StateJson.AdaptRow(json, _shapes!.Writer, _shapes.Reader, []);
                return null;
            }
            catch (InvalidDataException error)
            {
                return error.Message;
            }
        }
    }
}
