using System;
using System.Globalization;
using System.IO;
using System.Text;
using System.Text.Json;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Typed.Rows;

/// <summary>Turns the JSON of one collection into the rows of a table.</summary>
internal abstract class TableImport
{
    private protected enum Form
    {
        /// <summary>A dictionary whose keys are the names in an object.</summary>
        Members,

        /// <summary>Any other dictionary: an array of objects with a Key and a Value.</summary>
        Pairs,

        /// <summary>A set. Each row is true.</summary>
        Keys,

        /// <summary>A list or a queue. The keys count from 0.</summary>
        Positions,
    }

    /// <summary>Decides how the collection becomes rows, and returns the shape that it must have for that.</summary>
    /// <exception cref="InvalidDataException">The table cannot stand for it.</exception>
    internal abstract Shape Describe(JsonCursor value, Shape stored);

    /// <summary>Replaces the table's initial rows.</summary>
    /// <exception cref="InvalidDataException">An item would be lost.</exception>
    internal abstract void Fill(ref JsonCursor value, RowVersion target);
}

internal sealed class TableImport<TKey, TRow>(TableCodec<TKey, TRow> table, Codec<TKey> keys, Codec<TRow> rows)
    : TableImport
{
    private const string Key = "Key";
    private const string Value = "Value";

    private readonly ShapeTable _shapes = new(JsonUse.State) { IsExact = true };
    private Form _form;

    private static bool HasNumbers => default(TKey) is int or long or uint or ulong;

    private static bool HasFlags => typeof(TRow) == typeof(bool);

    internal override Shape Describe(JsonCursor value, Shape stored)
    {
        string? mark = ComparerMark.TryEnter(ref value, out string? name) ? name : null;
        RequireComparer(mark ?? stored.Comparer?.Name, stored);
        (Shape key, Shape row) = (keys.Describe(_shapes), rows.Describe(_shapes));
        _form = FormOf(value, stored, key, row);
        var pair = new Shape(Shape.Object);
        (pair.Members[Key], pair.Members[Value]) = (new(key, false, true), new(row, false, true));
        return new(_form == Form.Members ? Shape.Map : Shape.List)
        {
            IsNullable = true,
            KeepsOrder = _form == Form.Positions,
            Comparer = new("", IsSorted: false, []) { IsDeclared = true },
            Key = _form == Form.Members ? (keys as KeyCodec<TKey>)?.DescribeKey(_shapes) ?? key : Shape.Any,
            Item = _form switch { Form.Pairs => pair, Form.Keys => key, _ => row },
        };
    }

    internal override void Fill(ref JsonCursor value, RowVersion target)
    {
        (var transaction, var changes) = (new RowTransaction(table.Schema, isQuery: false), new ByteBuffer());
        transaction.Begin(target);
        Work(transaction).Clear();
        string? mark = ComparerMark.TryEnter(ref value, out string? found) ? found : null;
        bool isNull = value.Kind == JsonValueKind.Null;
        ReadOnlySpan<byte> name = default;
        try
        {
            for (long at = 0; !isNull && (_form == Form.Members ? value.NextMember(out name) : value.NextItem()); at++)
            {
                Add(Work(transaction), Read(name, value.Take(), at));
                if (at % (RowTransaction.KeptRowsMax / 2) == 0)
                {
                    Store(transaction, changes);
                    transaction.Begin(target);
                }
            }

            Store(transaction, changes);
        }
        catch (Exception error)
            when (error is JsonException or UnserializableException || Codec<TKey>.IsMalformed(error))
        {
            throw Refusal(
                $"an item does not fit: {error.Message.TrimEnd('.')}. Keep its types, or add a migration to "
                + "StateMigrations",
                error);
        }

        ComparerMark.Leave(ref value, mark);
    }

    private static bool IsPair(Shape shape) =>
        shape.Members.Count == 2 && shape.Members.ContainsKey(Key) && shape.Members.ContainsKey(Value);

    private static bool IsPair(JsonCursor item)
    {
        (int all, int known, bool isObject) = (0, 0, item.Kind == JsonValueKind.Object);
        while (isObject && item.NextMember(out ReadOnlySpan<byte> name))
        {
            (all, known) = (all + 1, known + (JsonCursor.Unescape(name) is Key or Value ? 1 : 0));
            _ = item.Take();
        }

        return (all, known) == (2, 2);
    }

    private static void Store(RowTransaction transaction, ByteBuffer changes)
    {
        changes.Clear();
        transaction.WriteTables(changes);
        transaction.End(rollsBack: false);
    }

    /// <summary>An application's own type may look like a pair.</summary>
    private static bool IsOwnPair(Shape stored, Shape key, Shape row) =>
        (HasFlags && IsPair(key)) || (HasNumbers && IsPair(row) && stored.Kind != Shape.Set);

    private Form FormOf(JsonCursor value, Shape stored, Shape key, Shape row) => value.Kind switch
    {
        JsonValueKind.Object or JsonValueKind.Null => Form.Members,
        JsonValueKind.Array =>
            !value.NextItem() || (IsPair(value) && !IsOwnPair(stored, key, row)) ? Form.Pairs : FormOf(value.Kind),
        _ => throw Refusal("it is no collection. Give the table another name"),
    };

    private Form FormOf(JsonValueKind item) =>
        HasFlags && !(HasNumbers && item is JsonValueKind.True or JsonValueKind.False) ? Form.Keys
        : HasNumbers ? Form.Positions
        : throw Refusal(
            "its items have no keys. A set becomes a Table<T, bool>, and a list or a queue a Table<long, T>. For "
            + "other keys, add a migration to StateMigrations that makes it a dictionary");

    /// <summary>A table that ignores case says so itself, and is refused only if two keys merge.</summary>
    /// <param name="name">Null if the snapshot does not record it.</param>
    private void RequireComparer(string? name, Shape stored)
    {
        name = name?.Split('/')[0];
        bool isCultural = name == ComparerNames.Default && stored.Comparer is { IsSorted: true }
            && typeof(TKey) == typeof(string);
        if (name is nameof(StringComparer.OrdinalIgnoreCase) && !table.IgnoresCase)
        {
            throw Refusal("its keys ignore case. Create the table with new(StringComparer.OrdinalIgnoreCase)");
        }

        if (isCultural || name is not (null or ComparerNames.Default or nameof(StringComparer.Ordinal)
            or nameof(StringComparer.OrdinalIgnoreCase)))
        {
            throw Refusal(
                $"it has the comparer {(isCultural ? "of the current culture" : name)}, and a table would match or "
                + "order its keys differently. To accept that, add a migration to StateMigrations that wraps it, as in "
                + """{"$comparer":"Ordinal","$items":...}""");
        }
    }

    private TableWork<TKey, TRow> Work(RowTransaction transaction) => (TableWork<TKey, TRow>)transaction.Open(table);

    private void Add(TableWork<TKey, TRow> work, (TKey Key, TRow Row) entry)
    {
        if (!work.TrySet(entry.Key, entry.Row, replaces: false))
        {
            throw Refusal(
                $"the table takes the key '{entry.Key}' for an earlier one, so a row would be lost. Keep the comparer "
                + "and the type of key, or add a migration to StateMigrations that merges the two");
        }
    }

    private (TKey, TRow) Read(ReadOnlySpan<byte> name, ReadOnlySpan<byte> item, long position) => _form switch
    {
        Form.Members => (ReadName(name), rows.Read(item, JsonUse.State)),
        Form.Keys => (keys.Read(item, JsonUse.State), (TRow)(object)true),
        Form.Positions => (
            keys.Read(Encoding.UTF8.GetBytes(position.ToString(CultureInfo.InvariantCulture)), JsonUse.State),
            rows.Read(item, JsonUse.State)),
        _ => ReadPair(new(item)),
    };

    private TKey ReadName(ReadOnlySpan<byte> name)
    {
        if (keys is not KeyCodec<TKey> named)
        {
            return keys.Read([(byte)'"', .. name, (byte)'"'], JsonUse.State);
        }

        var reader = new Utf8JsonReader([.. "{\""u8, .. name, .. "\":0}"u8]);
        _ = reader.Read() && reader.Read();
        return named.ReadKey(ref reader);
    }

    private (TKey, TRow) ReadPair(JsonCursor pair)
    {
        (TKey key, TRow row) = IsPair(pair)
            ? (default(TKey)!, default(TRow)!)
            : throw new JsonException("It has no Key and Value.");
        while (pair.NextMember(out ReadOnlySpan<byte> name))
        {
            (key, row) = JsonCursor.Unescape(name) is Key
                ? (keys.Read(pair.Take(), JsonUse.State), row)
                : (key, rows.Read(pair.Take(), JsonUse.State));
        }

        return (key, row);
    }

    private InvalidDataException Refusal(string cause, Exception? error = null) =>
        new($"The snapshot's $.{table.Name} cannot become a table, because {cause}.", error);
}
