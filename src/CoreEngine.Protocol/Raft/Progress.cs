using CoreEngine.Model;

namespace CoreEngine.Protocol.Raft;

/// <summary>How the leader replicates to a follower.</summary>
internal enum ProgressState : byte
{
    /// <summary>The match point is unknown. The leader sends one append at a time until one is accepted.</summary>
    Probe = 0,

    /// <summary>The logs match. Appends are pipelined within the window.</summary>
    Replicate,

    /// <summary>The next entries are no longer in memory. The loop is reading them from disk.</summary>
    Loading,

    /// <summary>The next entries were trimmed. The follower gets a snapshot, and heartbeats meanwhile.</summary>
    Snapshot,
}

/// <summary>The leader's view of one follower (Raft paper, figure 2). Times are monotonic.</summary>
internal sealed class Progress(int messagesMax, int bytesMax, PeerPath path)
{
    /// <summary>A group that has the link to itself may queue this long a time's worth of entries.</summary>
    private const long QueueNs = 500_000_000;
    private const int WindowBytesMin = 1024 * 1024;
    private const int AppendBytesMin = 256 * 1024;

    /// <summary>On a shorter path a group's share is enough, and keeps the other groups' latency low.</summary>
    private const long LongPathNs = 10_000_000;

    /// <summary>The size of the probe in flight, if it has entries.</summary>
    private int _probeBytes;

    /// <summary>Appends sent but not yet acknowledged as durable. Empty in Probe and Snapshot.</summary>
    internal Inflights Inflights = new(messagesMax, bytesMax);

    internal PeerPath Path => path;

    /// <inheritdoc cref="PeerPath.RoundTripNs"/>
    internal long RoundTripNs => path.RoundTripNs;

    /// <summary>Probe at the start of each leadership.</summary>
    internal ProgressState State { get; private set; }

    /// <summary>matchIndex: the follower has fsynced up to here. Within a term, only reported loss lowers it.</summary>
    internal ulong Match { get; private set; }

    /// <summary>False while <see cref="Match"/> is 0 only because no append has been accepted in this term.</summary>
    internal bool IsMatchKnown => Match > 0 || Next == 1 || State is ProgressState.Replicate or ProgressState.Loading;

    /// <summary>nextIndex: the next entry to send. Always greater than <see cref="Match"/>.</summary>
    internal ulong Next { get; private set; }

    /// <summary>The follower has the log up to here, perhaps only in memory. Can decrease if it restarts.</summary>
    internal ulong Received { get; private set; }

    /// <summary>When <see cref="Received"/> last changed or sending resumed. Used to detect lost appends.</summary>
    internal long ReceivedMovedNs { get; private set; }

    /// <summary>In Probe: the last entry of the append in flight; 0 if it has none.</summary>
    internal ulong ProbeLast { get; private set; }

    /// <summary>When the leader last checked whether its appends were lost.</summary>
    internal long CheckedNs;

    /// <summary>The transport has refused an append since the follower's last reply.</summary>
    internal bool IsLinkFull;

    /// <summary>In Probe: the single append is in flight.</summary>
    internal bool IsProbeSent;

    /// <summary>When the follower last replied to this leader; reset on election and on waking.</summary>
    internal long ContactNs;

    /// <summary>When any message last arrived from this member, in any role.</summary>
    internal long LastMessageNs;

    /// <summary>The highest read round that the follower has echoed in this term.</summary>
    internal ulong RoundEchoed;

    /// <summary>The highest index of a durable notice to it in this term, up to which it may commit.</summary>
    internal ulong Noticed;

    /// <summary>The highest round that it has echoed while it had committed no more than the leader.</summary>
    internal ulong RoundCovered;

    /// <summary>0 until it replies in this term; see <see cref="ConfigurationRule.TryIdentify"/>.</summary>
    internal ulong Incarnation;

    /// <summary>The follower's last reported median fsync latency; 0 if unknown.</summary>
    internal uint FlushMicros;

    /// <summary>When a reply last showed that entries arrive, or that none is missing.</summary>
    internal long ReachedNs;

    /// <summary>Since when its replies have shown entries waiting for its disk and none completing, or 0.</summary>
    internal long DiskWaitsSinceNs;

    /// <summary>The feature level that the follower reported in this term; 0 if unknown or disconnected.</summary>
    internal int Level;

    /// <summary>Its last report in this term had the level for <see cref="PairQuorum"/>.</summary>
    internal bool KnowsPairs;

    /// <summary>The commit index last sent to the follower.</summary>
    internal ulong CommitSent;

    /// <summary>The last index whose commit a caller at this follower waits for, to write or to read.</summary>
    internal ulong Awaited;

    /// <summary>The target index and start time of the current <see cref="CatchUp"/> round; index 0 for none.</summary>
    internal ulong RoundEnd;
    internal long RoundStartNs;

    /// <summary>Its last round was short enough.</summary>
    internal bool IsCaughtUp;

    /// <summary>It has recently stalled as leader, or did not pass its last <see cref="SuccessorTrial"/>.</summary>
    internal bool HasStalled;
    internal bool HasFailedTrial;

    /// <summary>The last term in which it answered this replica's request for a vote, or 0.</summary>
    internal ulong VoteTerm;

    /// <summary>The member's node is not known to be alive, so the group may quiesce without it.</summary>
    internal bool IsNodeSilent;

    /// <summary>Its last reply accepted <see cref="SlowHeartbeats"/>.</summary>
    internal bool AcceptsSlowHeartbeats;

    /// <summary>The log index at which the follower agreed to quiesce; 0 if it has not.</summary>
    internal ulong AgreedAt;

    /// <summary>The quiesce requests of this idle period that it has not answered.</summary>
    internal int OpenRequests;

