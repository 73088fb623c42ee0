using System;
using System.Collections.Generic;
using System.Numerics;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Checkpoints;

/// <summary>The replicated state behind checkpoints: the Merkle history, the signers and their votes.</summary>
/// <remarks>Requests and votes are log entries, so this state is a function of the committed log. Replay and snapshots
/// recover it, and it needs no storage, retransmission or protocol support of its own.</remarks>
internal sealed class CheckpointLedger(KeyRing genesis, bool isByzantine)
{
    private const ulong FormatVersion = 1;

    /// <summary>HotStuff only: who has voted for a new chain since the last snapshot, which stores no votes.</summary>
    private HashSet<uint>? _restartVotes;

    /// <summary>HotStuff only: finds the members' encoded keys in the record that ends a block.</summary>
    internal Func<ReadOnlySpan<byte>, ReadOnlySpan<byte>>? RingAt { get; init; }

    /// <summary>This process has seen HotStuff's members start a new chain, which 0.2.0 would not replay.</summary>
    internal bool HasRestartedChain { get; private set; }

    /// <summary>The section of a snapshot from a backup: the history starts after it, with the initial keys.</summary>
    internal static ReadOnlySpan<byte> NewHistory => [0];

    /// <summary>Null after a snapshot without a ledger, until a <see cref="CheckpointAction.Reset"/>.</summary>
    internal HistoryTree? History { get; private set; } = new(1);

    internal SignerSet Signers { get; private set; } = new(new SignerChain(genesis), genesis);

    /// <summary>The current signers' newest checkpoint without a snapshot.</summary>
    internal CheckpointRound? Round { get; private set; }

    /// <summary>The current signers' newest checkpoint with a snapshot.</summary>
    internal CheckpointRound? SnapshotRound { get; private set; }

    /// <summary>A bitmap of the members that are ready for the next snapshot.</summary>
    internal ulong SnapshotRequests { get; private set; }

    /// <summary>A command follows the newest checkpoint.</summary>
    internal bool HasNewCommands { get; private set; }

    /// <summary>Malformed or forged entries seen by this process.</summary>
    internal long Rejected { get; private set; }

    /// <summary>Changes whenever anything but the history does. Local to this process.</summary>
    internal long Revision { get; private set; }

    internal bool IsByzantine => isByzantine;

    internal ulong RoundIndex => Round?.Own.Index ?? 0;

    internal ulong SnapshotIndex => SnapshotRound?.Own.Index ?? 0;

    /// <summary>Applies committed records, stopping after one that raises <see cref="Revision"/>.</summary>
    /// <returns>The number of bytes consumed.</returns>
    internal int Append(ReadOnlySpan<byte> records, out int count)
    {
        int length = 0;
        long revision = Revision;
        for (count = 0; length < records.Length && revision == Revision; count++)
        {
            ReadOnlySpan<byte> rest = records[length..];
            LeafItem kind = LeafItem.Internal;
            length += History is { } history ? history.Add(rest, out kind) : RecordHeader.SizeAt(rest, out _);
            if (kind != LeafItem.Internal)
            {
                HasNewCommands = true;
                length += History!.Tail.AddCommands(records[length..], out int following);
                count += following;
            }
            else if (Execute(rest))
            {
                Revision++;
            }
        }

        return length;
    }

    /// <summary>Returns the ledger's section of a snapshot, which is identical on all replicas.</summary>
    internal ReadOnlyMemory<byte> Capture()
    {
        if (History is null)
        {
            return default;
        }

        var target = new ByteBuffer();
        target.Varint(FormatVersion);
        History.Write(target);
        Signers.Write(target);
        foreach (CheckpointRound? round in (ReadOnlySpan<CheckpointRound?>)[Round, SnapshotRound])
        {
            target.Varint(round is null ? 0 : 1UL);
            round?.Write(target);
        }

        target.Varint(SnapshotRequests);
        target.Varint(HasNewCommands ? 1UL : 0);
        return target.Memory;
    }

    /// <summary>Replaces the ledger with that of the snapshot at an index. After a failure it is unusable.</summary>
    internal bool TryRestore(ReadOnlySpan<byte> section, ulong index)
    {
        Revision++;
        Reset(section.SequenceEqual(NewHistory) ? new HistoryTree(index + 1) : null);
        if (section.IsEmpty || History is not null)
        {
            return !isByzantine || History is not null;
        }

        var reader = new FieldReader(section);
        if (reader.Number() != FormatVersion
            || HistoryTree.Read(ref reader) is not { } history
            || SignerSet.Read(ref reader, genesis.Scheme) is not { } signers)
        {
            return false;
        }

        History = history;
        Signers = signers;
        Round = reader.Flag() ? CheckpointRound.Read(ref reader, signers.Chain, signers.Ring) : null;
        SnapshotRound = reader.Flag() ? CheckpointRound.Read(ref reader, signers.Chain, signers.Ring) : null;
        SnapshotRequests = reader.Number();
        HasNewCommands = reader.Flag();
        return reader.IsComplete && history.Tail.Next - 1 == index;
    }

