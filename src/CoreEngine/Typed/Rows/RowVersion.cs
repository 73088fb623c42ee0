using System;
using System.Collections.Generic;
using System.IO;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Typed.Rows;

/// <summary>The state of a transactional class, as bytes.</summary>
/// <remarks>The applier and the executor each change their own. Everybody else reads a <see cref="Fork"/>, from any
/// thread.</remarks>
internal sealed class RowVersion
{
    /// <summary>The first two trees have one row each, with an empty key.</summary>
    internal const int CatalogTree = 0;
    internal const int FieldTree = 1;
    internal const int FirstTable = 2;

    private List<RowTree> _trees = [];
    private RowCatalog? _catalog;

    /// <summary>How many transactions have been applied.</summary>
    internal ulong Position { get; set; }

    internal IReadOnlyList<RowTree> Trees => _trees;

    internal RowCatalog Catalog => _catalog ??= RowCatalog.Parse(Tree(CatalogTree).Find([]).Value);

    /// <summary>A cache: where this release finds its tables.</summary>
    internal RowLayout? Layout { get; set; }

    /// <summary>A cache: the decoded row of the fields, which nobody changes.</summary>
    internal object? Fields { get; set; }

    /// <summary>A row that was costly when it was written. A fork does not inherit it.</summary>
    internal CostlyRow? Costly { get; set; }

    /// <summary>Adds empty trees as needed, so only an owner may ask for one beyond <see cref="Trees"/>.</summary>
    internal RowTree Tree(int id)
    {
        while (_trees.Count <= id)
        {
            _trees.Add(new());
        }

        return _trees[id];
    }

    internal RowPage? RootIfLarge(int id, int rowsMin) =>
        id < _trees.Count && _trees[id].Count >= rowsMin ? _trees[id].Root : null;

    internal RowVersion Fork() => new()
    {
        _trees = _trees.ConvertAll(static it => it.Fork()),
        _catalog = _catalog,
        Position = Position,
        Layout = Layout,
        Fields = Fields,
    };

    /// <summary>Applies the output of <see cref="RowChanges"/>.</summary>
    /// <exception cref="InvalidDataException">The bytes are malformed.</exception>
    internal void Apply(ReadOnlySpan<byte> changes, RowCheck? check = null)
    {
        var reader = new FieldReader(changes);
        while (!reader.IsComplete)
        {
            (int id, RowChange kind, ulong before, ulong after) =
                RowChanges.Read(ref reader, out ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value);
            RowTree tree = reader.IsValid ? Tree(id) : throw new InvalidDataException("A change of rows is malformed.");
            switch (kind)
            {
                case RowChange.Remove:
                    tree.Remove(key);
                    break;
                case RowChange.Clear:
                    tree.Reset();
                    break;
                default:
                    tree.Put(key, value, (int)before, (int)after);
                    Costly ??= before + after + (ulong)value.Length > CostlyRow.BytesMin ? new(id, [.. key]) : null;
                    break;
            }

            if (id < FirstTable)
            {
                (_catalog, Layout, Fields) = id == CatalogTree ? default : (_catalog, Layout, (object?)null);
            }

            if (kind <= RowChange.Patch)
            {
                check?.Stored(this, id, key);
            }
        }
    }

    /// <summary>Changes the catalog or the fields, and records that.</summary>
    internal void PutOnly(int id, ReadOnlySpan<byte> value, ByteBuffer changes)
    {
        (int start, RowPlace old) = (changes.Length, Tree(id).Find([]));
        RowChanges.Put(changes, id, [], old.Exists ? old.Value : [], value);
        Apply(changes.Written[start..]);
    }

    /// <summary>Writes the changes that give this version from an empty one. It pauses after about each chunk.
    /// </summary>
    internal IEnumerable<ByteBuffer> Export(ByteBuffer changes, int chunkBytes)
    {
        for (int id = 0; id < _trees.Count; id++)
        {
            for (RowPlace row = _trees[id].From([]); row.Exists; row = _trees[id].Next(row))
            {
                RowChanges.Put(changes, id, row.Key, [], row.Value);
                if (changes.Length >= chunkBytes)
                {
                    yield return changes;
                }
            }
        }

        yield return changes;
    }
}

internal enum RowChange
{
    Put,
    Patch,
    Remove,
    Clear,
}

/// <summary>The format of changes: <c>(tree * 4 + kind) bytes(key) [keptBefore keptAfter] [bytes(value)]</c>.
/// </summary>
internal static class RowChanges
{
    internal const int KindBits = 2;

    private const int TreesMax = 1 << 16;

    /// <summary>The result counts only if the reader is still valid.</summary>
    internal static (int Tree, RowChange Kind, ulong KeptBefore, ulong KeptAfter) Read(
        scoped ref FieldReader reader, out ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        int head = (int)reader.Number(TreesMax << KindBits);
        var kind = (RowChange)(head & ((1 << KindBits) - 1));
        key = reader.Bytes(ushort.MaxValue);
        (ulong before, ulong after) =
            kind == RowChange.Patch ? (reader.Number(int.MaxValue), reader.Number(int.MaxValue)) : (0, 0);
        value = kind <= RowChange.Patch ? reader.Bytes(int.MaxValue) : default;
        return (head >> KindBits, kind, before, after);
    }

    /// <summary>Writes only the range in which the values differ, and nothing if they are equal.</summary>
    /// <param name="old">Empty for a new row.</param>
    internal static void Put(
        ByteBuffer changes, int tree, ReadOnlySpan<byte> key, ReadOnlySpan<byte> old, ReadOnlySpan<byte> value)
    {
        int before = old.CommonPrefixLength(value);
        if (before == old.Length && before == value.Length)
        {
            return;
        }

        int after = CommonSuffixLength(old[before..], value[before..]);
        Begin(changes, tree, before + after > 0 ? RowChange.Patch : RowChange.Put, key);
        if (before + after > 0)
        {
            changes.Varint((ulong)before);
            changes.Varint((ulong)after);
        }

        changes.Bytes(value[before..^after]);
    }

    internal static void Begin(ByteBuffer changes, int tree, RowChange kind, ReadOnlySpan<byte> key)
    {
        changes.Varint((ulong)((tree << KindBits) + (int)kind));
        changes.Bytes(key);
    }

    private static int CommonSuffixLength(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right)
    {
        const int Block = 64;
        (int length, int most) = (0, int.Min(left.Length, right.Length));
        while (length + Block <= most
            && left[^(length + Block)..^length].SequenceEqual(right[^(length + Block)..^length]))
        {
            length += Block;
        }

        while (length < most && left[^(length + 1)] == right[^(length + 1)])
        {
            length++;
        }

        return length;
    }
}
