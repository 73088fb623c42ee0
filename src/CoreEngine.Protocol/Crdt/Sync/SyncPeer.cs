using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>The replication state for one peer.</summary>
internal sealed class SyncPeer(uint id)
{
    /// <summary>The capacity of the ring of unacknowledged messages.</summary>
    internal const int PushSlots = 64;

    private readonly (ulong Last, int Bytes)[] _pushed = new (ulong, int)[PushSlots];
    private int _firstPushed;

    internal uint Id { get; } = id;

    /// <summary>Whether the transport reports the link as up.</summary>
    internal bool IsUp { get; set; }

    /// <summary>
    /// Whether the peer has sent a digest since the link came up. Nothing is pushed before that, because it may already
    /// have the events, or different ones.
    /// </summary>
    internal bool HasSentDigest { get; set; }

    /// <summary>
    /// Whether the peer has different events under the same dots. Until that is resolved, neither side accepts the
    /// other's events, whose references would mean something else.
    /// </summary>
    internal bool IsForked { get; set; }

    /// <summary>Its last digest showed two writers with one actor ID, so <see cref="Known"/> may refer to other events
    /// than ours and proves no copy.</summary>
    internal bool HasSecondWriter { get; set; }

    /// <summary>The events that the peer has on disk, as it reported or as its messages imply.</summary>
    internal VersionVector Known { get; } = new();

    /// <summary>The actor whose events are being pushed.</summary>
    internal int PushActor { get; private set; }

    /// <summary>The last local sequence that was sent or that the peer already has.</summary>
    internal ulong Sent { get; private set; }

    /// <summary>Pushed messages that are not acknowledged.</summary>
    internal int PushedCount { get; private set; }

    /// <summary>Their bytes.</summary>
    internal int PushedBytes { get; private set; }

    /// <summary>When to probe whether they were lost.</summary>
    internal long ResendAtNs { get; set; } = long.MaxValue;

    /// <summary>The current retransmission timeout.</summary>
    internal long ResendNs { get; set; }

    /// <summary>Whether the peer has sent events that may still need an acknowledgement.</summary>
    internal bool OwesAcknowledgement { get; set; }

    /// <summary>The events acknowledged to the peer. Reset if an acknowledgement may have been lost.</summary>
    internal VersionVector Acknowledged { get; } = new();

    /// <summary>Whether the peer has requested our digest.</summary>
    internal bool OwesDigest { get; set; }

    /// <summary>When to request its digest; <see cref="long.MaxValue"/> if there is no need.</summary>
    internal long DigestAtNs { get; set; } = long.MaxValue;

    /// <summary>The current digest interval.</summary>
    internal long DigestNs { get; set; }

    /// <summary><see cref="SyncState.Changes"/> when its state was last found equal to ours.</summary>
    internal ulong EqualAt { get; set; } = ulong.MaxValue;

    /// <summary><see cref="SyncState.Changes"/> at the last digest request.</summary>
    internal ulong RequestedAt { get; set; } = ulong.MaxValue;

    /// <summary>When to pull missing events from it.</summary>
    internal long PullAtNs { get; set; } = long.MaxValue;

    /// <summary>The deadline of the pull in flight; 0 if there is none.</summary>
    internal long ServedByNs { get; set; }

    /// <summary><see cref="SyncState.Taken"/> when the last pull was sent.</summary>
    internal ulong PulledAt { get; set; }

    /// <summary>The backoff after a pull that brought no progress.</summary>
    internal long PullNs { get; set; }

    /// <summary>The actor at which the next pull starts, if one request cannot list them all.</summary>
    internal int PullFrom { get; set; }

    /// <summary>The future timestamp for which its events are held back; 0 if none are.</summary>
    internal ulong RefusedTimestamp { get; set; }

    /// <summary>How far its hybrid clock was ahead of our wall clock when its own wall clock was last correct.
    /// </summary>
    internal ulong AcceptedLeadMs { get; set; }

    /// <summary>The earliest time for the next <see cref="SyncMessage.ClockRequest"/>.</summary>
    internal long ClockRequestAtNs { get; set; }

    /// <summary>The rate at which it acknowledges pushed events.</summary>
    internal PeerPath PushPath { get; } = new(id);

    /// <summary>The acknowledged bytes that the shard's path to the peer has not counted yet.</summary>
    internal long UnreportedBytes { get; set; }

    /// <summary>The rate at which it delivers a state.</summary>
    internal PeerPath FetchPath { get; } = new(id);

    /// <summary>The actor whose events it pushes; 0 if unknown.</summary>
    internal int Actor { get; set; }

    /// <summary>When an event of that actor was first found missing since its last push, or null.</summary>
    internal long? AwaitedNs { get; set; }

    /// <summary>When its last message arrived.</summary>
    internal long HeardNs { get; set; }

    /// <summary>When it was last probed.</summary>
    internal long ProbedNs { get; set; }

    /// <summary>Nothing that was sent to it or by it before this time is still in flight.</summary>
    internal long DrainedNs { get; set; }

    /// <summary>The last pushed event that had reached it then, whether or not that was durable.</summary>
    internal ulong Arrived { get; set; }

    /// <summary>Its probe that is not answered yet.</summary>
    internal (ulong Time, int Actor)? OwedProbe { get; set; }

    /// <summary>Restarts pushing after the last event that the peer is known to have.</summary>
    internal void BeginPush(int actor)
    {
        PushActor = actor;
        Sent = Known[actor];
        Arrived = 0;
        PushedCount = 0;
        PushedBytes = 0;
        ResendAtNs = long.MaxValue;
    }

    /// <summary>Records a pushed message that ends at a sequence.</summary>
    internal void RecordPushed(ulong last, int bytes)
    {
        Invariant.Holds(last > Sent);
        Invariant.Holds(PushedCount < PushSlots);
        _pushed[(_firstPushed + PushedCount) % PushSlots] = (last, bytes);
        PushedCount++;
        PushedBytes += bytes;
        Sent = last;
    }

    /// <summary>Removes acknowledged messages from the window, and returns whether there were any.</summary>
    internal bool DropAcknowledged()
    {
        ulong known = Known[PushActor];
        bool any = false;
        while (PushedCount > 0 && _pushed[_firstPushed].Last <= known)
        {
            PushedBytes -= _pushed[_firstPushed].Bytes;
            _firstPushed = (_firstPushed + 1) % PushSlots;
            PushedCount--;
            any = true;
        }

        Sent = ulong.Max(Sent, known);
        return any;
    }
}