    /// <summary>A disk read for this follower is in flight. A second one would overwrite its buffer.</summary>
    internal bool IsLoadOwed;

    /// <summary>The term in which that read was requested. In a later term its result is discarded.</summary>
    internal ulong LoadTerm;

    /// <summary>When appends that the follower has not reported are next checked for loss.</summary>
    internal long CheckDueNs(long timeoutNs) => long.Max(ReceivedMovedNs, CheckedNs) + timeoutNs + RoundTripNs;

    /// <inheritdoc cref="WindowBytes" path="/param"/>
    internal bool HasSpace(int shareBytes) => !IsLinkFull && Inflights.HasSpace(WindowBytes(shareBytes));

    /// <summary>The size limit of an append. If one filled the window, the link would idle while it is written.
    /// </summary>
    internal int AppendBytes(int shareBytes, int bytesMax) =>
        (int)long.Min(bytesMax, long.Max(AppendBytesMin, WindowBytes(shareBytes) / 2));

    /// <summary>Starts a new leadership, assuming that the follower has everything before the given index.</summary>
    internal void Reset(ulong next, long nowNs)
    {
        Invariant.Holds(next > 0);
        Match = 0;
        Received = 0;
        RoundEchoed = 0;
        Noticed = 0;
        RoundCovered = 0;
        Incarnation = 0;
        FlushMicros = 0;
        Level = 0;
        KnowsPairs = false;
        CommitSent = 0;
        Awaited = 0;
        RoundEnd = next - 1;
        RoundStartNs = nowNs;
        IsCaughtUp = false;
        HasFailedTrial = false;
        AgreedAt = 0;
        OpenRequests = 0;
        AcceptsSlowHeartbeats = false;
        ContactNs = nowNs;
        BecomeProbe(next, nowNs);
    }

    /// <summary>Restarts probing at <paramref name="next"/>.</summary>
    internal void BecomeProbe(ulong next, long nowNs)
    {
        Invariant.Holds(next > Match);
        State = ProgressState.Probe;
        Next = next;
        Received = ulong.Min(Received, next - 1);
        ReceivedMovedNs = nowNs;
        IsProbeSent = false;
        IsLinkFull = false;
        ProbeLast = 0;
        Inflights.Clear();
    }

    /// <summary>Starts pipelining after the probe, whose entries a heartbeat may have overtaken.</summary>
    internal void EndProbe(ulong held)
    {
        Invariant.Holds(State == ProgressState.Probe);
        BecomeReplicate(ulong.Max(held, ProbeLast) + 1);
        if (ProbeLast > held)
        {
            Inflights.Add(ProbeLast, _probeBytes);
        }
    }

    /// <summary>
    /// Lowers the match index after the follower reports losing acknowledged entries, to resend them.
    /// </summary>
    internal void ForgetAbove(ulong last, long nowNs)
    {
        if (last < Match)
        {
            Match = last;
            BecomeProbe(last + 1, nowNs);
        }
    }

    /// <summary>Starts pipelining. The logs match before <paramref name="next"/>.</summary>
    internal void BecomeReplicate(ulong next)
    {
        Invariant.Holds(next > Match);
        State = ProgressState.Replicate;
        Next = next;
    }

    internal void BecomeLoading()
    {
        Invariant.Holds(State == ProgressState.Replicate);
        State = ProgressState.Loading;
    }

    internal void BecomeSnapshot()
    {
        State = ProgressState.Snapshot;
        IsProbeSent = false;
        Inflights.Clear();
    }

    /// <summary>Records an append with entries up to <paramref name="last"/>.</summary>
    internal void Sent(ulong last, int bytes, long nowNs)
    {
        if (Received + 1 >= Next)
        {
            ReceivedMovedNs = nowNs;
        }

        if (State == ProgressState.Probe)
        {
            (IsProbeSent, ProbeLast, _probeBytes) = (true, last, bytes);
            return;
        }

        Invariant.Holds(last >= Next);
        Inflights.Add(last, bytes);
        Next = last + 1;
    }

    /// <summary>Undoes <see cref="Sent"/> for the entries from <paramref name="first"/> on.</summary>
    internal void Unsent(ulong first)
    {
        ProbeLast = 0;
        if (State is ProgressState.Replicate or ProgressState.Loading && first < Next)
        {
            IsLinkFull = true;
            Next = ulong.Max(first, Match + 1);
            Inflights.RemoveFrom(first);
        }
    }

    /// <summary>Records an acknowledgement. Returns true if the match index increased.</summary>
    internal bool Acknowledged(ulong durable, ulong received, long nowNs)
    {
        Invariant.Holds(durable <= received);
        if (received != Received)
        {
            Received = received;
            ReceivedMovedNs = nowNs;
        }

        if (durable <= Match)
        {
            return false;
        }

        Match = durable;
        Next = ulong.Max(Next, durable + 1);
        path.Delivered(Inflights.FreeThrough(durable), nowNs);
        return true;
    }

    /// <summary>Twice what the path delivers until an append is acknowledged.</summary>
    /// <remarks>So a window that limits the rate doubles, and the queue on a slow link stays short.</remarks>
    /// <param name="shareBytes">The least window; <see cref="int.MaxValue"/> if no other group sends.</param>
    private long WindowBytes(int shareBytes)
    {
        // An append waits for the follower's write in flight, then for its own.
        bool isAlone = shareBytes == int.MaxValue;
        long delayNs = RoundTripNs + (2 * 1000L * FlushMicros);
        long spanNs = isAlone ? (2 * delayNs) + QueueNs : delayNs >= LongPathNs ? 2 * delayNs : 0;
        return long.Max(isAlone ? WindowBytesMin : shareBytes, path.BytesIn(spanNs));
    }
}
