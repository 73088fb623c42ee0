using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>A state, or a part of one, as a value: entries and the events that they reflect.</summary>
/// <remarks>Its join is the definition (Almeida, Shoker, Baquero), against which the deltas are checked.</remarks>
internal sealed class CrdtPart
{
    private readonly SortedSet<ulong> _seen = [];

    internal DotStore Store { get; } = new();

    internal static CrdtPart Of(CrdtReplica replica)
    {
        VersionVector vector = replica.State.Vector;
        return Of(
            replica.State.Store,
            from actor in Enumerable.Range(0, vector.Length)
            from sequence in Enumerable.Range(1, (int)vector[actor])
            select new Dot(actor, (ulong)sequence).Value);
    }

    internal static CrdtPart Join(params CrdtPart[] parts)
    {
        var joined = new CrdtPart();
        foreach (CrdtPart part in parts)
        {
            joined.Join(part.Store, part._seen);
        }

        return joined;
    }

    /// <summary>One part for each event: its entry, or the knowledge that it has none any more.</summary>
    internal List<CrdtPart> Decompose() => [.. _seen.Select(dot => Of(Store, [dot]))];

    internal byte[] Bytes()
    {
        var bytes = new ByteBuffer();
        foreach (ulong dot in _seen)
        {
            bytes.Varint(dot);
        }

        StateWriter.WriteAll(Store, bytes);
        return bytes.Written.ToArray();
    }

    private static CrdtPart Of(DotStore store, IEnumerable<ulong> seen)
    {
        var part = new CrdtPart();
        part.Join(store, seen);
        return part;
    }

    private void Join(DotStore store, IEnumerable<ulong> seen)
    {
        foreach (ulong dot in seen)
        {
            bool isNew = _seen.Add(dot);
            int slot = store.Find(dot);
            if (slot < 0)
            {
                _ = Store.Remove(dot);
            }
            else if (isNew)
            {
                Store.BeginCopy(store);
                Store.Copy(store, slot);
            }

            Store.Commit();
        }
    }
}
