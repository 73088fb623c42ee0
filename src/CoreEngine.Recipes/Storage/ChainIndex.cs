using System;
using System.Collections.Generic;

namespace CoreEngine.Recipes.Storage;

/// <summary>The chains of a group in key order: a B-tree of two levels, whose leaves hold the chains inline.</summary>
internal sealed class ChainIndex
{
    private const int LeafMax = 256;

    /// <summary>A leaf has the keys from its start up to the next leaf's. The first starts at the empty key.</summary>
    private readonly List<Node> _leaves = [new(default, [], 0, [])];

    /// <summary>Where the last search ended. A change usually follows a lookup of the same key.</summary>
    private (int Leaf, int Slot) _at;

    internal int Count { get; private set; }

    internal IEnumerable<VersionChain> Values => In(KeyRange.All);

    private List<VersionChain> Leaf => _leaves[_at.Leaf].Chains;

    internal VersionChain? Find(StoreKey key) => Find(key.Span);

    internal VersionChain? Find(ReadOnlySpan<byte> key) => Seek(key) ? Leaf[_at.Slot] : null;

    /// <summary>Enumerates a range in key order. The index must not change meanwhile.</summary>
    internal IEnumerable<VersionChain> In(KeyRange range)
    {
        _ = Seek(range.Start.Span);
        for ((int leaf, int slot) = _at; leaf < _leaves.Count; (leaf, slot) = (leaf + 1, 0))
        {
            bool isLast = leaf + 1 == _leaves.Count || KeyRange.CompareEnds(range.End, _leaves[leaf + 1].Start) < 0;
            for (List<VersionChain> chains = _leaves[leaf].Chains; slot < chains.Count; slot++)
            {
                if (isLast && range.End is { } end && chains[slot].Key >= end)
                {
                    yield break;
                }

                yield return chains[slot];
            }
        }
    }

    /// <summary>Returns all chains in a form that later changes do not affect. Keys and values are shared.</summary>
    internal List<VersionChain> Copy()
    {
        var copy = new List<VersionChain>(Count);
        foreach (VersionChain chain in Values)
        {
            copy.Add(chain.Versions.Queue is { } queue ? chain with { Versions = new(queue.Copy()) } : chain);
        }

        return copy;
    }

    /// <summary>Adds or replaces a key's chain.</summary>
    internal void Set(VersionChain chain)
    {
        if (Seek(chain.Key.Span))
        {
            Leaf[_at.Slot] = chain;
            return;
        }

        Count++;
        Leaf.Insert(_at.Slot, chain);
        _leaves[_at.Leaf].Heads.Insert(_at.Slot, HeadOf(chain.Key.Span[_leaves[_at.Leaf].Shared..]));
        if (Leaf.Count == LeafMax)
        {
            _leaves.Insert(_at.Leaf + 1, new(Leaf[LeafMax / 2].Key, Leaf[(LeafMax / 2)..], 0, []));
            Leaf.RemoveRange(LeafMax / 2, LeafMax / 2);
            SetHeads(_at.Leaf);
            SetHeads(_at.Leaf + 1);
        }
    }

    internal void Remove(StoreKey key)
    {
        if (Seek(key.Span))
        {
            Count--;
            Leaf.RemoveAt(_at.Slot);
            _leaves[_at.Leaf].Heads.RemoveAt(_at.Slot);
            MergeIfSparse(_at.Leaf + 1);
            MergeIfSparse(_at.Leaf);
        }
    }

    /// <summary>The first four bytes, padded with zeros. Keys whose heads differ are in the order of those.</summary>
    private static uint HeadOf(ReadOnlySpan<byte> bytes)
    {
        uint head = 0;
        for (int i = 0; i < sizeof(uint); i++)
        {
            head = (head << 8) | (i < bytes.Length ? bytes[i] : 0u);
        }

        return head;
    }

    private void SetHeads(int leaf)
    {
        (StoreKey start, List<VersionChain> chains, _, _) = _leaves[leaf];
        int shared = leaf + 1 < _leaves.Count ? start.Span.CommonPrefixLength(_leaves[leaf + 1].Start.Span) : 0;
        _leaves[leaf] = new(start, chains, shared, chains.ConvertAll(chain => HeadOf(chain.Key.Span[shared..])));
    }

    /// <summary>Finds the slot that has a key, or where it belongs.</summary>
    private bool Seek(ReadOnlySpan<byte> key)
    {
        if (IsAt(key))
        {
            return true;
        }

        (int leaf, int slot) = (0, 0);
        for (int high = _leaves.Count - 1; leaf < high;)
        {
            int middle = (leaf + high + 1) >> 1;
            (leaf, high) = _leaves[middle].Start.Span.SequenceCompareTo(key) <= 0 ? (middle, high) : (leaf, middle - 1);
        }

        (_, List<VersionChain> chains, int shared, List<uint> heads) = _leaves[leaf];
        uint head = HeadOf(key[shared..]);
        for (int high = heads.Count; slot < high;)
        {
            int middle = (slot + high) >> 1;
            bool isBefore =
                heads[middle] == head ? chains[middle].Key.Span.SequenceCompareTo(key) < 0 : heads[middle] < head;
            (slot, high) = isBefore ? (middle + 1, high) : (slot, middle);
        }

        _at = (leaf, slot);
        return IsAt(key);
    }

    private bool IsAt(ReadOnlySpan<byte> key) =>
        _at.Leaf < _leaves.Count && _at.Slot < Leaf.Count && Leaf[_at.Slot].Key.Span.SequenceEqual(key);

    /// <summary>Merges a leaf into the one before it if they fill at most half a leaf together.</summary>
    private void MergeIfSparse(int leaf)
    {
        if (leaf > 0 && leaf < _leaves.Count
            && _leaves[leaf - 1].Chains.Count + _leaves[leaf].Chains.Count <= LeafMax / 2)
        {
            _leaves[leaf - 1].Chains.AddRange(_leaves[leaf].Chains);
            _leaves.RemoveAt(leaf);
            SetHeads(leaf - 1);
        }
    }

    /// <param name="Shared">The length of the prefix that all keys up to the next leaf's start have in common.</param>
    /// <param name="Heads">The head of each key after that prefix, so that a search seldom has to load a key.</param>
    private readonly record struct Node(StoreKey Start, List<VersionChain> Chains, int Shared, List<uint> Heads);
}