    /// <returns>True if the entry changed something that the engine acts on.</returns>
    private bool Execute(ReadOnlySpan<byte> record)
    {
        _ = EntryCodec.TryRead(RecordHeader.Read(record), record, out Entry entry);
        if ((entry.Flags & EntryFlags.NoOp) != 0)
        {
            return EndBlock(record);
        }

        if (entry.Identity is not { Kind: EntryFlags.SessionControl, Control: SessionControl.Checkpoint })
        {
            return false;
        }

        var reader = new FieldReader(entry.Payload);
        var action = (CheckpointAction)reader.Number(byte.MaxValue);
        uint replica = (uint)reader.Number(uint.MaxValue);
        ulong basis = reader.Number();
        ReadOnlySpan<byte> body = reader.Bytes(Signature.Bytes + SignerChain.RingBytesMax);
        bool isAllowed = !isByzantine || (replica == entry.Origin.Replica
            && action is <= CheckpointAction.Endorse or CheckpointAction.ReplaceSigners);
        if (!reader.IsComplete || !isAllowed)
        {
            return Reject();
        }

        if (action == CheckpointAction.Reset)
        {
            Reset(new HistoryTree(RecordHeader.IndexOf(record) + 1));
            return true;
        }

        if (isByzantine && action == CheckpointAction.ReplaceSigners)
        {
            return VoteForRestart(replica, basis, body);
        }

        return History is not null && Dispatch(action, Signers.Ring.IndexOf(replica), basis, body, record);
    }

    private bool EndBlock(ReadOnlySpan<byte> record)
    {
        if (BitOperations.PopCount(SnapshotRequests) >= Signers.Ring.Quorum)
        {
            // HotStuff can resume only at the end of a block, which this entry marks.
            SnapshotRequests = 0;
            SnapshotRound = NewRound(record);
            _restartVotes = null;
            return true;
        }

        return _restartVotes is not null && RingAt is not null && TryRestartChain(RingAt(record), _restartVotes);
    }

    private bool VoteForRestart(uint replica, ulong basis, ReadOnlySpan<byte> body)
    {
        if (!body.IsEmpty)
        {
            return Reject();
        }

        if (basis == Signers.Ring.Epoch)
        {
            _restartVotes ??= [];
            _ = _restartVotes.Add(replica);
        }

        return false;
    }

    /// <summary>Needs the vote of every member, which also shows that none runs 0.2.0 and ignores this rule.</summary>
    private bool TryRestartChain(ReadOnlySpan<byte> ring, HashSet<uint> votes)
    {
        for (int offset = 1; offset < ring.Length; offset += MemberKey.Bytes)
        {
            if (!votes.Contains(MemberKey.Read(ring[offset..]).Replica))
            {
                return false;
            }
        }

        bool isRestarted = Digest.Of(ring) != Signers.Ring.Digest && HandOver(Signers.Replace(ring));
        HasRestartedChain |= isRestarted;
        return isRestarted;
    }

    private bool Dispatch(
        CheckpointAction action, int member, ulong basis, ReadOnlySpan<byte> body, ReadOnlySpan<byte> record) =>
        action switch
        {
            CheckpointAction.Request => Request(basis, record),
            CheckpointAction.SnapshotRequest => RequestSnapshot(member, basis),
            CheckpointAction.Vote => Vote(member, basis, body),
            CheckpointAction.Endorse => Endorse(member, basis, body),
            CheckpointAction.Announce => Announce(body),
            CheckpointAction.ReplaceSigners => basis == Signers.Ring.Epoch && HandOver(Signers.Replace(body)),
            _ => Reject(),
        };

    private bool Request(ulong basis, ReadOnlySpan<byte> record)
    {
        if (basis != RoundIndex || Round is { Certificate: null })
        {
            return false;
        }

        Round = NewRound(record);
        HasNewCommands = false;
        return true;
    }

    private bool RequestSnapshot(int member, ulong basis)
    {
        ulong before = SnapshotRequests;
        SnapshotRequests |= isByzantine && member >= 0 && basis == SnapshotIndex ? 1UL << member : 0;
        return SnapshotRequests != before;
    }

    private bool Vote(int member, ulong basis, ReadOnlySpan<byte> body)
    {
        CheckpointRound? round = basis == RoundIndex ? Round : basis == SnapshotIndex ? SnapshotRound : null;
        if (round is null || member < 0 || round.HasVoted(member))
        {
            return false;
        }

        var reader = new FieldReader(body);
        var vote = CheckpointVote.Read(ref reader);
        if (!reader.IsComplete || vote.Checkpoint.Index != basis)
        {
            return Reject();
        }

        Rejected += round.Add(member, vote) ? 0 : 1;
        return true;
    }

    private bool Endorse(int member, ulong basis, ReadOnlySpan<byte> body) => body.Length <= Signature.Bytes
        ? Reject()
        : member >= 0 && basis == Signers.Ring.Epoch
            && HandOver(Signers.Endorse(member, body[Signature.Bytes..], body[..Signature.Bytes], isByzantine));

    private bool Announce(ReadOnlySpan<byte> body)
    {
        if (body.Length != MemberKey.Bytes)
        {
            return Reject();
        }

        Signers.Announce(MemberKey.Read(body));
        return true;
    }

    private bool HandOver(SignerSet next)
    {
        if (next == Signers)
        {
            return false;
        }

        Signers = next;
        _restartVotes = null;
        HasNewCommands |= Round is { Certificate: null };
        Round = null;
        SnapshotRound = null;
        SnapshotRequests = 0;
        return true;
    }

    private void Reset(HistoryTree? history)
    {
        History = history;
        _ = HandOver(new SignerSet(new SignerChain(genesis), genesis));
        HasNewCommands = false;
    }

    private CheckpointRound NewRound(ReadOnlySpan<byte> record)
    {
        TreeVersion version = History!.Version();
        var header = RecordHeader.Read(record);
        var own = new Checkpoint(
            isByzantine, header.Index, header.Term, EntryCodec.StampOf(record), History.RootOf(version));
        return new CheckpointRound(Signers.Chain, Signers.Ring, own, version);
    }

    private bool Reject()
    {
        Rejected++;
        return false;
    }
}
