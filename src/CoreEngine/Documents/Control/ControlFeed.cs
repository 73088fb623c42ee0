using System;
using System.Collections.Generic;
using CoreEngine.Loop;
using CoreEngine.Protocol.Crdt.Control;

namespace CoreEngine.Documents;

/// <summary>Wakes documents after control commands, and snapshots what a replica needs to open them alone.</summary>
/// <remarks>Runs in the control group's shard. After a restart, Raft applies no log entry until it hears from a leader,
/// so a replica that is alone knows only what is in its snapshot.</remarks>
internal sealed class ControlFeed(EngineLoop loop, GroupRuntime control, DocumentTurns turns)
{
    /// <summary>The pause between snapshots grows with their size.</summary>
    private const long SavePauseNs = 250_000_000;
    private const long SavePausePerDocumentNs = 100_000;

    private readonly ControlMembers _members = new(loop.Shard, control);
    private readonly ControlMachine _machine = (ControlMachine)control.Machine;
    private readonly List<ControlLink> _otherShards = [];
    private ControlState? _state;
    private ulong _index;
    private bool _hasLeft;
    private (ulong Epoch, int Retired) _fences;
    private (int Actors, int Documents) _counts;

    /// <summary>The index that a snapshot must reach; 0 if one has.</summary>
    private ulong _unsaved;
    private long _saveAtNs;

    /// <summary>Called once, when some replica has used named documents.</summary>
    internal Action? PartitionsRegistered { get; set; }

    /// <summary>Whether a snapshot holds all members, actors and registrations that were applied.</summary>
    internal bool IsSaved => _index == _machine.State.Index && _unsaved <= SavedIndex;

    private bool IsOutside => control.Context.HasLeft || _machine.Standing is { IsExcluded: true };

    private ulong SavedIndex => loop.Shard.Snapshots.Newest(control.Id)?.Manifest.Index ?? 0;

    /// <summary>Monotonic nanoseconds.</summary>
    internal long DeadlineNs => long.Min(
        long.Min(_members.DeadlineNs, _unsaved == 0 ? long.MaxValue : _saveAtNs),
        _machine.Standing?.Fence.DeadlineNs ?? long.MaxValue);

    /// <summary>Registers another shard that has documents, to be signalled after control commands.</summary>
    internal void Add(ControlLink shard)
    {
        if (!_otherShards.Contains(shard))
        {
            _otherShards.Add(shard);
        }

        shard.Signal();
    }

    internal void Turn()
    {
        _members.Turn();
        ControlState state = _machine.State;
        if (state != _state || state.Index != _index || IsOutside != _hasLeft)
        {
            Follow(state);
        }

        if (_unsaved != 0 && loop.Shard.Now >= _saveAtNs)
        {
            Save(state);
        }

        if (loop.Shard.Now >= _machine.Standing?.Fence.DeadlineNs)
        {
            _machine.Standing.Fence.Review(new Group(control), loop.Shard.Now);
        }
    }

    private void Follow(ControlState state)
    {
        (ulong, int) fences = (state.Epoch, state.Actors.Retired);
        (int, int) counts = (state.Actors.Count, state.Documents);
        if (state != _state || fences != _fences || IsOutside != _hasLeft)
        {
            _hasLeft = IsOutside;
            turns.WakeAll();
        }

        if (fences != _fences || counts != _counts)
        {
            _saveAtNs = _unsaved == 0 ? loop.Shard.Now + PauseFor(state) : _saveAtNs;
            _unsaved = state.Index;
        }

        (_state, _index, _fences, _counts) = (state, state.Index, fences, counts);
        foreach (uint id in _machine.Changed)
        {
            turns.Wake(id);
        }

        _machine.Changed.Clear();
        turns.WakeAwaitingControl();
        _otherShards.ForEach(static shard => shard.Signal());
        if (PartitionsRegistered is { } registered && DocumentPartitions.AnyIn(state, loop.Shard.Options.Shards))
        {
            PartitionsRegistered = null;
            registered();
        }
    }

    private void Save(ControlState state)
    {
        if (control.Fault is not null || IsSaved)
        {
            _unsaved = 0;
            return;
        }

        control.Snapshots.Request(null);

        // The next check only confirms the snapshot, unless it failed or there is more to save.
        _saveAtNs = loop.Shard.Now + (4 * PauseFor(state));
    }

    private static long PauseFor(ControlState state) => SavePauseNs + (state.Documents * SavePausePerDocumentNs);
}
