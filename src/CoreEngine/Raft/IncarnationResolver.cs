using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Raft;

/// <summary>
/// A replica that was away while the members replaced another one refuses the new life of that one, and cannot follow
/// it when it leads. It asks those whom it hears: whose committed configuration names the life says so, and from then
/// on it is heard.
/// </summary>
/// <remarks>
/// Only what is committed counts: an empty directory under an old number that no group has agreed on stays refused,
/// whoever speaks for it. What was committed is true from whoever tells it, member or not, and what is older than what
/// is known here is passed over.
/// Where all others were replaced nobody is left who is heard; and one that is heard may have come back too, and not
/// know yet how much of its log is committed. Then those who were refused are asked themselves. Their word counts if
/// the committed configuration that names them names this replica too, under its own life: a wiped directory is named
/// by none, and a group that somebody has begun anew beside ours does not know the random number of this directory.
/// Shard's thread only.
/// </remarks>
internal sealed class IncarnationResolver(EngineLoop loop) : IShardService
{
    private const long PeriodNs = 250_000_000;

    /// <summary>So often those who are heard are asked before the refused are.</summary>
    private const int WitnessRounds = 4;

    /// <summary>Flag of a reply: the same configuration names the one who asked, in the life that is linked.</summary>
    private const ushort NamesAsker = 1;

    private readonly List<(uint Replica, ulong Incarnation)> _refused = [];
    private readonly List<uint> _heard = [];
    private long _nextNs;
    private int _rounds;
    private int _cursor;

    /// <summary>Lives that are heard since somebody told of them.</summary>
    internal int Learned { get; private set; }

    /// <summary>How often others were admitted than before: whom nobody had told of, or who may speak for
    /// themselves.</summary>
    internal int Openings { get; private set; }

    /// <summary>When it is asked again. Monotonic nanoseconds.</summary>
    public long NextDeadline => loop.Peers.HasRefused ? _nextNs : long.MaxValue;

    public bool TrustsPeers => true;

    public bool Handles(MessageType type) => type is MessageType.LifeRequest or MessageType.LifeReply;

    public bool Turn()
    {
        AskIfDue();
        return false;
    }

    /// <summary>Asks, when somebody was refused and it is time.</summary>
    private void AskIfDue()
    {
        if (!loop.Peers.HasRefused)
        {
            _rounds = 0;
            return;
        }

        if (loop.Now < _nextNs)
        {
            return;
        }

        _nextNs = loop.Now + PeriodNs;
        loop.Peers.CopyRefused(_refused);
        loop.Peers.CopyHeard(_heard);
        bool asksRefused = _heard.Count == 0 || (_rounds >= WitnessRounds && HasBegun());
        _rounds = int.Min(_rounds + 1, WitnessRounds);
        Openings += asksRefused && !loop.Peers.AsksRefused ? 1 : 0;
        loop.Peers.AsksRefused = asksRefused;
        foreach ((uint replica, ulong incarnation) in _refused)
        {
            // This shard may have no group that names it, and need it for a new one.
            if (loop.Shard.Roster?.Rows.Where(row => row.Replica == replica).DistinctBy(static row => row.Incarnation)
                .ToArray() is [var named] && named.Incarnation == incarnation)
            {
                Readmit(replica, incarnation);
            }

            if (asksRefused && loop.Peers.IsLinked(replica))
            {
                uint led = FindLedGroup(replica, incarnation);
                Send(MessageType.LifeRequest, 0, led, replica, 0, new LifeBody(replica, incarnation));
            }

            foreach (uint other in _heard)
            {
                if (other != replica)
                {
                    Send(MessageType.LifeRequest, 0, 0, other, 0, new LifeBody(replica, incarnation));
                }
            }
        }
    }

    /// <summary>Returns the next group that is led here and has the replica under another incarnation, or 0. Only a
    /// leader may fence it, because a joining, retired or stale replica has no quorum.</summary>
    private uint FindLedGroup(uint replica, ulong incarnation)
    {
        for (int i = 0; i < loop.Groups.Length && loop.Shard.Roster is not null; i++)
        {
            GroupRuntime group = loop.Groups[_cursor = (_cursor + 1) % loop.Groups.Length];
            if (group.Fault is null && Roster.Spans(group.Options) && group.Core.Status.Role == Role.Leader
                && group.Configuration.Find(replica) is not null
                && !MemberIncarnations.Names(group.Configuration, replica, incarnation))
            {
                return group.Number;
            }
        }

        return 0;
    }

