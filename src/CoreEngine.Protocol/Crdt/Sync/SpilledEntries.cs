using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>Staged entries that wait in a file, because they may not fit in memory beside those that they replace.
/// Only their dots stay in memory.</summary>
internal sealed class SpilledEntries(IValueFile file)
{
    private readonly List<Chunk> _chunks = [];

    /// <summary>By actor, the chunk that holds each dot.</summary>
    private readonly SortedDictionary<int, DotColumn> _columns = [];
    private int _holders = 1;

    internal int Count { get; private set; }

    internal long Bytes { get; private set; }

    internal IEnumerator<(ulong Dot, int Chunk)> Rows => DotColumn.RowsOf(_columns.Values);

    internal bool Contains(ulong dot) => _columns.GetValueOrDefault(ActorOf(dot))?.Find(dot) >= 0;

    /// <param name="part">The same entries, none of which is here.</param>
    /// <returns>False if the file has no space.</returns>
    internal bool TryAdd(ReadOnlySpan<byte> entries, DotStore part)
    {
        uint address = file.Write(entries);
        if (address == 0)
        {
            return false;
        }

        foreach ((ulong dot, _) in part.Rows)
        {
            if (!_columns.TryGetValue(ActorOf(dot), out DotColumn? column))
            {
                column = _columns[ActorOf(dot)] = new DotColumn();
            }

            column.Add(dot, _chunks.Count);
            Count++;
        }

        _chunks.Add(new Chunk(address, entries.Length, Crc32C.Compute(entries), []));
        Bytes += entries.Length;
        return true;
    }

    internal bool Remove(ulong dot)
    {
        if (!Contains(dot))
        {
            return false;
        }

        int number = _columns[ActorOf(dot)].Remove(dot);
        _chunks[number] = _chunks[number] with { Removed = _chunks[number].Removed.Push(dot) };
        Count--;
        return true;
    }

    /// <summary>The present entries, loaded one chunk at a time. Any thread may enumerate them, during a
    /// <see cref="Hold"/>.</summary>
    internal IEnumerator<DotStore> Read() => LoadEach([.. _chunks]);

    /// <summary>Keeps the file open until one more <see cref="Release"/>.</summary>
    internal void Hold() => _holders++;

    internal void Release()
    {
        if (--_holders == 0)
        {
            file.Dispose();
        }
    }

    private static int ActorOf(ulong dot) => (int)(dot >> Dot.SequenceBits);

    private IEnumerator<DotStore> LoadEach(Chunk[] chunks)
    {
        foreach (Chunk chunk in chunks)
        {
            yield return Load(chunk);
        }
    }

    private DotStore Load(Chunk chunk)
    {
        byte[] bytes = new byte[chunk.Length];
        file.Read(chunk.Address, chunk.Checksum, bytes);
        var part = new DotStore();
        bool read = StateReader.TryReadAll(bytes, part);
        Invariant.Holds(read);
        foreach (ulong dot in chunk.Removed)
        {
            _ = part.Remove(dot);
        }

        part.Commit();
        return part;
    }

    private sealed record Chunk(uint Address, int Length, uint Checksum, ImmutableStack<ulong> Removed);
}
