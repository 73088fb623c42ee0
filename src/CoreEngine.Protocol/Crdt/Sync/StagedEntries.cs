using System;
using System.Collections.Generic;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>The entries of a state transfer. Each is in the store or in the file, and which never affects a result.
/// </summary>
internal sealed class StagedEntries(ValuePlacement? placement)
{
    internal DotStore Store { get; } = new() { Placement = placement };

    internal SpilledEntries? Spilled { get; private set; }

    internal int Count => Store.Count + (Spilled?.Count ?? 0);

    internal long SpilledBytes => Spilled?.Bytes ?? 0;

    internal IEnumerator<ulong> Dots()
    {
        foreach ((ulong dot, _) in Store.Rows)
        {
            yield return dot;
        }

        if (Spilled is null)
        {
            yield break;
        }

        foreach ((ulong dot, _) in Spilled.Rows)
        {
            yield return dot;
        }
    }

    /// <summary>All entries, in stores that are loaded one at a time.</summary>
    internal IEnumerator<DotStore> Parts()
    {
        yield return Store;
        if (Spilled is null)
        {
            yield break;
        }

        foreach (DotStore part in Spilled.Read())
        {
            yield return part;
        }
    }

    internal bool Contains(ulong dot) => Store.Find(dot) >= 0 || Spilled?.Contains(dot) == true;

    internal bool Remove(ulong dot)
    {
        bool wasHere = Store.Remove(dot) || Spilled?.Remove(dot) == true;
        Store.Commit();
        return wasHere;
    }

    internal void RemoveWhere(Func<ulong, bool> isMeant)
    {
        List<ulong> meant = [];
        foreach (ulong dot in Dots())
        {
            if (isMeant(dot))
            {
                meant.Add(dot);
            }
        }

        meant.ForEach(dot => Remove(dot));
    }

    /// <summary>Adds a chunk of a <see cref="StateWriter"/>, whose entries replace those with the same dots.</summary>
    /// <param name="own">The document's entries. If they are large, the chunk goes to the file.</param>
    /// <returns>False if it is malformed.</returns>
    internal bool TryAdd(ReadOnlySpan<byte> chunk, DotStore own)
    {
        if (own.Count > 0 && own.BytesReserved >= placement?.ResidentBytes)
        {
            Spilled ??= new SpilledEntries(placement.Open());
        }

        if (Spilled is null || chunk.IsEmpty)
        {
            return StateReader.TryReadAll(chunk, Store);
        }

        var part = new DotStore();
        if (!StateReader.TryReadAll(chunk, part))
        {
            return false;
        }

        foreach ((ulong dot, _) in part.Rows)
        {
            _ = Remove(dot);
        }

        return Spilled.TryAdd(chunk, part) || StateReader.TryReadAll(chunk, Store);
    }

    /// <summary>Moves all entries into <see cref="Store"/>.</summary>
    internal void Load()
    {
        if (Spilled is null)
        {
            return;
        }

        foreach (DotStore part in Spilled.Read())
        {
            Store.BeginCopy(part);
            foreach ((_, int slot) in part.Rows)
            {
                Store.Copy(part, slot);
            }

            Store.Commit();
        }

        Spilled.Release();
        Spilled = null;
    }

    /// <summary>Closes the files, once no snapshot reads them.</summary>
    internal void Abandon()
    {
        Store.Abandon();
        Spilled?.Release();
    }
}
