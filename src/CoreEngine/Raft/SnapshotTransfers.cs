using System;
using System.Numerics;
using CoreEngine.Context;
using CoreEngine.IO.Snapshots;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Wire;
using CoreEngine.Releases;
using CoreEngine.Snapshots;

namespace CoreEngine.Raft;

/// <summary>One group's incoming and outgoing snapshot transfers. Shard's thread only.</summary>
internal sealed class SnapshotTransfers(ShardContext shard, GroupRuntime group, IRaftCore core) : ISnapshotTransfer
{
    /// <summary>Replaced on each change. Unlike a list, an empty array costs an idle group nothing.</summary>
    private SnapshotSender[] _sending = [];
    private SnapshotReceiver? _receiving;

    public bool IsBusy => _sending.Length > 0 || _receiving is not null;

    public ulong SlowestNeed => core.SlowestNeed();

    /// <summary>The index of the oldest snapshot whose transfer is making progress.</summary>
    public ulong OldestSent
    {
        get
        {
            ulong oldest = ulong.MaxValue;
            foreach (SnapshotSender sending in _sending)
            {
                oldest = sending.IsMoving ? ulong.Min(oldest, sending.File.Manifest.Index) : oldest;
            }

            return oldest;
        }
    }

    public long Deadline
    {
        get
        {
            long deadline = long.MaxValue;
            foreach (SnapshotSender sending in _sending)
            {
                deadline = long.Min(deadline, sending.Deadline);
            }

            return deadline;
        }
    }

    /// <summary>Handles an InstallSnapshot frame that the core has accepted.</summary>
    internal void OnChunk(in FrameHeader header, ReadOnlySpan<byte> source)
    {
        if (!InstallSnapshotBody.TryRead(source, out InstallSnapshotBody body, out ReadOnlySpan<byte> payload))
        {
            shard.Counters.MessagesMalformed++;
            return;
        }

        if (group.Snapshots.IsInstalling)
        {
            // The whole file is here. The acknowledgement follows once the state machine has restored it.
            Reply(header, body.Identity, body.Identity.FileBytes, body.Identity.FileBytes);
            return;
        }

        if (_receiving is not null && _receiving.Identity != body.Identity)
        {
            // A different snapshot. The partial file must be deleted first; the leader will retry.
            _receiving.Abort();
            return;
        }

        if (_receiving is null && !TryBegin(body, payload))
        {
            return;
        }

        _receiving!.RecordLeader(header);
        if (body.Offset > 0)
        {
            _receiving.Take(body.Offset, payload);
        }
    }

    /// <summary>Reports progress, and echoes the last frame's mark: see <see cref="SnapshotSender"/>.</summary>
    internal void Reply(in FrameHeader last, in SnapshotIdentity snapshot, long written, long received)
    {
        (ulong incarnation, ushort flags) = core.ReplyIdentity;
        Span<byte> body = shard.Scratch.AsSpan(0, InstallReplyBody.Bytes);
        new InstallReplyBody(snapshot, incarnation, written).Write(body);
        const byte Type = (byte)MessageType.InstallReply;
        var frame = new FrameHeader(
            Type, flags, group.Id, shard.Replica, last.From, last.Term, last.Sequence, (ulong)received);
        _ = shard.TrySend(Lane.Control, frame, body);
    }

    /// <summary>Handles an InstallReply that the core has accepted.</summary>
    internal void OnReply(in FrameHeader header, ReadOnlySpan<byte> source)
    {
        bool isRead = InstallReplyBody.TryRead(source, out InstallReplyBody body);
        Invariant.Holds(isRead);
        foreach (SnapshotSender sending in _sending)
        {
            if (sending.Replica == header.From)
            {
                sending.OnReply(header, body);
            }
        }
    }

    public bool Step()
    {
        bool any = StepReceiving();
        ulong wanted = core.SnapshotPeers | Rebuilding();
        if (wanted == 0 && _sending.Length == 0)
        {
            return any;
        }

        any |= Begin(wanted);
        SnapshotFile? corrupt = null;
        for (int i = _sending.Length - 1; i >= 0; i--)
        {
            SnapshotSender sending = _sending[i];
            int member = core.IndexOf(sending.Replica);
            bool isWanted = member >= 0 && (wanted & (1UL << member)) != 0;

            // A deposed leader must stop: chunks carry the current term, which another replica leads.
            any |= isWanted && sending.Step();
            if (sending.IsCorrupt)
            {
                corrupt = sending.File;
            }

            // If the log was trimmed beyond this snapshot, only a newer one can help the member.
            bool isOutdated = sending.File.Manifest.Index < group.Suffix.BaseIndex;
            if (!isWanted || isOutdated || sending.IsCorrupt)
            {
                sending.Close();
                _sending = [.. _sending.AsSpan(0, i), .. _sending.AsSpan(i + 1)];
            }
        }

        if (corrupt is not null)
        {
            group.Snapshots.ReplaceCorrupt(corrupt);
        }

        return any;
    }

    public void Stop()
    {
        _receiving?.Abort();
        foreach (SnapshotSender sending in _sending)
        {
            sending.Close();
        }

        _sending = [];
    }

    public void AbortBefore(ulong index)
    {
        if (_receiving?.Identity.Index < index)
        {
            _receiving.Abort();
        }
    }

    public bool TryFastForward(in TrimCertificate proof) => core.TryFastForward(proof, group.Outputs);

    /// <summary>The members that rebuild their state and can use the newest snapshot, by member index.</summary>
    private ulong Rebuilding()
    {
        // The published role is that of the last turn, and a chunk would claim leadership of the current term.
        if (GroupReleases.Of(group)?.Rebuilds is not { Count: > 0 } requests || core.Status.Role != Role.Leader)
        {
            return 0;
        }

        ulong members = 0;
        ulong newest = shard.Snapshots.Newest(group.Id)?.Manifest.Index ?? 0;
        foreach ((uint replica, ulong index) in requests)
        {
            members |= index <= newest && core.IndexOf(replica) is >= 0 and int member ? 1UL << member : 0;
        }

        return members;
    }

    private bool StepReceiving()
    {
        if (_receiving is null)
        {
            return false;
        }

        bool any = _receiving.Step();
        if (_receiving.IsOver)
        {
            if (_receiving.File is { } file)
            {
                group.Snapshots.Offer(file);
            }

            _receiving = null;
            return true;
        }

        return any;
    }

    private bool TryBegin(in InstallSnapshotBody body, ReadOnlySpan<byte> payload)
    {
        if (body.Offset != 0)
        {
            return false;
        }

        bool isValid = SnapshotManifest.TryRead(payload, out SnapshotManifest manifest)
            && manifest.Group == group.Id
            && manifest.Commit.Contract == group.Contract.Fingerprint()
            && body.Identity == new SnapshotIdentity(
                manifest.Index, manifest.Term, manifest.Content, manifest.FileBytes);
        if (!isValid)
        {
            shard.Counters.MessagesMalformed++;
            return false;
        }

        _receiving = new SnapshotReceiver(shard, this, body.Identity, manifest);
        return true;
    }

    private bool Begin(ulong wanted)
    {
        SnapshotFile? file = shard.Snapshots.Newest(group.Id);
        bool any = false;
        for (ulong left = file is null ? 0 : wanted; left != 0; left &= left - 1)
        {
            uint replica = core.ReplicaAt(BitOperations.TrailingZeroCount(left));
            if (!Array.Exists(_sending, sending => sending.Replica == replica))
            {
                _sending = [.. _sending, new SnapshotSender(shard, group.Context, replica, file!)];
                any = true;
            }
        }

        return any;
    }
}