    /// <summary>Some group here has members. Before that nobody can have agreed on anybody, and founders that are
    /// linked would note lives that are formatted anew.</summary>
    private bool HasBegun()
    {
        foreach (GroupRuntime group in loop.Groups)
        {
            if (group.Suffix.Configurations.Latest.Epoch != 0)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>A heard replica asks or answers.</summary>
    public ReceiveResult Receive(in FrameHeader header, ReadOnlySpan<byte> content)
    {
        bool isRequest = (MessageType)header.Type == MessageType.LifeRequest;
        if (!LifeBody.TryRead(content, out LifeBody body) || (isRequest && body.Replica == header.From))
        {
            return ReceiveResult.Malformed;
        }

        if (isRequest && body.Replica == loop.Replica && header.Group != 0
            && loop.Find(header.Group) is { Configuration.Members: [var sole] } && sole.Replica == loop.Replica)
        {
            loop.Shard.Roster?.Fence(header.From);
        }

        return isRequest
            ? Answer(header.From, body)
            : Learn(header, body);
    }

    private ReceiveResult Answer(uint asker, in LifeBody body)
    {
        foreach (GroupRuntime group in loop.Groups)
        {
            if (group.Fault is not null)
            {
                continue;
            }

            Configuration agreed = group.Suffix.Configurations.At(group.Frontiers.Committed);
            bool isNamed = agreed.Find(body.Replica) is { } row && row.Incarnation == body.Incarnation;
            if (isNamed && agreed.Epoch != 0 && agreed.ForcedEpoch == 0)
            {
                bool namesAsker = agreed.Find(asker) is { } own && own.Incarnation == loop.Peers.LinkedLife(asker);
                ushort flags = namesAsker ? NamesAsker : (ushort)0;
                Send(MessageType.LifeReply, flags, group.Number, asker, agreed.Epoch, body);
                return ReceiveResult.Accepted;
            }
        }

        return ReceiveResult.Stale;
    }

    private ReceiveResult Learn(in FrameHeader header, in LifeBody body)
    {
        GroupRuntime? group = loop.Find(header.Group);
        if (group is null || group.Fault is not null)
        {
            return ReceiveResult.Stranger;
        }

        // Who is not heard speaks for nobody but itself, and only as a fellow member.
        bool isWitnessed = !loop.Peers.IsSilenced(header.From) && body.Replica != header.From;
        if (!isWitnessed && ((header.Flags & NamesAsker) == 0 || body.Replica != header.From))
        {
            return ReceiveResult.Stranger;
        }

        MemberIncarnations known = RaftDriver.Of(group).Incarnations;
        bool isOverruled = known.IsForced || header.Sequence < known.AgreedEpoch
            || (group.Core.Status.Leader == body.Replica && loop.Peers.IsLinked(body.Replica));
        if (isOverruled || !loop.Peers.IsRefused(body.Replica, body.Incarnation))
        {
            return ReceiveResult.Stale;
        }

        known.ToldEpoch = header.Sequence;
        Learned++;
        loop.Options.Report(
            LogEvent.IncarnationAccepted,
            $"replica {body.Replica} is accepted with incarnation {body.Incarnation:x16}: replica {header.From} says "
            + $"that group '{group.Name}' added it at entry {header.Sequence}");
        Readmit(body.Replica, body.Incarnation);
        return ReceiveResult.Accepted;
    }

    private void Readmit(uint replica, ulong incarnation)
    {
        Openings++;
        loop.Peers.Readmit(replica, incarnation);
        if (loop.Peers.IsLinked(replica))
        {
            // The groups were not told of a link to somebody who was not heard.
            Ingress.LinkChanged(loop, new LinkEvent(replica, true, incarnation));
        }
    }

    private void Send(MessageType type, ushort flags, uint group, uint to, ulong epoch, in LifeBody told)
    {
        Span<byte> body = stackalloc byte[LifeBody.Bytes];
        told.Write(body);
        var frame = new FrameHeader((byte)type, flags, group, loop.Replica, to, 0, epoch, 0);
        _ = loop.Shard.TrySend(Lane.Control, frame, body);
    }
}
