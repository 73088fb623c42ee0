using System;
using System.Collections.Generic;
using System.Threading;
using CoreEngine.IO;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Protocol;

namespace CoreEngine.Documents;

/// <summary>Schedules a shard's documents. A turn visits only those that were woken or whose deadline has passed.
/// </summary>
/// <remarks>Shard's thread only.</remarks>
internal sealed class DocumentTurns(EngineLoop loop) : IShardService
{
    private readonly List<DocumentReplication> _all = [];
    private readonly Dictionary<uint, DocumentReplication> _byId = [];
    private readonly Queue<DocumentReplication> _ready = new();

    /// <summary>An entry counts only while it equals its document's <see cref="DocumentSchedule.TimerNs"/>.</summary>
    private readonly PriorityQueue<DocumentReplication, long> _timers = new();

    /// <summary>Documents that wait for a reply from the control group, or for an actor ID.</summary>
    private readonly List<DocumentReplication> _awaitingControl = [];
    private long _wallOffsetNs;

    /// <summary>Any thread: the wall clock minus the monotonic clock, as of the last turn.</summary>
    internal long WallOffsetNs => Volatile.Read(ref _wallOffsetNs);

    /// <summary>The next time that a turn is needed, in monotonic nanoseconds.</summary>
    public long NextDeadline => _ready.Count > 0 ? loop.Shard.Now : long.Min(
        _timers.TryPeek(out _, out long timerNs) ? timerNs : long.MaxValue,
        long.Min(Feed?.DeadlineNs ?? long.MaxValue, Link?.DeadlineNs ?? long.MaxValue));

    internal IReadOnlyList<DocumentReplication> All => _all;

    /// <summary>Any thread: the numbered documents that may have changes which no other replica has, from their opening
    /// until they close with all confirmed. Only the first shard has any.</summary>
    internal DocumentMarkers OnlyCopies { get; } = new(loop.Shard.Options, "only-copy-");

    /// <summary>Any thread: those that are stored for a peer, and that the application has never opened here.</summary>
    internal DocumentMarkers Spares { get; } = new(loop.Shard.Options, "spare-");

    /// <summary>Any thread: the replicas that may have the only other copy of a document that is closed here.</summary>
    internal DocumentMarkers Holders { get; } = new(loop.Shard.Options, "holder-");

    /// <summary>Null unless the control group runs in this shard.</summary>
    internal ControlFeed? Feed { get; private set; }

    /// <summary>Null until the shard's documents have a control group.</summary>
    internal ControlLink? Link { get; private set; }

    /// <summary>How often a document has been visited.</summary>
    internal long Visits { get; private set; }

    /// <summary>Adds a document and schedules its first turn.</summary>
    internal void Add(DocumentReplication document)
    {
        _all.Add(document);
        _byId.Add(document.Id, document);
        Wake(document);
    }

    /// <summary>The control group has opened, in this shard or in the first. Repeating the call is harmless.</summary>
    internal void Serve(GroupRuntime control)
    {
        bool isHere = loop.Find(control.Id) == control;
        Link ??= new ControlLink(loop, control, isHere);
        Feed ??= isHere ? new ControlFeed(loop, control, this) : null;
    }

    /// <summary>Visits a document in the next turn.</summary>
    internal void Wake(DocumentReplication document)
    {
        if (!document.Schedule.IsReady)
        {
            document.Schedule.IsReady = true;
            _ready.Enqueue(document);
        }
    }

    /// <summary>The same by ID, if the document is open in this shard.</summary>
    internal void Wake(uint id)
    {
        if (_byId.TryGetValue(id, out DocumentReplication? document))
        {
            Wake(document);
        }
    }

    internal void WakeAll()
    {
        foreach (DocumentReplication document in _all)
        {
            Wake(document);
        }
    }

    /// <summary>The control group has applied a command.</summary>
    internal void WakeAwaitingControl()
    {
        foreach (DocumentReplication document in _awaitingControl)
        {
            document.Schedule.AwaitsControl = false;
            Wake(document);
        }

        _awaitingControl.Clear();
    }

