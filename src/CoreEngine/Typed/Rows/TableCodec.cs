using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text.Json;
using System.Text.Json.Nodes;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Typed.Rows;

/// <summary>Converts the keys and rows of one table. Thread-safe.</summary>
/// <param name="name">The stored name.</param>
internal abstract class TableCodec(RowSchema schema, string name, bool ignoresCase)
{
    internal RowSchema Schema => schema;

    internal string Name => name;

    internal bool IgnoresCase => ignoresCase;

    /// <summary>Its position among the release's tables.</summary>
    internal int Ordinal { get; } = schema.Tables.Count;

    internal abstract Shape Shape { get; }

    internal abstract StoredTable Describe(int migrations);

    /// <exception cref="JsonException">The JSON is no row of this release.</exception>
    internal abstract void Decode(ReadOnlySpan<byte> json);

    /// <summary>Writes a stored row in this release's shape, which has the given position.</summary>
    internal abstract void Rewrite(
        ReadOnlySpan<byte> stored, in TablePlace place, int shape, ArrayBufferWriter<byte> output);

    /// <summary>Assigns a row to its own key, which stores it in this release's shape.</summary>
    internal abstract void Assign(RowTransaction transaction, ReadOnlySpan<byte> storedKey);

    internal abstract TableWork CreateWork(RowTransaction transaction);

    internal abstract TableImport CreateImport();

    /// <summary>A stored key as JSON. It runs none of the application's code.</summary>
    internal abstract string DescribeKey(ReadOnlySpan<byte> stored);
}

internal sealed class TableCodec<TKey, TRow>(
    RowSchema schema, string name, bool ignoresCase, Codec<TKey> keys, Codec<TRow> rows)
    : TableCodec(schema, name, ignoresCase)
{
    private readonly JsonNode _keyFormat = keys.DescribeOrder([]) ?? throw new InvalidOperationException(
        $"The table '{name}' has keys of type {typeof(TKey).Name}, which have no exact order. Use a string, an "
        + "integer, a Guid, a time or an enum, or a tuple or record of these.");

    private readonly string _label = $"A row of the table '{name}'";
    private bool? _mayMerge;
    private bool? _canShare;

    /// <summary>A row that was only read has not changed, and its copies are all alike.</summary>
    internal bool IsImmutable { get; } = rows.IsImmutable([]);

    /// <summary>Queries can share the keys, and the rows that are of no subclass.</summary>
    internal bool CanShare => _canShare ??= IsImmutable && keys.IsImmutable([])
        && Immutability.IsProvenExactly(typeof(TKey)) && Immutability.IsProvenExactly(typeof(TRow));

    internal override Shape Shape => field ??= rows.Describe(new(JsonUse.State) { IsExact = true });

    internal override StoredTable Describe(int migrations) =>
        new(Name, _keyFormat.ToJsonString(), IgnoresCase, [new(migrations, Shape.ToBytes())])
        {
            KeyShape = keys.Describe(new(JsonUse.State) { IsExact = true }).ToBytes(),
        };

    internal override void Decode(ReadOnlySpan<byte> json) => rows.Read(json, JsonUse.State);

    internal override void Rewrite(
        ReadOnlySpan<byte> stored, in TablePlace place, int shape, ArrayBufferWriter<byte> output) =>
        WriteRow(output, ReadRow(stored, place, out _), shape, new(ReferenceEqualityComparer.Instance));

    internal override void Assign(RowTransaction transaction, ReadOnlySpan<byte> storedKey)
    {
        var work = (TableWork<TKey, TRow>)transaction.Open(this);
        TKey key = ReadKey(storedKey, out _);
        bool isAssigned = work.TryGet(key, out TRow? row) && work.TrySet(key, row, replaces: true);
        Invariant.Holds(isAssigned);
    }

    internal override TableWork CreateWork(RowTransaction transaction) => new TableWork<TKey, TRow>(this, transaction);

    internal override TableImport CreateImport() => new TableImport<TKey, TRow>(this, keys, rows);

    internal override string DescribeKey(ReadOnlySpan<byte> stored)
    {
        var json = new ArrayBufferWriter<byte>();

        // A key may have half a surrogate pair, which JSON cannot.
        return JsonSink.Write(json, keys, ReadKey(stored, out _), JsonUse.State) is null
            ? System.Text.Encoding.UTF8.GetString(json.WrittenSpan)
            : $"0x{Convert.ToHexString(stored)}";
    }

    internal void WriteKey(KeyWriter writer, TKey key)
    {
        writer.Clear();
        keys.WriteOrder(writer, key ?? throw new ArgumentNullException(nameof(key)));
    }

    /// <param name="orderBytes">The length of the key without its spelling.</param>
    internal TKey ReadKey(ReadOnlySpan<byte> stored, out int orderBytes)
    {
        var reader = new KeyReader(stored, IgnoresCase);
        TKey key = keys.ReadOrder(ref reader);
        orderBytes = reader.Position;
        return key;
    }

    /// <exception cref="InvalidDataException">This release cannot read the row whole.</exception>
    internal TRow ReadRow(ReadOnlySpan<byte> stored, in TablePlace place, out bool isOwnShape)
    {
        var reader = new ByteReader(stored);
        _ = reader.TryVarint(out ulong shape);
        isOwnShape = (int)shape == place.Shape;
        try
        {
            return rows.Read(isOwnShape ? reader.Rest : place.Conversions![shape]!.Convert(reader.Rest), JsonUse.State);
        }
        catch (JsonException error)
        {
            throw new InvalidDataException($"{_label} does not fit this release: {error.Message}", error);
        }
    }

    /// <summary>For a table that <see cref="CanShare"/>.</summary>
    /// <returns>Null if a row is of a subclass, or has another release's shape, whose conversion may fail.</returns>
    internal KeyValuePair<TKey, TRow>[]? ReadLeaf(RowPage leaf, in TablePlace place)
    {
        var pairs = new KeyValuePair<TKey, TRow>[leaf.Count];
        for (int slot = 0; slot < pairs.Length; slot++)
        {
            var reader = new ByteReader(leaf.ValueAt(slot));
            if (!reader.TryVarint(out ulong shape) || (int)shape != place.Shape
                || !rows.TryReadQuickly(reader.Rest, JsonUse.State, out TRow row)
                || (!typeof(TRow).IsValueType && row is not null && row.GetType() != typeof(TRow)))
            {
                return null;
            }

            pairs[slot] = new(ReadKey(leaf.KeyAt(slot), out _), row);
        }

        return pairs;
    }

    /// <param name="seen">The mutable objects in the rows that the command has written so far.</param>
    /// <exception cref="UnserializableException">The row cannot be stored.</exception>
    internal void WriteRow(ArrayBufferWriter<byte> output, TRow row, int shape, Dictionary<object, bool> seen)
    {
        output.ResetWrittenCount();
        output.Advance(Varint.Write(output.GetSpan(Varint.BytesMax), (ulong)shape));
        JsonSink.WriteRow(output, rows, row, _label, seen);
    }

    /// <summary>A set or dictionary whose keys were changed in place is written, but could not be read.</summary>
    /// <exception cref="InvalidDataException">That is the case.</exception>
    internal void RequireReadable(ReadOnlySpan<byte> stored, in TablePlace place)
    {
        if (_mayMerge ??= Shape.Reachable().Keys.Any(static it => it.Kind is Shape.Map or Shape.Set))
        {
            _ = ReadRow(stored, place, out _);
        }
    }
}
