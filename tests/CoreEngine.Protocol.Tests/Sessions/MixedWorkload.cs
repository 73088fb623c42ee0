using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Tests.Sessions;

/// <summary>A fixed log of keys and sessions with retries, mixed retentions, pauses and a capacity that rises.
/// </summary>
internal static class MixedWorkload
{
    internal const int Entries = 200_000;

    internal static IEnumerable<SessionEntry[]> Batches(bool isSigned, bool isMixed) =>
        Enumerable.Range(1, Entries).Select(i => Entry((ulong)i, isSigned, isMixed)).Chunk(50);

    internal static byte[] Reply(ulong index) =>
        [.. Enumerable.Repeat((byte)(index % 251), index % 499 == 0 ? 20_000 : (int)(Draw(index, 0) % 120))];

    /// <returns>A hash of the decisions, and of the replies that repeats get.</returns>
    internal static ulong Apply(SessionTable table, SessionEntry[] batch, Func<ulong, byte[]> reply)
    {
        SessionDecision[] decisions = [.. batch.Select(entry => table.Take(entry))];
        ulong hash = 0;
        foreach ((SessionEntry entry, SessionDecision decision) in batch.Zip(decisions))
        {
            hash = StateHash.Of(hash, (ulong)decision.Verdict, decision.Index, decision.Term, 0);
            if (decision.Verdict == SessionVerdict.Fresh)
            {
                table.RecordReply(entry, reply(entry.Index));
            }
            else if (decision.Verdict == SessionVerdict.Repeat
                && table.TryFindReply(entry.Identity, out ReplyRing ring, out ulong position, out int length))
            {
                byte[] cached = new byte[length];
                ring.CopyTo(position, cached);
                hash = StateHash.Of(hash, Model.Crc32C.Compute(cached), 0, 0, 0);
            }
        }

        return hash;
    }

    private static SessionEntry Entry(ulong index, bool isSigned, bool isMixed)
    {
        ulong nowMs = 1_000_000 + (index / 4) + (index > 170_000 ? 100_000UL : 0);
        ulong key = Draw(index, 1) % 8 == 0 ? index - (Draw(index, 2) % ulong.Min(index, 40_000)) : index;
        uint seconds = isMixed && Draw(key, 3) % 16 == 0 ? 30u : isMixed ? 2u : 12u;
        uint entries = isMixed && Draw(key, 4) % 64 == 0 ? 50_000u : 0;
        var identity = EntryIdentity.OfKey(key * 3, key, seconds, entries, sweeps: index > 30_000);
        identity = index <= 2 ? EntryIdentity.OfControl(SessionControl.Open, 0, 600_000)
            : index % 20 == 0 ? EntryIdentity.OfSession(1 + (index / 20 % 2), (index / 40) + (Draw(index, 5) % 300))
            : isSigned || index > 60_000 ? identity.WithKeyScale(isSigned ? 1 : (int)(index / 60_000))
            : identity;
        (uint signer, ulong fingerprint) = isSigned ? (1 + (uint)(Draw(index, 6) % 3), ~key) : (0, 0);
        return new SessionEntry(index, 1 + (index / 9000), nowMs << 16, identity, (uint)key, signer, fingerprint);
    }

    private static ulong Draw(ulong index, ulong purpose) => StateHash.Of(index, purpose, 0, 0, 0);
}
