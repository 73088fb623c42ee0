using System;
using System.Buffers;
using System.Linq;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Recipes.Storage;

/// <summary>One chunk of a range.</summary>
/// <param name="Chunk">For <see cref="GroupStore.Import"/>.</param>
/// <param name="Next">The cursor of the next chunk, or null after the last.</param>
internal readonly record struct ExportedChunk(ReadOnlyMemory<byte> Chunk, byte[]? Next);

/// <summary>Builds one chunk of a range that the group no longer serves: versions, then locks, then decisions.
/// </summary>
internal sealed class RangeExport(StoreState state, KeyRange range, int maxBytes)
{
    private readonly StoreChunk _chunk = new(state.Clock, state.Versions.Horizon, state.Decisions.Floor, state.Pins);

    private enum Phase : byte
    {
        Versions,
        Locks,
        Decisions,
    }

    private bool IsFull => _chunk.HasRecords && _chunk.Bytes.Length >= maxBytes;

    /// <returns>Null if the cursor is malformed.</returns>
    internal ExportedChunk? Run(ReadOnlySpan<byte> cursor)
    {
        var reader = new WireReader(cursor);
        Cursor from = cursor.IsEmpty
            ? new Cursor(Phase.Versions, new RequestId(range.Start, 0, 0))
            : new Cursor((Phase)reader.ReadVarint((ulong)Phase.Decisions), reader.ReadId());
        if (!reader.IsComplete)
        {
            return null;
        }

        Cursor? next = from.Phase switch
        {
            Phase.Versions => AddVersions(from.At.Anchor, from.At.Timestamp) ?? AddLocks(0) ?? AddDecisions(null),
            Phase.Locks => AddLocks((int)ulong.Min(from.At.Nonce, int.MaxValue)) ?? AddDecisions(null),
            _ => AddDecisions(from.At),
        };
        return new ExportedChunk(_chunk.Bytes, next?.Encode());
    }

    /// <param name="first">The key to continue with.</param>
    /// <param name="exported">The timestamp of its last exported version, or 0.</param>
    private Cursor? AddVersions(StoreKey first, ulong exported)
    {
        // If the last exported version was collected, a tombstone after it may be gone too. Without the reset, the
        // target would keep the deleted value.
        if (exported != 0 && (state.Versions.Chains.Find(first)?.CountUpTo(exported) ?? 0) == 0)
        {
            _chunk.Reset(first);
        }

        foreach (VersionChain chain in state.Versions.Chains.In(range.Intersect(new KeyRange(first, null))))
        {
            for (int i = chain.Key == first ? chain.CountUpTo(exported) : 0; i < chain.Versions.Count; i++)
            {
                if (IsFull)
                {
                    ulong last = i == 0 ? 0 : chain.Versions[i - 1].Timestamp;
                    return new Cursor(Phase.Versions, new RequestId(chain.Key, last, 0));
                }

                _chunk.Add(chain.Key, chain.Versions[i]);
            }
        }

        return null;
    }

    /// <remarks>Locks are not collected, and those in the range cannot be resolved, so counting them is safe.</remarks>
    private Cursor? AddLocks(int exported)
    {
        foreach (KeyLock held in state.Locks.In(range)
            .Select(held => held with { Range = held.Range.Intersect(range) }).Distinct().Skip(exported))
        {
            if (IsFull)
            {
                return new Cursor(Phase.Locks, new RequestId(default, 0, (ulong)exported));
            }

            _chunk.Add(held);
            exported++;
        }

        return null;
    }

    private Cursor? AddDecisions(RequestId? first)
    {
        foreach (Decision decision in state.Decisions.In(range, first))
        {
            if (IsFull)
            {
                return new Cursor(Phase.Decisions, decision.Id);
            }

            _chunk.Add(decision);
        }

        return null;
    }

    /// <param name="Phase">What is being exported.</param>
    /// <param name="At">Versions: a key and a timestamp. Locks: a count, in the nonce. Decisions: the next ID.</param>
    private readonly record struct Cursor(Phase Phase, RequestId At)
    {
        internal byte[] Encode()
        {
            var writer = new ArrayBufferWriter<byte>();
            writer.WriteByte((byte)Phase);
            writer.WriteId(At);
            return writer.WrittenSpan.ToArray();
        }
    }
}