    /// <summary>Runs the turns of the documents that are woken or due.</summary>
    public bool Turn()
    {
        if (Link is null)
        {
            return false;
        }

        Volatile.Write(ref _wallOffsetNs, loop.Shard.WallNs - loop.Shard.Now);
        Feed?.Turn();
        Link.Turn();
        WakeDue();
        bool any = false;
        for (int left = _ready.Count; left > 0; left--)
        {
            DocumentReplication document = _ready.Dequeue();
            document.Schedule.IsReady = false;
            Visits++;
            any |= document.Turn();
            SetTimer(document);
            if (document.AwaitsControl && !document.Schedule.AwaitsControl)
            {
                document.Schedule.AwaitsControl = true;
                _awaitingControl.Add(document);
            }
        }

        return any;
    }

    /// <summary>Fails the waiting callers after all of the shard's groups have stopped.</summary>
    internal void End()
    {
        _all.ForEach(static document => document.Turn());
        _all.ForEach(RecordClosed);
        foreach (GroupRuntime group in loop.Groups)
        {
            (group.Machine as DocumentMachine)?.Files?.Dispose();
        }
    }

    public void GroupStopping(GroupRuntime group) => Wake(group.Id);

    public void GroupRemoved(GroupRuntime group, int position)
    {
        (group.Machine as DocumentMachine)?.Files?.Dispose();
        if (_byId.Remove(group.Id, out DocumentReplication? document))
        {
            _ = _all.Remove(document);
            RecordClosed(document);
            document.Schedule.TimerNs = null;
            Wake(document);
            RebuildTimers();
        }
    }

    public void LinkChanged(in LinkEvent change)
    {
        foreach (DocumentReplication document in _all)
        {
            document.LinkChanged(change.Peer, change.Connected);
        }
    }

    public bool Handles(MessageType type) => type == MessageType.Document;

    public ReceiveResult Receive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (_byId.TryGetValue(header.Group, out DocumentReplication? document))
        {
            document.Receive(header, body);
        }
        else
        {
            loop.Shard.Counters.FramesForUnknownGroup++;
        }

        return ReceiveResult.Accepted;
    }

    private void RecordClosed(DocumentReplication document)
    {
        bool? isOnlyCopy = document.Copies.HasClosedOnlyCopy();
        if (isOnlyCopy == false && document.Machine.Directory is null)
        {
            foreach (uint replica in document.Copies.ListHolders())
            {
                Holders.Add(replica);
            }

            // A stop may close thousands, and a marker that returns only causes another comparison.
            OnlyCopies.Remove(document.Id, mayReturn: true);
        }
        else if (isOnlyCopy == true && document.Machine.Directory is null)
        {
            OnlyCopies.Add(document.Id);
        }

        if (isOnlyCopy == true)
        {
            loop.Shard.Options.Report(
                LogEvent.OnlyCopy,
                $"{document.Identity} has closed with changes that no other replica has confirmed. Keep this "
                + "replica's disk until the document has been open here and on another replica");
        }
    }

    private void WakeDue()
    {
        while (_timers.TryPeek(out DocumentReplication? document, out long timerNs) && timerNs <= loop.Shard.Now)
        {
            _ = _timers.Dequeue();
            if (timerNs != document.Schedule.TimerNs)
            {
                continue;
            }

            document.Schedule.TimerNs = null;
            if (document.DeadlineNs <= loop.Shard.Now)
            {
                Wake(document);
            }
            else
            {
                SetTimer(document);
            }
        }
    }

    /// <summary>A timer only moves earlier, so a deadline that every write postpones costs nothing.</summary>
    private void SetTimer(DocumentReplication document)
    {
        if (document.DeadlineNs >= (document.Schedule.TimerNs ?? long.MaxValue))
        {
            return;
        }

        document.Schedule.TimerNs = document.DeadlineNs;
        _timers.Enqueue(document, document.DeadlineNs);
        if (_timers.Count > 2 * (_all.Count + 1))
        {
            RebuildTimers();
        }
    }

    private void RebuildTimers()
    {
        _timers.Clear();
        foreach (DocumentReplication document in _all)
        {
            if (document.Schedule.TimerNs is { } timerNs)
            {
                _timers.Enqueue(document, timerNs);
            }
        }
    }
}

/// <summary>A document's position in the queues of <see cref="DocumentTurns"/>, which alone uses it.</summary>
internal struct DocumentSchedule
{
    internal bool IsReady;
    internal bool AwaitsControl;
    internal long? TimerNs;
}
