using System.Collections.Generic;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>The replication state of one document, shared by the rules in this folder.</summary>
internal sealed class SyncState
{
    private long _deadlineNs;

    internal SyncState(uint self, DocumentState document, ISyncPort port, SyncOptions options)
    {
        options.Verify();
        Self = self;
        Document = document;
        Port = port;
        Options = options;
        Early = new EarlyIntervals(options);
        Fetch = new FetchState(options);
        Proposed.CopyFrom(document.Vector);
        Applied.CopyFrom(document.Vector);
    }

    /// <summary>This replica's ID.</summary>
    internal uint Self { get; }

    internal DocumentState Document { get; }

    internal ISyncPort Port { get; }

    internal SyncOptions Options { get; }

    /// <summary>The other members.</summary>
    internal List<SyncPeer> Peers { get; } = [];

    internal SyncCounters Counters { get; } = new();

    /// <summary>The time of this turn.</summary>
    internal long NowNs { get; set; }

    /// <summary>The wall clock, in nanoseconds since 1970.</summary>
    internal long WallNs { get; set; }

    /// <summary>The events that are applied or already proposed to the local log.</summary>
    internal VersionVector Proposed { get; } = new();

    /// <summary>The document's vector when it was last checked.</summary>
    internal VersionVector Applied { get; } = new();

    /// <summary>When unapplied proposals count as lost.</summary>
    internal long LostAtNs { get; set; } = long.MaxValue;

    /// <summary>The actor that must have advanced from this sequence by <see cref="LostAtNs"/>.</summary>
    internal (int Actor, ulong Applied) Watched { get; set; }

    /// <summary>Rises whenever the document is seen to have changed.</summary>
    internal ulong Changes { get; set; }

    internal EarlyIntervals Early { get; }

    /// <summary>The outgoing state transfers.</summary>
    internal List<ServedState> Served { get; } = [];

    /// <summary>The incoming state transfer.</summary>
    internal FetchState Fetch { get; }

    /// <summary>Whether a replacement state is being fetched. Meanwhile no remote events are accepted.</summary>
    internal bool IsReplacing => Fetch.Peer is not null && Fetch.Use == StateUse.Replace;

    /// <summary>The last boot ID of ours that a peer's digest showed.</summary>
    internal ulong KnownBootId { get; set; }

    /// <summary>When to propose the boot's confirmation again, in case the proposal was lost.</summary>
    internal long ConfirmAtNs { get; set; }

    /// <summary>The last accepted sequence of a retired actor; <see cref="ulong.MaxValue"/> for a live one.</summary>
    internal ulong EndOf(int actor) =>
        Document.Ends.TryGetValue(actor, out ActorEnd end) ? end.Last : ulong.MaxValue;

    /// <summary>Scratch buffer for a message body or a command.</summary>
    internal ByteBuffer Body { get; } = new(1024);

    /// <summary>The number of intervals proposed to the local log.</summary>
    internal ulong Taken { get; set; }

    /// <summary>Scratch buffer for the ranges of a pull request.</summary>
    internal ByteBuffer Ranges { get; } = new(256);

    /// <summary>Scratch vector for the events that are no longer retained.</summary>
    internal VersionVector Gone { get; } = new();

    /// <summary>Scratch table for the boots in a peer's digest.</summary>
    internal ActorBoots TheirBoots { get; } = new();

    internal VersionVector Scratch { get; } = new();

    /// <summary>The earliest time passed to <see cref="Wake"/> since the turn began.</summary>
    internal long DeadlineNs => _deadlineNs;

    /// <summary>
    /// Starts a turn. Clears the deadline, so each rule that waits must call <see cref="Wake"/> again.
    /// </summary>
    internal void BeginTurn(long nowNs, long wallNs)
    {
        NowNs = nowNs;
        WallNs = wallNs;
        _deadlineNs = long.MaxValue;
    }

    /// <summary>Requests a turn no later than the given time.</summary>
    internal void Wake(long atNs) => _deadlineNs = long.Min(_deadlineNs, atNs);

    /// <summary>The bytes to keep in flight on a path.</summary>
    internal static long WindowOf(PeerPath path, int bytesMin) =>
        path.TransferWindow(bytesMin, (long)SyncOptions.WindowGrowthMax * bytesMin);

    /// <summary>Records bytes that a path has delivered.</summary>
    internal void Measure(PeerPath path, int bytes)
    {
        path.RecordRoundTrip(Port.RoundTripNs(path.Replica));
        path.Delivered(bytes, NowNs);
    }

    /// <summary>Sends <see cref="Body"/>. On backpressure, schedules a retry and returns false.</summary>
    internal bool TrySend(SyncPeer peer, SyncMessage type)
    {
        if (Port.TrySend(peer.Id, type, Body.Written))
        {
            Counters.Sent(type, Body.Length);
            return true;
        }

        Wake(NowNs + Options.RetryNs);
        return false;
    }
}
