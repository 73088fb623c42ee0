using System;
using System.Linq;
using CoreEngine.Context;
using CoreEngine.IO.Transport;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Loop;

/// <summary>Tracks which peers a shard hears from, for status reports. No protocol depends on it.</summary>
/// <remarks>Followers and idle groups exchange nothing, so each link gets a keep-alive: a call credit of zero, which
/// older builds ignore. It needs no deadline, because the shard turns at least once a second.</remarks>
internal sealed class PeerMonitor(ShardContext shard) : IShardService
{
    private const long PeriodNs = 500_000_000;
    private const long SilenceNs = 3_000_000_000;

    private readonly Contact _noContact = new(0) { ContactNs = shard.FreshNow() };
    private Contact[] _contacts = [];
    private long _nextNs;

    public void LinkChanged(in LinkEvent change)
    {
        if (change.Connected)
        {
            _contacts = Find(change.Peer) is null ? [.. _contacts, new(change.Peer)] : _contacts;
            Find(change.Peer)!.RecordContact(shard.Now);
        }

        Find(change.Peer)?.IsConnected = change.Connected;
    }

    public bool Turn()
    {
        foreach (Contact contact in shard.Now < _nextNs ? [] : _contacts)
        {
            _nextNs = shard.Now + PeriodNs;
            var header = new FrameHeader((byte)MessageType.Call, 0, 0, shard.Replica, contact.Replica, 0, 0, 0);
            shard.FlushNeeded |= shard.Transport.TrySend(header.To, Lane.Control, header, CallBody.Credit, default);
        }

        return false;
    }

    /// <summary>Records any frame. Returns true if it is only a keep-alive.</summary>
    internal bool Absorb(in FrameHeader header)
    {
        Find(header.From)?.RecordContact(shard.Now);
        return header is { Type: (byte)MessageType.Call, Sequence: 0, Correlation: 0 };
    }

    /// <summary>Any thread.</summary>
    internal ReplicaStatus StatusOf(uint replica)
    {
        (Contact contact, long now) = (Find(replica) ?? _noContact, shard.FreshNow());
        bool isUp = contact.IsReachable(now);
        long ageNs = now - (isUp ? contact.UpNs : contact.ContactNs);
        return new(replica, isUp, DateTimeOffset.UtcNow.AddTicks(-ageNs / 100));
    }

    /// <summary>Any thread. See <see cref="Engine.FaultTolerance"/>.</summary>
    internal int? ToleranceOf(GroupRuntime group)
    {
        Configuration latest = group.Configuration;
        ConfigurationMember[] all = latest.Members.ToArray();
        if (latest.Epoch == 0 || group.Options.IsLocal || group.Fault is { IsOrderly: true })
        {
            return null;
        }

        int incoming = Half(static m => m.IsVoter ? m.Weight : 0, latest.ElectionSize, latest.CommitSize);
        incoming = int.Min(incoming, group.Driver.RemainingFaults);
        return !latest.IsJoint ? incoming : int.Min(incoming, Half(
            static m => m.IsOutgoingVoter ? m.OutgoingWeight : 0,
            latest.OutgoingElectionSize,
            latest.OutgoingCommitSize));

        // In the worst case the heaviest voters fail first.
        int Half(Func<ConfigurationMember, uint> weightOf, params uint[] sizes)
        {
            int total = all.Sum(member => (int)weightOf(member));
            int usual = group.Options.Byzantine is null ? (total / 2) + 1 : KeyRing.QuorumOf(total);
            int quorum = sizes.Max(size => size == 0 ? usual : (int)size);
            int[] up = [.. all.Where(IsUp).Select(member => (int)weightOf(member)).OrderDescending()];
            return Enumerable.Range(0, up.Length).Count(failed => up.Skip(failed).Sum() >= quorum) - 1;
        }

        bool IsUp(ConfigurationMember member) =>
            member.Replica == shard.Replica ? group.Fault is null : StatusOf(member.Replica).IsReachable;
    }

    private Contact? Find(uint replica)
    {
        foreach (Contact contact in _contacts)
        {
            if (contact.Replica == replica)
            {
                return contact;
            }
        }

        return null;
    }

    private sealed class Contact(uint replica)
    {
        internal readonly uint Replica = replica;
        internal long ContactNs;
        internal long UpNs;
        internal bool IsConnected;

        internal bool IsReachable(long nowNs) => IsConnected && nowNs - ContactNs < SilenceNs;

        internal void RecordContact(long nowNs) => (UpNs, ContactNs) = (IsReachable(nowNs) ? UpNs : nowNs, nowNs);
    }
}
