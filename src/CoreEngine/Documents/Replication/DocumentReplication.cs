using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Crdt.Sync;
using CoreEngine.Protocol.Time;

namespace CoreEngine.Documents;

/// <summary>Connects a document's local log to its peers: sends applied events, and proposes received ones.</summary>
/// <remarks>Shard's thread only, unless a member says otherwise.</remarks>
internal sealed class DocumentReplication : ISyncPort
{
    /// <summary>The minimum time between log lines about rejected events.</summary>
    private const long WarningPeriodNs = 10_000_000_000;

    /// <summary>The pause before the backlog tries a full log again.</summary>
    private const long BacklogRetryNs = 1_000_000;

    private readonly EngineLoop _loop;
    private readonly DocumentTurns _turns;
    private readonly GroupRuntime _log;
    private readonly DocumentMachine _machine;

    /// <summary>The anti-entropy protocol. The shard must not use it while <see cref="IsBusy"/>.</summary>
    private readonly AntiEntropy _sync;

    private readonly DocumentWaits _waits;

    /// <summary>Work deferred while <see cref="IsBusy"/>. Created on first use.</summary>
    private DocumentBacklog? _backlog;

    private DeferredCompactions? _compactions;

    /// <summary>Scratch space for <see cref="TryPropose"/>.</summary>
    private byte[] _batch = new byte[4096];

    /// <summary>The state or the peers may have changed since anti-entropy was last notified.</summary>
    private bool _hasMoved = true;

    private int _members = 1;

    /// <summary>
    /// Whether replication is enabled; never reset. A partition is writable before it is registered, but must not be
    /// shared: the control group assumes that actors retired before the registration wrote nothing.
    /// </summary>
    private bool _isShared;

    /// <summary>The control group's membership epoch that the peer list reflects; 0 before the first.</summary>
    private ulong _membersVersion;

    private (RejectReason Reason, long UntilNs) _warned;

    /// <summary>Belongs to <see cref="DocumentTurns"/>.</summary>
    internal DocumentSchedule Schedule;

    internal DocumentReplication(EngineLoop loop, GroupRuntime log, GroupRuntime control, SyncOptions options)
    {
        Control = control;
        _loop = loop;
        _turns = loop.Service<DocumentTurns>();
        _log = log;
        _machine = (DocumentMachine)log.Machine;
        _machine.Moved = OnMoved;
        _sync = new AntiEntropy(loop.Shard.Replica, _machine.State, this, options);
        _waits = new DocumentWaits(this, _machine, _sync);
        Watches = new DocumentWatches(_machine.State);
        Copies = new DocumentCopies(this);
        log.OwesPeers = Copies.DelaysClose;
        Identity = new DocumentIdentity(loop.Shard.Log.Identity.Cluster, log.Id, log.Name);
        _machine.Directory?.Deleted = Watches.EndStale;
        _isShared = _machine.Directory is null || _machine.State.Seen > 0;
    }

    internal DocumentIdentity Identity { get; }

    internal uint Id => _log.Id;

    internal EngineLoop Loop => _loop;

    internal GroupRuntime Log => _log;

    internal DocumentMachine Machine => _machine;

    internal string Name => _log.Name;

    internal DocumentWatches Watches { get; }

    internal DocumentCopies Copies { get; }

    /// <summary>Whether this replica may take from bounded counters.</summary>
    internal required RightsLease Rights { get; init; }

    /// <summary>The control client, which talks to the control group. Set before the first turn.</summary>
    internal ControlClient? ControlClient { get; set; }

