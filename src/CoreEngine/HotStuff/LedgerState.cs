using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;
using CoreEngine.Recovery;

namespace CoreEngine.HotStuff;

/// <summary>The replicated protocol state after a committed block. Block markers and snapshots store it.</summary>
/// <remarks>
/// <c>u64 tag | varint epoch, epochIndex, termOffset, stamp | bytes roster | bytes core</c>, then <c>bytes approval</c>
/// for each member and <c>varint replica</c> for each removed one. It is identical on all honest replicas.
/// </remarks>
internal sealed class LedgerState(Roster roster)
{
    /// <summary>How far 0.2.0 raised the terms of a restored group.</summary>
    private const ulong FixedTermGap = 1UL << 32;

    private readonly ByteBuffer _core = new();

    /// <summary>The next block is the first after a restore. No marker is written in this state.</summary>
    private bool _beginsHistory;

    /// <summary>By member index, the digest of the roster that the member has approved, or default.</summary>
    private Digest[] _approvals = new Digest[roster.Ring.Count];

    /// <summary>Any thread. The array is replaced, never changed.</summary>
    internal Approval[] Approvals { get; private set; } = [];

    internal Roster Roster { get; private set; } = roster;

    internal KeyRing Ring => Roster.Ring;

    /// <summary>The first log index of the epoch.</summary>
    internal ulong EpochIndex { get; private set; } = Configuration.FirstEpoch;

    /// <summary>Added to the core's terms, which restart in each epoch, so that log terms never decrease.</summary>
    internal ulong TermOffset { get; private set; }

    /// <summary>The members that this epoch removed. They may fetch the log up to its start.</summary>
    internal List<uint> Removed { get; private set; } = [];

    internal ulong Stamp { get; private set; }

    /// <summary>What a core resumes from. Empty at the start of an epoch.</summary>
    internal ReadOnlySpan<byte> Core => _core.Written;

    internal static LedgerState Initial(KeyRing ring) =>
        new(new Roster(ring, [.. ring.Members.Select(static _ => string.Empty)]));

    /// <summary>The state after a snapshot from a backup.</summary>
    internal static LedgerState Restored(KeyRing genesis, RestorePoint point, in SnapshotManifest snapshot) =>
        new(Roster.Read(genesis, point.Epoch, Initial(genesis).Roster.Encoded)!)
        {
            TermOffset = snapshot.Term + (point.BeginsHistory ? 0 : FixedTermGap),
            _beginsHistory = point.BeginsHistory,
            Stamp = snapshot.Timestamp,
        };

    /// <param name="known">Any ring of the same group.</param>
    /// <returns>Null if the bytes are malformed.</returns>
    internal static LedgerState? Read(KeyRing known, ReadOnlySpan<byte> source)
    {
        if (!source.StartsWith(ConfigurationSection.OpaqueTag))
        {
            return null;
        }

        var reader = new ByteReader(source[ConfigurationSection.OpaqueTag.Length..]);
        if (!reader.TryVarint(out ulong epoch) || !reader.TryVarint(out ulong epochIndex)
            || !reader.TryVarint(out ulong termOffset) || !reader.TryVarint(out ulong stamp)
            || !reader.TryBytes(Roster.BytesMax, out ReadOnlySpan<byte> members)
            || !reader.TryBytes(source.Length, out ReadOnlySpan<byte> core)
            || Roster.Read(known, epoch, members) is not { } read)
        {
            return null;
        }

        var state = new LedgerState(read) { EpochIndex = epochIndex, TermOffset = termOffset };
        state.Advance(core, stamp);
        return state.TryReadLists(ref reader) ? state : null;
    }

    /// <summary>Finds the epoch and its encoded roster, for tools that have no keys.</summary>
    internal static bool TryReadRoster(ReadOnlySpan<byte> source, out ulong epoch, out ReadOnlySpan<byte> members)
    {
        ReadOnlySpan<byte> tag = ConfigurationSection.OpaqueTag;
        var reader = new ByteReader(source.StartsWith(tag) ? source[tag.Length..] : default);
        members = default;
        return reader.TryVarint(out epoch) && reader.TryVarint(out _) && reader.TryVarint(out _)
            && reader.TryVarint(out _) && reader.TryBytes(Roster.BytesMax, out members);
    }

