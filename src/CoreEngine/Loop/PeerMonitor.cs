using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.InteropServices;
using System.Text;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Loop;

/// <summary>Tracks which peers a shard hears from, for status reports, and measures their round trips.</summary>
/// <remarks>Followers and idle groups exchange nothing, so each link gets a <see cref="KeepAlive"/>. An echo ends with
/// a <see cref="ClockReading"/>, and a ping with <see cref="Stopped"/>. It needs no deadline, because the shard turns
/// at least once a second.</remarks>
internal sealed class PeerMonitor(ShardContext shard) : IShardService
{
    private const long PeriodNs = 500_000_000;
    private const long SilenceNs = 3_000_000_000;
    private const long SecondNs = 1_000_000_000;
    private const long ClockLifetimeNs = 60 * SecondNs;
    private const int LeadFadeParts = 16;

    /// <summary>A new connection is pinged back to back this often, to fill the estimator.</summary>
    private const int FirstPings = 3;

    private readonly Contact _noContact = new(0, new()) { ContactNs = shard.FreshNow() };
    private readonly ClockCheck _clocks = new(shard);
    private readonly List<long> _clockOffsets = [];
    private readonly uint _zoneHash = HashOf(shard.Options.Zone);
    private Contact[] _contacts = [];
    private long _nextNs;

    /// <summary>Any thread. The replicas that have been connected to this shard.</summary>
    internal IEnumerable<ReplicaStatus> Contacts => _contacts.Select(contact => StatusOf(contact.Replica));

    /// <summary>The groups that this shard stores but does not run, as <c>u32 id ...</c>.</summary>
    internal byte[] Stopped { get; set; } = [];

    public void LinkChanged(in LinkEvent change)
    {
        if (change.Connected)
        {
            if (Find(change.Peer) is null)
            {
                _contacts = [.. _contacts, new(change.Peer, _clocks.Add(change.Peer))];
            }

            Contact contact = Find(change.Peer)!;
            contact.Clock.Reconnect();
            contact.PingedNs = 0;
            contact.RecordContact(shard.Now);
            (contact.EchoedNs, contact.PingsOwed) = (shard.Now - 1, FirstPings - 1);
            Ping(change.Peer);
        }

        Find(change.Peer)?.IsConnected = change.Connected;
    }

    public bool Turn()
    {
        if (!shard.IsDueWithBeat(_nextNs))
        {
            return false;
        }

        CompareClocks();
        _clocks.Review();
        foreach (Contact contact in _contacts)
        {
            _nextNs = shard.Now + PeriodNs;
            contact.EndPeriod(shard.Now);
            Ping(contact.Replica);
        }

        return false;
    }

    /// <summary>Records any frame. Returns true if it is only a keep-alive.</summary>
    internal bool Absorb(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        Contact? contact = Find(header.From);
        contact?.RecordContact(shard.Now);
        contact?.PeriodBytes += FrameCodec.HeaderBytes + body.Length;
        var message = new KeepAlive(header);
        if (!message.IsValid)
        {
            return false;
        }

        if (message.IsPing)
        {
            contact?.ZoneHash = message.ZoneHash;
            contact?.RecordStopped(body.IsEmpty ? [] : body[1..]);
            contact?.RecordPing(long.CreateSaturating(message.SentNs), shard.FreshNow());
            Send(message.Echo(shard.Replica, uint.CreateSaturating(shard.WallNs / SecondNs)));
        }
        else if (message.IsEcho && contact is not null)
        {
            Measure(contact, message.SentNs, body);
            contact.ClockOffsetNs = message.UnixSeconds == 0 ? null : (message.UnixSeconds * SecondNs) - shard.Now;
            CompareClocks();
        }

        return true;
    }

    /// <summary>A lower bound on how far a peer's monotonic clock is ahead of ours; null before its first ping.
    /// </summary>
    internal long? LeadOf(uint replica) => Find(replica)?.LeadNs;

    /// <summary>Any thread: whether a replica is reachable, and since when, in monotonic nanoseconds.</summary>
    internal (bool IsUp, long SinceNs) ReachOf(uint replica)
    {
        Contact contact = Find(replica) ?? _noContact;
        return contact.IsReachable(shard.FreshNow()) ? (true, contact.UpNs) : (false, contact.ContactNs);
    }

    /// <summary>Any thread: whether a replica has been connected since this shard started.</summary>
    internal bool HasMet(uint replica) => Find(replica) is not null;

    /// <summary>Any thread.</summary>
    internal ReplicaStatus StatusOf(uint replica)
    {
        Contact contact = Find(replica) ?? _noContact;
        (bool isUp, long sinceNs) = ReachOf(replica);
        return new(replica, isUp, Ambient.UtcNow.AddTicks((sinceNs - shard.FreshNow()) / 100))
        {
            RoundTrip = isUp && shard.Paths.RoundTripNs(replica) is > 0 and var ns ? new TimeSpan(ns / 100) : null,
            DeliveryRate = isUp && shard.Paths.BytesPerSecond(replica) is > 0 and var rate ? rate : null,
            ReceiveRate = isUp ? contact.ReceiveRate : null,
            ClockSkew = new TimeSpan(contact.Clock.SkewNs / 100),
        };
    }

    /// <summary>Any thread. See <see cref="Engine.FaultTolerance"/>.</summary>
    internal int? ToleranceOf(GroupRuntime group)
    {
        Configuration latest = group.Configuration;
        if (latest.Epoch == 0 || group.Options.IsLocal || group.Fault is { IsOrderly: true })
        {
            return null;
        }

        return int.Min(new QuorumSystem(latest).ToleranceOf(IsUp), group.Driver.RemainingFaults);

        bool IsUp(ConfigurationMember member) => member.Replica == shard.Replica
            ? group.Fault is null
            : ReachOf(member.Replica).IsUp && !Find(member.Replica)!.HasStopped(group.Id)
                && !group.Lagging.Contains(member.Replica);
    }

