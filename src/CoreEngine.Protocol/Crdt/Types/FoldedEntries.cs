namespace CoreEngine.Protocol.Crdt.Types;

/// <summary>Identifies entries that folding may rewrite under the same dot. All others are immutable.</summary>
internal static class FoldedEntries
{
    /// <summary>Whether the entry may differ on a replica that has applied fewer cuts.</summary>
    internal static bool MayBe(DotStore store, int slot) =>
        store.Objects[store[slot].Object].Kind is ObjectKind.GrowCounter or ObjectKind.Counter;
}
