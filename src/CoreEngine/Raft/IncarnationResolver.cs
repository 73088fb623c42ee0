using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Members.Records;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Raft;

/// <summary>
/// Asks peers whether a rejected incarnation is a legitimate member. A replica that was offline while another was
/// replaced would otherwise reject the replacement forever, even as its leader.
/// </summary>
/// <remarks>
/// Only a committed configuration counts, so a reformatted directory that no group has added stays rejected. Any
/// accepted peer may vouch for it, member or not, unless its configuration is older than the one known here.
/// There may be no witness: all others were replaced, or have restarted and do not know their commit index yet. Then
/// the rejected replica itself is asked. It is believed only if the committed configuration that contains it also
/// contains this replica's incarnation: a merely reformatted directory is in no configuration, and a group that was
/// bootstrapped separately cannot know this directory's random ID. Shard's thread only.
/// </remarks>
internal sealed class IncarnationResolver(EngineLoop loop) : IShardService
{
    private const long PeriodNs = 250_000_000;

    /// <summary>Rounds of asking accepted peers before the rejected replicas are asked too.</summary>
    private const int WitnessRounds = 4;

    /// <summary>Reply flag: the same configuration contains the requester's connected incarnation.</summary>
    private const ushort NamesRequester = 1;

    private readonly List<(uint Replica, ulong Incarnation)> _refused = [];
    private readonly List<uint> _accepted = [];
    private long _nextNs;
    private int _rounds;
    private int _cursor;

    /// <summary>Counts the times that an incarnation was accepted or rejected peers were let in.</summary>
    internal int Openings { get; private set; }

    public long NextDeadline => loop.Peers.HasRefused ? _nextNs : long.MaxValue;

    public bool TrustsPeers => true;

    public bool Handles(MessageType type) => type is MessageType.LifeRequest or MessageType.LifeReply;

    /// <summary>Without a witness, a rejected peer may vouch for its own incarnation.</summary>
    public bool AdmitsRejected(MessageType type) => type == MessageType.LifeReply && loop.Peers.QueriesRefused;

    public bool Turn()
    {
        RequestIfDue();
        return false;
    }

    private void RequestIfDue()
    {
        if (!loop.Peers.HasRefused)
        {
            _rounds = 0;
            return;
        }

        if (loop.Shard.Now < _nextNs)
        {
            return;
        }

        _nextNs = loop.Shard.Now + PeriodNs;
        loop.Peers.CopyRefused(_refused);
        loop.Peers.CopyAccepted(_accepted);
        bool queriesRefused = _accepted.Count == 0 || (_rounds >= WitnessRounds && IsBootstrapped());
        _rounds = int.Min(_rounds + 1, WitnessRounds);
        Openings += queriesRefused && !loop.Peers.QueriesRefused ? 1 : 0;
        loop.Peers.QueriesRefused = queriesRefused;
        foreach ((uint replica, ulong incarnation) in _refused)
        {
            if (NeedsNoWitness(replica, incarnation))
            {
                Readmit(replica, incarnation);
                continue;
            }

            if (queriesRefused && loop.Peers.IsLinked(replica))
            {
                uint led = FindLedGroup(replica, incarnation);
                Send(MessageType.LifeRequest, 0, led, replica, null, new IncarnationBody(replica, incarnation));
            }

            foreach (uint other in _accepted)
            {
                if (other != replica)
                {
                    Send(MessageType.LifeRequest, 0, 0, other, null, new IncarnationBody(replica, incarnation));
                }
            }
        }
    }

    private bool NeedsNoWitness(uint replica, ulong incarnation) => loop.Shard.Roster?.Rows switch
    {
        null => false,

        // The first contact may have been with a directory that was yet to be restored. Bootstrap agrees on the
        // incarnations by itself, as it must for members that have never met.
        [] => !loop.Peers.HasFormed && (loop.Groups.Length > 0 || !loop.Shard.Roster.HasGroups)
            && (!loop.Peers.IsLinked(replica) || loop.Peers.LinkedIncarnation(replica) == incarnation),

        // This shard may have no group that names it, and need it for a new one.
        var rows => Array.FindAll(rows, row => row.Replica == replica) is [_, ..] named
            && named.All(row => loop.Shard.Roster.Names(row, replica, incarnation)),
    };

    /// <summary>Returns the next group that is led here and has the replica under another incarnation, or 0. Only a
    /// leader may fence it, because a joining, retired or stale replica has no quorum.</summary>
    private uint FindLedGroup(uint replica, ulong incarnation)
    {
        for (int i = 0; i < loop.Groups.Length && loop.Shard.Roster is not null; i++)
        {
            GroupRuntime group = loop.Groups[_cursor = (_cursor + 1) % loop.Groups.Length];
            if (group.Fault is null && Roster.Spans(group.Options) && group.Core.Status.Role == Role.Leader
                && group.Configuration.Find(replica) is not null
                && !group.Configuration.Lists(replica, incarnation))
            {
                return group.Id;
            }
        }

        return 0;
    }