    /// <summary>Any thread: whether a member last ran with a zone other than the stored one.</summary>
    internal bool HasMoved(ConfigurationMember member) => member.Zone is not null
        && (member.Replica == shard.Replica ? _zoneHash : Find(member.Replica)?.ZoneHash) is > 0 and var hash
        && hash != HashOf(member.Zone);

    private static uint HashOf(string? zone) => zone is null ? 0 : Crc32C.Compute(Encoding.UTF8.GetBytes(zone)) | 1;

    private void CompareClocks()
    {
        _clockOffsets.Clear();
        foreach (Contact contact in shard.TrustsPeers ? _contacts : [])
        {
            // A leader that is cut off still appends entries for a moment, so a lost peer counts for a while.
            if (contact.ClockOffsetNs is { } offsetNs && shard.Now - contact.ContactNs < ClockLifetimeNs)
            {
                _clockOffsets.Add(offsetNs);
            }
        }

        shard.ConfirmedClock.Compare(CollectionsMarshal.AsSpan(_clockOffsets));
    }

    private void Measure(Contact contact, ulong sentNs, ReadOnlySpan<byte> body)
    {
        if (sentNs > (ulong)shard.Now || (long)sentNs <= contact.EchoedNs)
        {
            return;
        }

        contact.EchoedNs = (long)sentNs;
        shard.Paths.Of(contact.Replica).RecordRoundTrip(shard.Now - contact.EchoedNs);
        if (shard.TrustsPeers && body is [_, .. var rest] && ClockReading.TryRead(rest, out ClockReading reading))
        {
            contact.Clock.Record(contact.EchoedNs, reading, ReadClocks());
        }

        if (contact.PingsOwed > 0)
        {
            contact.PingsOwed--;
            Ping(contact.Replica);
        }
    }

    private void Ping(uint replica) => Send(KeepAlive.Ping(shard.Replica, replica, shard.Now, _zoneHash));

    private void Send(in KeepAlive message)
    {
        Span<byte> reading = stackalloc byte[ClockReading.Bytes];
        ReadClocks().Write(reading);
        ReadOnlySpan<byte> rest = message.IsEcho ? reading : Stopped;
        shard.FlushNeeded |=
            shard.Transport.TrySend(message.Frame.To, Lane.Control, message.Frame, CallBody.Credit, rest);
    }

    /// <summary>The turn's time may precede the frame that is being handled.</summary>
    private ClockReading ReadClocks()
    {
        long nowNs = shard.FreshNow();
        return new(nowNs, shard.WallNs, nowNs - shard.Now);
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

    private sealed class Contact(uint replica, PeerClock clock)
    {
        internal readonly uint Replica = replica;
        internal readonly PeerClock Clock = clock;
        internal long ContactNs;
        internal long UpNs;
        internal bool IsConnected;
        internal uint ZoneHash;

        /// <summary>From its last ping. The array is replaced, and never changed.</summary>
        private byte[] _stopped = [];

        /// <summary>When the newest ping that the peer has echoed was sent.</summary>
        internal long EchoedNs;
        internal int PingsOwed;

        /// <summary>See <see cref="ConfirmedClock"/>. Null until the peer has reported its clock.</summary>
        internal long? ClockOffsetNs;

        /// <summary>When the last ping arrived; 0 if none has on this connection.</summary>
        internal long PingedNs;
        internal long? LeadNs;

        /// <summary>The bytes received since <see cref="EndPeriod"/>.</summary>
        internal long PeriodBytes;
        private long _periodStartNs;

        /// <summary>Bytes per second, smoothed because a large frame counts at once.</summary>
        internal long ReceiveRate { get; private set; }

        internal void EndPeriod(long nowNs)
        {
            long elapsedNs = long.Max(PeriodNs, nowNs - long.Max(_periodStartNs, UpNs));
            ReceiveRate = ((3 * ReceiveRate) + (long)(PeriodBytes * 1e9 / elapsedNs)) / 4;
            (_periodStartNs, PeriodBytes) = (nowNs, 0);
        }

        /// <summary>A delay only lowers a reading, so the highest counts. It fades, because clocks drift.</summary>
        internal void RecordPing(long sentNs, long nowNs)
        {
            long keptNs = PingedNs == 0 ? long.MinValue : LeadNs!.Value - ((nowNs - PingedNs) / LeadFadeParts);
            (LeadNs, PingedNs) = (long.Max(keptNs, long.Min(sentNs, long.MaxValue / 2) - nowNs), nowNs);
        }

        internal void RecordStopped(ReadOnlySpan<byte> groups) =>
            _stopped = groups.SequenceEqual(_stopped) ? _stopped : [.. groups];

        internal bool HasStopped(uint group)
        {
            ReadOnlySpan<byte> rest = _stopped;
            while (BinaryPrimitives.TryReadUInt32LittleEndian(rest, out uint id) && id != group)
            {
                rest = rest[sizeof(uint)..];
            }

            return rest.Length >= sizeof(uint);
        }

        internal bool IsReachable(long nowNs) => IsConnected && nowNs - ContactNs < SilenceNs;

        internal void RecordContact(long nowNs) => (UpNs, ContactNs) = (IsReachable(nowNs) ? UpNs : nowNs, nowNs);
    }
}