    internal void Write(ByteBuffer target)
    {
        target.Raw(ConfigurationSection.OpaqueTag);
        target.Varint(Ring.Epoch);
        target.Varint(EpochIndex);
        target.Varint(TermOffset);
        target.Varint(Stamp);
        target.Bytes(Roster.Encoded);
        target.Bytes(Core);
        Span<byte> digest = stackalloc byte[Digest.Bytes];
        foreach (Digest approval in _approvals)
        {
            approval.Write(digest);
            target.Bytes(digest[..(approval == default ? 0 : Digest.Bytes)]);
        }

        foreach (uint replica in Removed)
        {
            target.Varint(replica);
        }
    }

    /// <summary>The log term of the next block. The first after a restore or format chooses the history, because its
    /// timestamp is the first thing on which the replicas agree and two restores differ.</summary>
    internal ulong TermOf(ulong blockTerm, long timestampNs, bool isFormatted)
    {
        _beginsHistory |= isFormatted;
        TermOffset = _beginsHistory ? HistoryTerms.FirstTerm(timestampNs, TermOffset, (ulong)timestampNs) : TermOffset;
        _beginsHistory = false;
        return TermOffset + blockTerm;
    }

    internal void Advance(ReadOnlySpan<byte> core, ulong stamp)
    {
        _core.Clear();
        _core.Raw(core);
        Stamp = stamp;
    }

    internal bool HasApproval(uint replica) => Ring.IndexOf(replica) is >= 0 and var i && _approvals[i] != default;

    /// <summary>Encodes an approval: <c>varint epoch | roster</c>. It counts only in this epoch.</summary>
    internal ReadOnlySpan<byte> ApprovalOf(Roster next)
    {
        var buffer = new ByteBuffer();
        buffer.Varint(Ring.Epoch);
        buffer.Raw(next.Encoded);
        return buffer.Written;
    }

    /// <summary>Replaces a member's approval. Approving the current roster withdraws it.</summary>
    /// <returns>The next roster once f + 1 members, and so an honest one, have approved it.</returns>
    internal Roster? Approve(uint origin, ReadOnlySpan<byte> approval)
    {
        var reader = new ByteReader(approval);
        if (!reader.TryVarint(out ulong epoch) || epoch != Ring.Epoch)
        {
            return null;
        }

        Digest digest = reader.Rest.SequenceEqual(Roster.Encoded) ? default : Digest.Of(reader.Rest);
        _approvals[Ring.IndexOf(origin)] = digest;
        Publish(origin, digest, reader.Rest.ToArray());
        bool isApproved = digest != default && _approvals.AsSpan().Count(digest) > Ring.Faults;
        return isApproved ? Roster.Read(Ring, epoch + 1, reader.Rest) : null;
    }

    internal void BeginEpoch(Roster next, ulong firstIndex, ulong lastTerm)
    {
        Removed = [.. Ring.Members.Select(static key => key.Replica).Where(id => next.Ring.IndexOf(id) < 0)];
        (Roster, EpochIndex, TermOffset) = (next, firstIndex, lastTerm);
        (_approvals, Approvals) = (new Digest[next.Ring.Count], []);
        _core.Clear();
    }

    private void Publish(uint replica, Digest digest, byte[] list) => Approvals =
    [
        .. Approvals.Where(other => other.Replica != replica).Append(new(replica, digest, list))
            .Where(static each => each.Digest != default).OrderBy(static each => each.Replica),
    ];

    private bool TryReadLists(ref ByteReader reader)
    {
        for (int i = 0; i < _approvals.Length; i++)
        {
            if (!reader.TryBytes(Digest.Bytes, out ReadOnlySpan<byte> digest) || digest.Length % Digest.Bytes != 0)
            {
                return false;
            }

            _approvals[i] = digest.IsEmpty ? default : Digest.Read(digest);
            Publish(Ring[i].Replica, _approvals[i], []);
        }

        while (!reader.IsAtEnd)
        {
            if (!reader.TryVarint(out ulong replica) || replica > uint.MaxValue || Removed.Count == Limits.ReplicasMax)
            {
                return false;
            }

            Removed.Add((uint)replica);
        }

        return true;
    }
}

/// <summary>A member's standing approval. Its list is not stored, so it is empty after a restart.</summary>
internal sealed record Approval(uint Replica, Digest Digest, byte[] List);