    /// <summary>
    /// Whether a group of this shard, or one that spans the cluster, has been bootstrapped. Before that no incarnation
    /// can be committed, and connected initial members would record incarnations that may yet be reformatted.
    /// </summary>
    private bool IsBootstrapped()
    {
        foreach (GroupRuntime group in loop.Groups)
        {
            if (group.Suffix.Configurations.Latest.Epoch != 0)
            {
                return true;
            }
        }

        // A shard without open groups must let a replacement connect too: shard 0 carries the calls that add it.
        return loop.Shard.Roster?.HasGroups == true;
    }

    public ReceiveResult Receive(in FrameHeader header, ReadOnlySpan<byte> content)
    {
        bool isRequest = (MessageType)header.Type == MessageType.LifeRequest;
        if (!IncarnationBody.TryRead(content, out IncarnationBody body) || (isRequest && body.Replica == header.From))
        {
            return ReceiveResult.Malformed;
        }

        bool isAboutSelf = isRequest && body.Replica == loop.Shard.Replica;
        loop.Peers.KnownBy = isAboutSelf ? header.From : loop.Peers.KnownBy;
        loop.Shard.WasWiped |= isAboutSelf;
        if (isAboutSelf && header.Group != 0
            && loop.Find(header.Group) is { Configuration.Members: [var sole] } && sole.Replica == loop.Shard.Replica)
        {
            loop.Shard.Roster?.Fence(header.From);
        }

        return isRequest
            ? Reply(header.From, body)
            : Learn(header, body);
    }

    private ReceiveResult Reply(uint requester, in IncarnationBody body)
    {
        foreach (GroupRuntime group in loop.Groups)
        {
            if (group.Fault is not null)
            {
                continue;
            }

            Configuration agreed = group.Suffix.Configurations.At(group.Frontiers.Committed);
            bool isNamed = agreed.Lists(body.Replica, body.Incarnation);
            bool namesRequester = agreed.Lists(requester, loop.Peers.LinkedIncarnation(requester));

            // A replica that a forced recovery has left out must go on rejecting the new members.
            if (isNamed && agreed.Epoch != 0 && (agreed.ForcedEpoch == 0 || namesRequester))
            {
                ushort flags = namesRequester ? NamesRequester : (ushort)0;
                Send(MessageType.LifeReply, flags, group.Id, requester, agreed, body);
                return ReceiveResult.Accepted;
            }
        }

        return ReceiveResult.Stale;
    }

    private ReceiveResult Learn(in FrameHeader header, in IncarnationBody body)
    {
        GroupRuntime? group = loop.Find(header.Group);
        if (group is null || group.Fault is not null)
        {
            return ReceiveResult.Stranger;
        }

        // A rejected replica may vouch only for itself, and only as a fellow member.
        bool isWitnessed = !loop.Peers.IsSilenced(header.From) && body.Replica != header.From;
        if (!isWitnessed && ((header.Flags & NamesRequester) == 0 || body.Replica != header.From))
        {
            return ReceiveResult.Stranger;
        }

        MemberIncarnations known = RaftDriver.Of(group).Incarnations;
        bool isOverruled = header.ForcedEpoch < known.ForcedEpoch || header.AgreedEpoch < known.AgreedEpoch
            || (group.Core.Status.Leader == body.Replica && loop.Peers.IsLinked(body.Replica));
        if (isOverruled || !loop.Peers.IsRefused(body.Replica, body.Incarnation))
        {
            return ReceiveResult.Stale;
        }

        known.Reported = (header.AgreedEpoch, header.ForcedEpoch);
        loop.Shard.Options.Report(
            LogEvent.IncarnationAccepted,
            $"replica {body.Replica} is accepted with incarnation {body.Incarnation:x16}: replica {header.From} says "
            + $"that group '{group.Name}' added it at entry {header.AgreedEpoch}");
        Readmit(body.Replica, body.Incarnation);
        return ReceiveResult.Accepted;
    }

    private void Readmit(uint replica, ulong incarnation)
    {
        Openings++;
        loop.Peers.Readmit(replica, incarnation);
        if (loop.Peers.IsLinked(replica))
        {
            // The groups were not notified of this connection while the peer was rejected.
            Ingress.LinkChanged(loop, new LinkEvent(replica, true, incarnation));
        }
    }

    private void Send(
        MessageType type, ushort flags, uint group, uint to, Configuration? agreed, in IncarnationBody content)
    {
        Span<byte> body = stackalloc byte[IncarnationBody.Bytes];
        content.Write(body);
        var frame = new FrameHeader(
            (byte)type, flags, group, loop.Shard.Replica, to, 0, agreed?.Epoch ?? 0, agreed?.ForcedEpoch ?? 0);
        _ = loop.Shard.TrySend(Lane.Control, frame, body);
    }
}
