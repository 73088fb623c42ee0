using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Peers;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;

namespace CoreEngine.HotStuff;

/// <summary>Sends a group's frames and tracks what the peers report. Reports are hints and decide nothing.</summary>
/// <remarks><see cref="FrameFields"/> describes the headers.</remarks>
/// <param name="isVoting">Whether this replica votes.</param>
internal sealed class GroupLinks(
    ShardContext shard, PeerIncarnations peers, GroupContext group, Ledger ledger, ulong settings, Func<bool> isVoting)
{
    private const int ControlBytesMax = 16 * 1024;
    private const int FlagBits = 8;
    private const ulong NotVotingFlag = 1;
    private const ulong FullFlag = 2;
    private const long NsPerMs = 1_000_000;

    /// <summary>A peer of 0.6.0 sends delivery reports and read queries only to replicas that set these.</summary>
    private const ulong CapabilityFlags = 4 | 8;

    internal List<PeerReport> Peers { get; } = [];

    /// <summary>The replicas that this one was asked to add. They may fetch the log and snapshots.</summary>
    internal uint[] Invited { get; set; } = [];

    /// <summary>What this replica's status says about it.</summary>
    internal Pace Pace { get; set; }

    internal long QuorumContactNs { get; private set; }

    /// <summary>A quorum of voting members has reported within an election timeout.</summary>
    internal bool HasQuorum { get; private set; }

    /// <summary>Whether a replica votes: this one, or a peer that has said so within an election timeout.</summary>
    internal bool IsUpAndVoting(uint replica) => replica == shard.Replica ? isVoting()
        : Find(replica) is { IsVoting: true } peer && peer.ValidUntilNs > shard.Now;

    /// <returns>Whether the transport accepted the frame.</returns>
    internal bool Send(uint to, MessageType type, ulong index, ReadOnlySpan<byte> body, ulong epoch = 0)
    {
        PeerDelivery? delivery = IsMarked(type) ? Find(to)?.Delivery : null;
        ulong mark = delivery is null ? 0 : delivery.Sent + (ulong)body.Length;
        if (IsMarked(type))
        {
            (epoch, index) = type == MessageType.HotStuffSyncReply ? (mark, index) : (epoch, mark);
        }

        // Each type keeps to one lane, so that proposals and batches arrive in order.
        var header = new FrameHeader((byte)type, 0, group.Id, shard.Replica, to, epoch, index, settings);
        if (!shard.TrySend(IsMarked(type) || body.Length > ControlBytesMax ? Lane.Bulk : Lane.Control, header, body))
        {
            delivery?.LostNs = shard.Now;
            return false;
        }

        delivery?.RecordSent(mark);
        return true;
    }

    /// <summary>Records a frame's mark, and reports a loss at once.</summary>
    internal void Track(PeerReport peer, in FrameHeader header, int length, DropReason reason)
    {
        var type = (MessageType)header.Type;
        bool isProbe = type == MessageType.HotStuffStatus && length == 0;
        ulong mark = type == MessageType.HotStuffSyncReply ? header.SyncReplyMark : header.Sequence;
        if (mark == 0 || !(isProbe || IsMarked(type)))
        {
            return;
        }

        if (reason == DropReason.OverBudget)
        {
            peer.Delivery.Discarded();
        }

        if (!peer.Delivery.Receive(mark, length) && ledger.State.Ring.IndexOf(peer.Replica) >= 0)
        {
            Announce(peer.Replica);
        }
    }

    /// <summary>Sends an empty status behind unacknowledged frames, so that the loss of the last one shows.</summary>
    internal void ProbeDeliveries()
    {
        foreach (PeerReport peer in Peers)
        {
            if (peer.ValidUntilNs > shard.Now && peer.Delivery.TakeProbe())
            {
                ulong mark = peer.Delivery.Sent;
                const byte Type = (byte)MessageType.HotStuffStatus;
                var header = new FrameHeader(Type, 0, group.Id, shard.Replica, peer.Replica, 0, mark, settings);
                _ = shard.TrySend(Lane.Bulk, header, default);
            }
        }
    }

    internal bool IsMemberOrInvited(uint replica) =>
        ledger.State.Ring.IndexOf(replica) >= 0 || Invited.AsSpan().Contains(replica);

    /// <summary>The last index that a replica may fetch, or 0 if it may fetch nothing.</summary>
    internal ulong LastIndexFor(uint replica) =>
        IsMemberOrInvited(replica) ? group.Suffix.LastIndex
        : ledger.State.Removed.Contains(replica) ? ledger.State.EpochIndex - 1
        : 0;

    /// <summary>Tells current, invited and just removed members which entries this replica has.</summary>
    internal void Announce()
    {
        KeyRing ring = ledger.State.Ring;
        for (int i = 0; i < ring.Count; i++)
        {
            Announce(ring[i].Replica);
        }

        foreach (uint replica in Invited)
        {
            Announce(replica);
        }

        foreach (uint replica in ledger.State.Removed)
        {
            Announce(replica);
        }

        CountQuorum();
    }

    /// <returns>The sender, or null if it was configured for another group or there are too many senders.</returns>
    internal PeerReport? Admit(in FrameHeader header)
    {
        PeerReport? peer = Find(header.From);
        if (peer is null && Peers.Count < 2 * Limits.ReplicasMax)
        {
            Peers.Add(peer = new PeerReport(shard, header.From));
        }

        if (header.SettingsHash != settings && peer is { IsMismatchLogged: false })
        {
            peer.IsMismatchLogged = true;
            group.Report(
                LogEvent.IdentityMismatch,
                $"ignoring replica {header.From}, whose settings differ. Use the "
                + "same name, protocol, trusted keys, MaxIdempotencyKeys and RoundsPerLeader on every replica");
        }

        return header.SettingsHash == settings ? peer : null;
    }

    /// <summary>Reads a status: the last index in the header, and <c>u64 trimmed</c> as the body, followed by a
    /// delivery report once the peer has heard from this replica.</summary>
    internal DropReason ReadStatus(PeerReport peer, in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (body.Length == sizeof(ulong) + PeerDelivery.ReportBytes)
        {
            peer.Delivery.ReadReport(body[sizeof(ulong)..]);
        }
        else if (body.Length != sizeof(ulong))
        {
            return body.IsEmpty ? DropReason.None : DropReason.Malformed;
        }

        (peer.LastIndex, peer.Trimmed) = (header.LogIndex, BinaryPrimitives.ReadUInt64LittleEndian(body));
        peer.ValidUntilNs = shard.Now + (shard.Options.ElectionMax.Ticks * 100);
        peer.IsVoting = (header.ClockAndFlags & NotVotingFlag) == 0;
        peer.IsFull = (header.ClockAndFlags & FullFlag) != 0;
        long wallMs = long.Min((long)(header.ClockAndFlags >> FlagBits), long.MaxValue / NsPerMs);
        peer.ClockOffsetNs = (wallMs * NsPerMs) - long.Max(shard.WallNs, 0);
        if (!HasQuorum)
        {
            CountQuorum();
        }

        return DropReason.None;
    }

    internal void LinkChanged(uint replica, bool isConnected)
    {
        if (!isConnected && Find(replica) is { } peer)
        {
            _ = Peers.Remove(peer);
            CountQuorum();
        }

        if (ledger.State.Ring.IndexOf(replica) >= 0)
        {
            Announce(replica);
        }
    }

    private void Announce(uint replica)
    {
        if (replica != shard.Replica && peers.IsLinked(replica))
        {
            Span<byte> body = stackalloc byte[sizeof(ulong) + PeerDelivery.ReportBytes];
            PeerDelivery? delivery = Find(replica)?.Delivery;
            delivery?.WriteReport(body[sizeof(ulong)..], Pace);
            body = delivery is null ? body[..sizeof(ulong)] : body;
            BinaryPrimitives.WriteUInt64LittleEndian(body, group.Suffix.BaseIndex);
            ulong wallMs = (ulong)long.Max(shard.WallNs / NsPerMs, 1);
            ulong flags = (isVoting() ? 0 : NotVotingFlag) | (shard.IsLogFull ? FullFlag : 0) | CapabilityFlags;
            _ = Send(replica, MessageType.HotStuffStatus, LastIndexFor(replica), body, (wallMs << FlagBits) | flags);
        }
    }

    internal PeerReport? Find(uint replica)
    {
        foreach (PeerReport peer in Peers)
        {
            if (peer.Replica == replica)
            {
                return peer;
            }
        }

        return null;
    }

    /// <summary>A peer that has reported within an election timeout, or null.</summary>
    internal PeerReport? FindUp(uint replica) =>
        Find(replica) is { } peer && peer.ValidUntilNs > shard.Now ? peer : null;

    private static bool IsMarked(MessageType type) => type is MessageType.HotStuffProposal
        or MessageType.HotStuffBatch or MessageType.HotStuffBlock or MessageType.HotStuffSyncReply;

    private void CountQuorum()
    {
        KeyRing ring = ledger.State.Ring;
        int voting = 0;
        for (int i = 0; i < ring.Count; i++)
        {
            voting += IsUpAndVoting(ring[i].Replica) ? 1 : 0;
        }

        HasQuorum = voting >= ring.Quorum;
        QuorumContactNs = HasQuorum ? shard.Now : QuorumContactNs;
    }
}

/// <summary>What a connected peer claims to have, and what it has requested.</summary>
internal sealed class PeerReport(ShardContext shard, uint replica)
{
    internal uint Replica => replica;

    /// <summary>The last of its votes, timeouts and blocks that was checked here had an invalid signature.</summary>
    internal bool HasBadSignature { get; set; }

    internal PeerDelivery Delivery { get; } = new(shard, replica);

    internal ulong LastIndex { get; set; }

    /// <summary>An earlier sample of <see cref="LastIndex"/>, which a healthy replica has reached by now.</summary>
    internal ulong EarlierLastIndex { get; set; }

    internal ulong Trimmed { get; set; }

    internal long ValidUntilNs { get; set; }

    /// <summary>It says that it votes in the epoch that it has reached.</summary>
    internal bool IsVoting { get; set; }

    /// <summary>It says that its log has only the reserve left.</summary>
    internal bool IsFull { get; set; }

    /// <summary>How far its clock is ahead of this one, less the message's delay. Null until it reports.</summary>
    internal long? ClockOffsetNs { get; set; }

    internal bool IsMismatchLogged { get; set; }

    internal SyncStream Served { get; } = new();
}
