using System;
using System.Collections.Generic;
using System.Text;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Crdt.Sync;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;
using CoreEngine.Simulation.Documents;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>One replica: the document, its own log, and its part in the replication.</summary>
/// <remarks>A command is durable when it is applied; a crash loses what was only proposed.</remarks>
internal sealed class SyncNode(SyncWorld world, uint id) : ISyncPort
{
    private readonly List<(byte[] Command, ulong Stamp)> _log = [];
    private readonly Queue<byte[]> _proposed = new();
    private readonly List<byte[]> _snapshot = [];
    private readonly ByteBuffer _reply = new();
    private HybridClock _clock;
    private int _life;
    private ((byte[] Command, ulong Stamp)[] Log, byte[][] Snapshot) _copy = ([], []);

    internal uint Id { get; } = id;

    internal bool IsUp { get; private set; }

    internal DocumentState State { get; private set; } = new();

    internal AntiEntropy Sync { get; private set; } = null!;

    /// <summary>Carries word between the document and the control group, where there is one.</summary>
    internal ControlClient? Keeper { get; private set; }

    /// <summary>When it wants to turn next.</summary>
    internal long DeadlineNs => long.Min(Sync.DeadlineNs, Keeper?.DeadlineNs ?? long.MaxValue);

    /// <summary>Commands that were proposed, and that were applied, since it started.</summary>
    internal ulong Appended { get; private set; }

    internal ulong Applied { get; private set; }

    /// <summary>Rises with every start and every crash.</summary>
    internal int Life => _life;

    /// <summary>Its wall clock goes ahead by so much.</summary>
    internal long ClockAheadNs { get; set; }

    /// <summary>Its medium completes nothing, until <see cref="FreeMedium"/>.</summary>
    internal bool IsMediumStuck { get; set; }

    /// <summary>The number under which it writes.</summary>
    internal int Actor { get; private set; }

    /// <summary>What it has reported as refused.</summary>
    internal List<(RejectReason Reason, int Actor)> Refusals { get; } = [];

    /// <summary>Times that a peer with the same events had another state.</summary>
    internal int Differences { get; private set; }

    /// <summary>Elements that it has shown, and those of them that it does not show any more.</summary>
    internal HashSet<string> Seen { get; set; } = [];

    internal HashSet<string> Gone { get; } = [];

    /// <summary>Times that a peer's state could not take the place of its own.</summary>
    internal int Lacking { get; private set; }

    /// <summary>Everything that was proposed is durable.</summary>
    internal bool IsIdle => _proposed.Count == 0;

    /// <summary>The process begins, with what the log holds.</summary>
    internal void Start()
    {
        State = new DocumentState(world.EventBytesMax, placement: Id % 2 == 0 ? SimulatedValueFile.Placement : null);
        Restore();
        foreach ((byte[] command, ulong stamp) in _log)
        {
            _reply.Clear();
            DocumentLog.Apply(State, command, stamp, _reply);
        }

        Actor = Actor == 0 && world.Desk is null ? ++world.Actors : Actor;
        (Appended, Applied) = (0, 0);
        IsUp = true;
        _life++;
        Sync = new AntiEntropy(Id, State, this, world.Options);
        foreach (SyncNode other in world.Nodes)
        {
            if (other != this)
            {
                Sync.Add(other.Id);
            }
        }

        Keeper = world.Desk?.KeeperOf(this);
        if (Keeper is null)
        {
            Begin();
        }

        world.TellLinks();
    }

    /// <summary>Its last number was retired: it writes under another one, and what nobody took from it first.</summary>
    internal void BeginAs(int actor)
    {
        Actor = actor;
        Begin();
        Propose([(byte)DocumentCommand.Return]);
    }

    /// <summary>Copies its medium.</summary>
    internal void SaveCopy()
    {
        Assert.False(IsUp);
        _copy = ([.. _log], [.. _snapshot]);
    }

    /// <summary>The copy takes the place of its medium.</summary>
    internal void UseCopy()
    {
        Assert.False(IsUp);
        _log.Clear();
        _log.AddRange(_copy.Log);
        _snapshot.Clear();
        _snapshot.AddRange(_copy.Snapshot);
    }

    /// <summary>The process ends, at any moment.</summary>
    internal void Crash()
    {
        IsUp = false;
        _life++;
        _proposed.Clear();
        world.TellLinks();
    }

    /// <summary>Keeps the state instead of the log so far.</summary>
    internal void TakeSnapshot() => Keep(State);

    private void Keep(DocumentState state)
    {
        var snapshot = new DocumentSnapshot(state);
        _snapshot.Clear();
        var piece = new ByteBuffer();
        while (snapshot.TryWrite(piece, 4096))
        {
            _snapshot.Add(piece.Written.ToArray());
            piece.Clear();
        }

        snapshot.Close();
        _log.Clear();
    }

    /// <summary>Its medium is lost: it comes back as a new one.</summary>
    internal void Wipe()
    {
        Assert.False(IsUp);
        _log.Clear();
        _snapshot.Clear();
        Actor = 0;
        Seen.Clear();
        Gone.Clear();
    }

