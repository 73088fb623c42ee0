using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine.Simulation.Documents;

/// <summary>The objects that simulated clients change. One of each type makes conflicts likely.</summary>
internal static class DocumentObjects
{
    /// <summary>Two counters that are changed together only.</summary>
    internal static readonly byte[] Left = Path(ObjectKind.Counter, "left");

    internal static readonly byte[] Right = Path(ObjectKind.Counter, "right");

    /// <summary>A grow-only counter: a lower value than before reveals a non-monotonic read.</summary>
    internal static readonly byte[] Visits = Path(ObjectKind.GrowCounter, "visits");

    /// <summary>Elements that are added once and removed, or moved to the other one.</summary>
    internal static readonly byte[] Cart = Path(ObjectKind.Set, "cart");

    internal static readonly byte[] Sold = Path(ObjectKind.Set, "sold");

    internal static readonly byte[] Banned = Path(ObjectKind.RemoveWinsSet, "banned");

    internal static readonly byte[] Owner = Path(ObjectKind.LwwRegister, "owner");

    internal static readonly byte[] Notes = Path(ObjectKind.MvRegister, "notes");

    internal static readonly byte[] Open = Path(ObjectKind.EnableWinsFlag, "open");

    internal static readonly byte[] Closed = Path(ObjectKind.DisableWinsFlag, "closed");

    internal static readonly byte[] Scores = Path(ObjectKind.Map, "scores");

    internal static readonly byte[] Rooms = Path(ObjectKind.UpdateWinsMap, "rooms");

    internal static readonly byte[] Stock = Path(ObjectKind.BoundedCounter, "stock");

    /// <summary>The values of the two counters.</summary>
    internal static (long Left, long Right) Pair(DotStore store) =>
        (CounterRule.Value(store, store.Objects.Find(Left)), CounterRule.Value(store, store.Objects.Find(Right)));

    /// <summary>A path within a map.</summary>
    internal static byte[] Under(ReadOnlySpan<byte> map, ObjectKind kind, string key) =>
        DocumentMap.PathOf(map, kind, key);

    /// <summary>An element of the set; empty if it has none.</summary>
    internal static byte[] Any(DotStore store, byte[] path, long draw)
    {
        // Sort by dot: the store's order changes after a restart and must not affect the random choice.
        List<ulong> elements = [.. SequenceChecker.SlotsOf(store, path).Select(slot => store[slot].Dot).Order()];
        return elements.Count == 0
            ? []
            : store.ElementOf(store.Find(elements[(int)(draw % elements.Count)])).ToArray();
    }

    /// <summary>Serializes all entries canonically, so that equal event sets give equal bytes.</summary>
    internal static byte[] Canonical(DocumentState state)
    {
        var bytes = new Protocol.Wire.ByteBuffer(1024);
        StateWriter.WriteAll(state.Store, bytes);
        return bytes.Written.ToArray();
    }

    /// <summary>Describes the entries that differ between two states.</summary>
    internal static string Difference(DotStore left, DotStore right) =>
        $"only the first has [{Others(left, right)}], only the second [{Others(right, left)}]";

    private static string Others(DotStore store, DotStore other)
    {
        var text = new StringBuilder();
        foreach (DotColumn? column in store.Columns)
        {
            for (int block = 0; block < (column?.BlockCount ?? 0); block++)
            {
                foreach (ulong dot in column!.DotsOf(block))
                {
                    string entry = Describe(store, dot);
                    _ = text.Append(text.Length < 600 && entry != Describe(other, dot) ? entry : "");
                }
            }
        }

        return text.ToString();
    }

    private static string Describe(DotStore store, ulong dot)
    {
        int slot = store.Find(dot);
        return slot < 0 ? "" : $" {new Dot(dot)} of "
            + $"{Encoding.UTF8.GetString(store.Objects.NameOf(store[slot].Object))} "
            + $"{Convert.ToHexString(store.ElementOf(slot))}={Convert.ToHexString(store.ValueOf(slot))} "
            + $"mark {store[slot].Mark};";
    }

    internal static byte[] Name(string text) => Encoding.UTF8.GetBytes(text);

    private static byte[] Path(ObjectKind kind, string name) => DocumentMap.PathOf(default, kind, name);
}
