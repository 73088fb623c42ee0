using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>A state, or a part of one, as a value: entries and the events that they reflect.</summary>
internal sealed class CrdtPart
{
    internal DotStore Store { get; } = new();

    internal CausalContext Context { get; private init; } = new();

    internal static CrdtPart Of(CrdtReplica replica)
    {
        var part = new CrdtPart();
        part.Join(replica.State.Store, new CausalContext(replica.State.Vector));
        return part;
    }

    internal static CrdtPart Join(params CrdtPart[] parts)
    {
        var joined = new CrdtPart();
        foreach (CrdtPart part in parts)
        {
            joined.Join(part.Store, part.Context);
        }

        return joined;
    }

    /// <summary>One part for each event: its entry, or the knowledge that it has none any more.</summary>
    internal List<CrdtPart> Decompose()
    {
        var parts = new List<CrdtPart>();
        for (int actor = 0; actor < Context.Vector.Length; actor++)
        {
            for (ulong sequence = 1; sequence <= Context.Vector[actor]; sequence++)
            {
                ulong dot = new Dot(actor, sequence).Value;
                var part = new CrdtPart();
                part.Context.Add(dot);
                int slot = Store.Find(dot);
                if (slot >= 0)
                {
                    var path = new ByteBuffer();
                    Store.Objects.WritePath(Store[slot].Object, path);
                    int row = part.Store.Objects.Open(path.Written);
                    _ = part.Store.Add(dot, row, Store.ElementOf(slot), Store.ValueOf(slot), Store[slot].Mark);
                    part.Store.Commit();
                }

                parts.Add(part);
            }
        }

        return parts;
    }

    internal byte[] Bytes()
    {
        var bytes = new ByteBuffer();
        Context.Vector.Write(bytes);
        foreach ((ulong first, ulong last) in Context.Runs)
        {
            bytes.Varint(first);
            bytes.Varint(last);
        }

        StateWriter.WriteAll(Store, bytes);
        return bytes.Written.ToArray();
    }

    private void Join(DotStore store, CausalContext context)
    {
        Store.Join(store, Context, context);
        Context.Join(context);
    }
}
