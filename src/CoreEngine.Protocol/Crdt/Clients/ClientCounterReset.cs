using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Clients;

/// <summary>Resets a counter as far as a client had seen it.</summary>
/// <remarks>
/// A client counts its pending increments under actor 0, as an ordered import does. Any part that actor 0 lacks was
/// counted by the importing replica, and is reset from the other actors.
/// </remarks>
internal static class ClientCounterReset
{
    /// <param name="totals">The client's reset tombstone: <c>(varint actor, added, subtracted)...</c>.</param>
    internal static void Apply(Mutation mutation, ReadOnlySpan<byte> totals)
    {
        var seen = new Dictionary<ulong, Totals>();
        var reader = new ByteReader(totals);
        while (reader.TryVarint(out ulong actor))
        {
            seen[actor] = Totals.Read(ref reader);
        }

        ByteBuffer mark = mutation.Scratch;
        mark.Clear();
        Totals pending = seen.GetValueOrDefault(0UL);
        foreach (ulong dot in SharesOf(mutation))
        {
            int slot = mutation.Store.Find(dot);
            var share = new ByteReader(mutation.Store.ValueOf(slot));
            (Totals now, Totals before) = (Totals.Read(ref share), Totals.Read(ref share));
            ulong actor = dot >> Model.Dot.SequenceBits;

            // Lower totals than the client saw mean that the actor has started again after another reset.
            bool isSeen = seen.TryGetValue(actor, out Totals known) && known.AtMost(now) == known;
            Totals start = actor == 0 ? default : isSeen ? known : before;
            Totals extra = pending.AtMost(now.Minus(start));
            pending = pending.Minus(extra);
            var reset = new Totals(start.Added + extra.Added, start.Taken + extra.Taken);
            if (isSeen || extra != default)
            {
                mark.Varint(actor);
                mark.Varint(reset.Added);
                mark.Varint(reset.Taken);
                if (reset == now)
                {
                    mutation.Remove(slot);
                }
            }
        }

        if (mark.Length > 0)
        {
            mutation.Add(mutation.Object, default, mark.Written, mark: 1);
        }
    }

    /// <summary>The dots of the actors' entries, by actor.</summary>
    private static List<ulong> SharesOf(Mutation mutation)
    {
        (DotStore store, List<ulong> dots) = (mutation.Store, []);
        for (int slot = store.FirstOf(mutation.Object); slot >= 0; slot = store[slot].NextInObject)
        {
            if (store[slot].Mark == 0)
            {
                dots.Add(store[slot].Dot);
            }
        }

        dots.Sort();
        return dots;
    }

    private readonly record struct Totals(ulong Added, ulong Taken)
    {
        /// <summary>Reads totals from validated bytes.</summary>
        internal static Totals Read(scoped ref ByteReader source) =>
            source.TryVarint(out ulong added) && source.TryVarint(out ulong taken) ? new(added, taken) : default;

        internal Totals AtMost(Totals limit) => new(ulong.Min(Added, limit.Added), ulong.Min(Taken, limit.Taken));

        internal Totals Minus(Totals other) => new(Added - other.Added, Taken - other.Taken);
    }
}