    /// <summary>Completes with null once this replica may write, or with the reason why it never will.</summary>
    internal TaskCompletionSource<string?> Begun { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The local replica of the control group, which may run in another shard.</summary>
    internal GroupRuntime Control { get; }

    /// <summary>Any thread: the history that the dots belong to. The term is on disk, so it is known offline.</summary>
    internal ulong History => HistoryTerms.IdOf(Control.View.Term);

    /// <summary>Any command of the control group may matter, not only those about this document.</summary>
    internal bool AwaitsControl => _log.Fault is null && ControlClient is { IsIdle: false };

    private ControlMachine ControlMachine => (ControlMachine)Control.Machine;

    /// <summary>Any thread: the number of anti-entropy peers plus one.</summary>
    internal int Members => Volatile.Read(ref _members);

    internal SyncCounters Counters => _sync.Counters;

    internal DocumentWaits Waits => _waits;

    internal IReadOnlyList<SyncPeer> Peers => _sync.Peers;

    /// <summary>Any thread: why no change may be acknowledged here, or default.</summary>
    internal Refusal Departure =>
        Control.Context.HasLeft ? Control.Context.Removal : ControlMachine.Standing?.Departure ?? default;

    /// <summary>Any thread. Created on first use.</summary>
    internal DeferredCompactions Compactions => LazyInitializer.EnsureInitialized(ref _compactions, static () => new());

    internal DocumentStatus Status => DocumentStatus.Of(_machine.State, _sync);

    /// <summary>The next time that a turn is needed, in monotonic nanoseconds.</summary>
    internal long DeadlineNs { get; private set; }

    /// <summary>The document was stopped with its state intact, so local reads are still served.</summary>
    internal bool IsReadOnly { get; set; }

    /// <summary>A worker has the state or the replication state, so the shard's thread must leave both alone.</summary>
    internal bool IsBusy => _machine.IsOnWorker || IsOffloaded;

    private bool IsOffloaded => _backlog is { IsOffloaded: true };

    private DocumentBacklog Backlog => _backlog ??= new DocumentBacklog(this);

    /// <summary>Any thread: the wall clock as a timestamp if a clock jump has left the hybrid clock in the future,
    /// where it no longer orders concurrent writes by time; otherwise 0.</summary>
    internal ulong WallTimestamp()
    {
        ulong limit = default(HybridClock).Next(_loop.Shard.WallNs + HybridClock.DriftNsDefault);
        return _machine.LatestTimestamp <= limit
            ? 0
            : default(HybridClock).Next(_loop.Shard.FreshNow() + _turns.WallOffsetNs);
    }

    internal DocumentToken TokenOf(Dot dot) => new(Id, dot) { History = History };

    /// <summary>Runs the document's part of a shard turn; false if it has stopped or is busy.</summary>
    internal bool Turn()
    {
        Watches.SetEnded(_log.Fault is not null || Departure.Code == RefusalCode.Removed);
        if (_log.Fault is not null)
        {
            _backlog?.Abandon();
            _waits.EndAll();
            DeadlineNs = long.MaxValue;
            _ = Begun.TrySetResult(_log.Fault.Reason);
            return false;
        }

        if (!TryDrainBacklog())
        {
            return false;
        }

        if (!_isShared || ControlMachine.State.MembersVersion != _membersVersion)
        {
            FollowControl();
        }

        if (_hasMoved)
        {
            _hasMoved = false;
            _sync.StateMoved();
        }

        _sync.Tick(_loop.Shard.Now, _loop.Shard.WallNs);
        _sync.ReportDeliveries(_loop.Shard.Paths);
        _waits.Poll(_loop.Shard.Now);
        lock (ControlMachine.Gate)
        {
            ControlClient?.Turn();
        }

        Rights.Turn();
        _compactions?.Turn(this);
        _machine.ProposeUpkeep(this);
        DeadlineNs = long.Min(
            long.Min(long.Min(_sync.DeadlineNs, _waits.DeadlineNs), _machine.DeadlineNs),
            long.Min(Rights.DeadlineNs, ControlClient?.DeadlineNs ?? long.MaxValue));
        if (ControlClient is { } client && (client.MayWrite || client.Refusal is not null))
        {
            _ = Begun.TrySetResult(client.Refusal);
        }

        return true;
    }

    /// <summary>False if the turn must wait. A worker wakes the document when it returns.</summary>
    private bool TryDrainBacklog()
    {
        bool isDrained = !_machine.IsOnWorker && _backlog?.TryDrain() != false;
        if (!isDrained && !IsBusy)
        {
            _waits.Poll(_loop.Shard.Now);
        }

        DeadlineNs = isDrained ? DeadlineNs : IsBusy ? long.MaxValue : _loop.Shard.Now + BacklogRetryNs;
        return isDrained;
    }

    /// <summary>Gives the document a turn. Without one, an idle document costs the shard nothing.</summary>
    internal void Wake() => _turns.Wake(this);

    internal void WakeFromAnyThread() => _loop.Post(Wake, static () => { });

    private void FollowControl()
    {
        lock (ControlMachine.Gate)
        {
            FollowMembers(ControlMachine.State);
            if (!_isShared && ControlMachine.State.Find(Id)?.Name == Name)
            {
                _isShared = true;
                foreach (SyncPeer peer in _sync.Peers)
                {
                    LinkChanged(peer.Id, _loop.Peers.IsLinked(peer.Id));
                }
            }
        }
    }

    /// <summary>Adds a replication peer.</summary>
    internal void Add(uint peer)
    {
        _sync.Add(peer);
        _sync.LinkChanged(peer, _isShared && _loop.Peers.IsLinked(peer));
        Volatile.Write(ref _members, _sync.Peers.Count + 1);
        _hasMoved = true;
    }

    /// <summary>
    /// Updates the peers from the control group's members. Until it has any, the configured peers apply.
    /// </summary>
    private void FollowMembers(ControlState control)
    {
        if (control.MembersVersion == _membersVersion)
        {
            return;
        }

        _membersVersion = control.MembersVersion;
        foreach (ControlMember member in control.Members)
        {
            if (member.Replica != _loop.Shard.Replica && !_sync.IsMember(member.Replica))
            {
                Add(member.Replica);
            }
        }

        for (int i = _sync.Peers.Count - 1; i >= 0; i--)
        {
            SyncPeer peer = _sync.Peers[i];
            peer.Actor = control.Actors.LiveOf(peer.Id);
            if (!control.HasMember(peer.Id))
            {
                _sync.Remove(peer.Id);
            }
        }

        Volatile.Write(ref _members, _sync.Peers.Count + 1);
        _hasMoved = true;
    }

    internal void LinkChanged(uint peer, bool isUp)
    {
        isUp &= _isShared;
        Wake();
        if (_log.Fault is null && (IsBusy || _backlog is { IsEmpty: false }))
        {
            Backlog.AddLinkChange(peer, isUp);
            return;
        }

        DeliverLinkChange(peer, isUp);
        _hasMoved = true;
    }

    internal void DeliverLinkChange(uint peer, bool isUp) => _sync.LinkChanged(peer, isUp);

    /// <summary>Handles a peer's message, or queues it if the document is busy or it needs a worker.</summary>
    internal void Receive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (_log.Fault is not null || !_isShared)
        {
            return;
        }

        _hasMoved = true;
        Wake();
        if (IsBusy || _backlog is { IsEmpty: false } || (DocumentBacklog.ScansState(header) && _machine.NeedsWorker))
        {
            Backlog.Add(header, body);
        }
        else
        {
            Deliver(header, body);
        }
    }