    /// <summary>It begins with a state of somebody who is no member.</summary>
    internal void Seed(DocumentState state)
    {
        Assert.False(IsUp);
        Keep(state);
    }

    /// <summary>All that was proposed is durable at once.</summary>
    internal void FreeMedium()
    {
        IsMediumStuck = false;
        Flush(_life);
    }

    internal void Receive(uint from, SyncMessage type, byte[] body) =>
        Sync.Receive(from, type, body, world.Now, world.Wall + ClockAheadNs);

    internal void Turn()
    {
        Sync.Tick(world.Now, world.Wall + ClockAheadNs);
        Keeper?.Turn();
    }

    /// <summary>Proposes a transaction of a client.</summary>
    internal void Do(params (ObjectKind Kind, string Name, OperationCode Code, string Element)[] operations)
    {
        var command = new ByteBuffer();
        command.Byte((byte)DocumentCommand.Operations);
        foreach ((ObjectKind kind, string name, OperationCode code, string element) in operations)
        {
            byte[] text = Encoding.UTF8.GetBytes(element);
            bool isValue = kind is ObjectKind.LwwRegister or ObjectKind.MvRegister;
            byte[] amount = code == OperationCode.Increment ? CrdtReplica.Amount(text.Length) : text;
            Operation.Write(
                command,
                code,
                CrdtReplica.Path((kind, name)),
                isValue || code == OperationCode.Increment ? [] : text,
                isValue || code == OperationCode.Increment ? amount : []);
        }

        Propose(command.Written);
    }

    /// <summary>The control group has said where an actor ends.</summary>
    internal void Retire(int actor, ulong last, ulong? seen = null)
    {
        var command = new ByteBuffer();
        command.Byte((byte)DocumentCommand.News);
        command.Varint(seen ?? State.Seen);
        command.Varint((seen ?? State.Seen) + 1);
        command.Varint(State.Vector[0]);
        command.Varint((ulong)Protocol.Crdt.Control.UpdateKind.Final);
        command.Varint((ulong)actor);
        command.Varint(last);
        Propose(command.Written);
    }

    internal byte[] Canonical()
    {
        var target = new ByteBuffer();
        State.Vector.Write(target);
        StateWriter.WriteAll(State.Store, target);
        return target.Written.ToArray();
    }

    bool ISyncPort.TrySend(uint peer, SyncMessage type, ReadOnlySpan<byte> body) => world.Send(Id, peer, type, body);

    bool ISyncPort.TryPropose(ReadOnlySpan<byte> command)
    {
        if (world.Random.Chance(world.Faults.Refused, 100))
        {
            return false;
        }

        Propose(command);
        return true;
    }

    void ISyncPort.Refused(RejectReason reason, int actor, uint peer)
    {
        Refusals.Add((reason, actor));
        if (reason == RejectReason.Forked)
        {
            Keeper?.Retire(actor);
        }
    }

    void ISyncPort.Lacks(int actor)
    {
        Lacking++;
        Keeper?.Reopen(actor);
    }

    void ISyncPort.Differs(uint peer) => Differences++;

    public override string ToString() => $"{Id}{(IsUp ? "" : " down")} {State.Vector} ({Sync.Counters})"
        + (Keeper is null ? "" : $" as {State.Actor}{(Keeper.MayWrite ? "" : ", silent")}"
            + $"{(State.HasOrphans ? ", strayed" : "")}, news {State.Seen}, ends [{string.Join(' ', State.Ends)}]");

    private void Begin()
    {
        var begin = new ByteBuffer();
        DocumentLog.WriteBegin(begin, Actor, world.Random.Next() | 1);
        Propose(begin.Written);
    }

    private void Restore()
    {
        if (_snapshot.Count > 0)
        {
            var restore = new DocumentRestore(State);
            foreach (byte[] piece in _snapshot)
            {
                Assert.True(restore.TryTake(piece));
            }

            Assert.True(restore.TryEnd());
        }
    }

    /// <summary>What is proposed until the medium is ready becomes durable together.</summary>
    internal void Propose(ReadOnlySpan<byte> command)
    {
        Appended++;
        _proposed.Enqueue(command.ToArray());
        if (_proposed.Count == 1)
        {
            int life = _life;
            world.At(world.Random.Between(SyncWorld.Ms / 10, 3 * SyncWorld.Ms), () => Flush(life));
        }
    }

    private void Flush(int life)
    {
        if (life != _life || IsMediumStuck)
        {
            return;
        }

        while (_proposed.TryDequeue(out byte[]? command))
        {
            ulong stamp = _clock.Next(world.Wall + ClockAheadNs);
            _log.Add((command, stamp));
            _reply.Clear();
            DocumentLog.Apply(State, command, stamp, _reply);
            Assert.True(_reply.Length > 0);
            Applied++;
        }

        Sync.StateMoved();
        Turn();
        world.Watch?.Invoke(this);
    }
}
