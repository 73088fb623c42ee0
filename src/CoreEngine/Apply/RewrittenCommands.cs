using System;
using System.Collections.Generic;
using System.Threading;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Apply;

/// <summary>Remembers the checksums of raw commands that this replica rewrote before it proposed them. Thread-safe.
/// </summary>
/// <remarks>0.2.0 stored such a command as it was, so its retry would seem to differ. Either way the state machine does
/// not see the retry, so only the receipt depends on this.</remarks>
/// <param name="respell">Gives a command with the other spelling of its strings, or null.</param>
internal sealed class RewrittenCommands(ITypedMachine machine, Func<ReadOnlySpan<byte>, byte[]?> respell)
{
    private const int CountMax = Limits.ProposalsMax;

    private readonly Lock _lock = new();
    private readonly Dictionary<(ulong, ulong, uint Rewritten), (uint Crc, SessionEntry Signed)> _originals = [];

    internal void Add(in EntryIdentity identity, ReadOnlySpan<byte> original, ReadOnlySpan<byte> rewritten)
    {
        lock (_lock)
        {
            if (_originals.Count == CountMax)
            {
                _originals.Clear();
            }

            _originals[(identity.First, identity.Second, Crc32C.Compute(rewritten))] =
                (Crc32C.Compute(original), default(SessionEntry).SignedBy(0, original));
        }
    }

    /// <summary>Returns an entry as a replica would have proposed it on the other side of the point at which the group
    /// began to write compact strings, or null. That point follows its secret. HotStuff has none.</summary>
    internal SessionEntry? Respelled(in SessionEntry seen, in Entry entry) =>
        seen.Signer == 0 && machine.Rules.Secret is not null
        && respell((entry.Flags & EntryFlags.Packed) == 0 ? entry.Payload : DecompressedCommands.ToArray(entry.Payload))
            is { } other
        ? seen with { Checksum = Crc32C.Compute(other) }
        : null;

    /// <summary>Returns an entry as it would be without the rewriting, or null if there was none.</summary>
    /// <param name="crc">The CRC-32C of the entry's command.</param>
    internal SessionEntry? OriginalOf(in SessionEntry entry, uint crc)
    {
        lock (_lock)
        {
            return !_originals.TryGetValue((entry.Identity.First, entry.Identity.Second, crc), out var original) ? null
                : entry.Signer == 0 ? entry with { Checksum = original.Crc }
                : entry with { Checksum = original.Signed.Checksum, Fingerprint = original.Signed.Fingerprint };
        }
    }
}