    /// <summary>Handles a message, on the thread that has the state.</summary>
    internal void Deliver(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (header.DocumentMessage >= DocumentWaits.FirstMessage)
        {
            _waits.Receive(header, body);
        }
        else
        {
            _sync.Receive(header.From, (SyncMessage)header.DocumentMessage, body, _loop.Shard.Now, _loop.Shard.WallNs);
        }
    }

    /// <summary>Any thread: runs a request on the shard's thread once no worker has the state.</summary>
    /// <param name="lost">Runs instead if the shard stops, or if the document stops while it is busy.</param>
    /// <param name="refuse">Runs instead if too many requests are waiting. A backup passes null: it has one request at
    /// a time and cannot abandon it.</param>
    internal void Post(Action request, Action lost, Action? refuse) => _loop.Post(
        () =>
        {
            if (_log.Fault is not null)
            {
                (_log.Applier.IsRunning ? lost : request)();
            }
            else if (!IsBusy)
            {
                request();
            }
            else if (refuse is null || Backlog.HasSpaceForRequest)
            {
                Backlog.Add(request, lost);
            }
            else
            {
                refuse();
            }
        },
        lost);

    /// <summary>Any thread: waits until the local state satisfies a read.</summary>
    internal async Task<Refusal> ReachAsync(DocumentRead read, CancellationToken cancellationToken) =>
        (await _waits.StateAsync(read, cancellationToken).ConfigureAwait(false)).Refusal;

    /// <summary>Any thread: runs a function between turns, or at once if the shard has stopped. Unlike a query, this
    /// works after the document has stopped.</summary>
    internal Task<T> InspectAsync<T>(Func<T> inspect, CancellationToken cancellationToken)
    {
        var task = new Task<T>(
            () => inspect(), CancellationToken.None, TaskCreationOptions.RunContinuationsAsynchronously);
        Post(Run, () => _ = RunStoppedAsync(), Refuse);
        return task.WaitAsync(cancellationToken);

        void Run() => task.RunSynchronously(TaskScheduler.Default);

        void Refuse()
        {
            inspect = () => throw new InvalidOperationException(
                $"{Identity} is busy, and {DocumentBacklog.RequestsMax} status calls are waiting for it. Check whether "
                + "a custom type blocks, and await each call before making the next.");
            Run();
        }

        async Task RunStoppedAsync()
        {
            while (_log.Applier.IsRunning)
            {
                await Ambient.Delay(1, cancellationToken).ConfigureAwait(false);
            }

            Run();
        }
    }

    /// <summary>Sends a message to another replica of the document.</summary>
    internal bool TrySend(uint peer, ulong type, ReadOnlySpan<byte> body, Lane lane)
    {
        var frame = new FrameHeader((byte)MessageType.Document, 0, Id, _loop.Shard.Replica, peer, 0, type, 0);
        bool isSent = _loop.Shard.Transport.TrySend(peer, lane, frame, default, body);
        _loop.Shard.FlushNeeded |= isSent;
        _loop.Shard.Counters.FramesSent += isSent ? 1 : 0;
        return isSent;
    }

    bool ISyncPort.TrySend(uint peer, SyncMessage type, ReadOnlySpan<byte> body) => IsOffloaded
        ? Backlog.EmitFrame(peer, type, body.ToArray())
        : TrySend(peer, (ulong)type, body, DocumentBacklog.LaneOf(type));

    long ISyncPort.RoundTripNs(uint peer) => _loop.Shard.Paths.RoundTripNs(peer);

    /// <summary>Proposes a command to the document's own log.</summary>
    public bool TryPropose(ReadOnlySpan<byte> command)
    {
        if (IsOffloaded)
        {
            return Backlog.EmitCommand(command.ToArray());
        }

        // The few bytes that begin a boot may use the log's reserve, or a full replica could not open to serve reads.
        bool isBegin = command is [(byte)DocumentCommand.Begin, ..];
        if ((_loop.Shard.IsLogFull && !isBegin) || _log.Fault is not null)
        {
            return false;
        }

        int size = ProposalReader.SizeOf(command.Length);
        if (_batch.Length < size)
        {
            _batch = new byte[int.Max(size, 2 * _batch.Length)];
        }

        Span<byte> batch = _batch.AsSpan(0, size);
        ProposalReader.Write(batch, default, command);
        _loop.Activate(_log);
        return _log.Driver.TryPropose(batch);
    }

    void ISyncPort.Refused(RejectReason reason, int actor, uint peer)
    {
        if (reason != _warned.Reason || _loop.Shard.Now >= _warned.UntilNs)
        {
            _warned = (reason, _loop.Shard.Now + WarningPeriodNs);
            string cause = reason switch
            {
                RejectReason.FutureStamp => "They are more than DocumentOptions.ClockDrift ahead of this replica's "
                    + "clock, and will be accepted once both clocks agree.",
                RejectReason.Forked => "Two data directories wrote with this actor ID, which will be retired.",
                _ => "The actor ID was retired; its replica will reapply them under a new one.",
            };
            _loop.Shard.Options.Report(
                LogEvent.DocumentRecovery,
                $"{Identity}: events of actor {actor} from replica {peer} are refused: {reason}. {cause}");
        }

        if (reason == RejectReason.Forked)
        {
            ControlClient?.Retire(actor);
        }
    }

    void ISyncPort.Lacks(int actor)
    {
        if (IsOffloaded)
        {
            Backlog.Emit(() => Reopen(actor));
        }
        else
        {
            Reopen(actor);
        }
    }

    private void Reopen(int actor)
    {
        lock (ControlMachine.Gate)
        {
            ControlClient?.Reopen(actor);
        }
    }

    void ISyncPort.Differs(uint peer) => _loop.Shard.Options.Report(
        LogEvent.StateDiverged,
        $"{Identity}: replica {peer} has the same events but a different state. Repairing the difference.");

    /// <summary>Schedules an immediate turn to replicate newly applied commands.</summary>
    internal void OnMoved()
    {
        _hasMoved = true;
        _loop.Shard.TurnAgain = true;
        Wake();
    }
}
