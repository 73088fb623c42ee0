using System;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Transport;
using CoreEngine.Proposals;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Checkpoints;

/// <summary>The kinds of entry. A replica can have one of each in flight.</summary>
internal enum OutboxSlot
{
    Request,
    Vote,
    SnapshotRequest,
    SnapshotVote,
    Handover,
    Announce,
    Reset,
}

/// <summary>Sends a group's checkpoint entries and messages, and tracks when it needs its next turn.</summary>
/// <remarks>Entries take no proposal slot, so a saturating application cannot starve them. Callers offer an entry in
/// every turn until the ledger shows its effect, and it is proposed again with backoff.</remarks>
internal sealed class CheckpointOutbox(GroupContext group, ProposalQueue queue, IByzantineDriver? byzantine)
{
    /// <summary>A correlation that matches no proposal slot.</summary>
    private const ulong NoCaller = int.MaxValue;

    private readonly ShardContext _shard = group.Shard;
    private readonly (ulong? Key, long RetryAtNs, long DelayNs)[] _sent =
        new (ulong?, long, long)[(int)OutboxSlot.Reset + 1];

    internal long Deadline { get; private set; } = long.MaxValue;

    internal long HeartbeatNs => ShardContext.Nanoseconds(_shard.Options.Heartbeat);

    internal void BeginTurn() => Deadline = long.MaxValue;

    /// <summary>Returns whether a deadline has passed, and otherwise schedules a turn for it.</summary>
    internal bool HasReached(long timeNs)
    {
        WakeAt(timeNs);
        return timeNs <= _shard.Now;
    }

    /// <summary>Schedules a step for a time that is still to come.</summary>
    internal void WakeAt(long timeNs) => Deadline = timeNs > _shard.Now ? long.Min(Deadline, timeNs) : Deadline;

    /// <summary>Returns whether the entry that a key identifies should be proposed now.</summary>
    internal bool IsDue(OutboxSlot slot, ulong key)
    {
        ref (ulong? Key, long RetryAtNs, long DelayNs) sent = ref _sent[(int)slot];
        sent = sent.Key == key ? sent : (key, 0, _shard.LeaderlessTimeoutNs / 2);
        return HasReached(sent.RetryAtNs);
    }

    internal void Propose(OutboxSlot slot, byte[] payload)
    {
        ref (ulong? Key, long RetryAtNs, long DelayNs) sent = ref _sent[(int)slot];
        bool isQueued = (byzantine?.ReserveQueue ?? queue)
            .TryEnqueue(NoCaller, EntryIdentity.OfControl(SessionControl.Checkpoint, 0, 0), payload);
        sent.RetryAtNs = _shard.Now + (isQueued ? sent.DelayNs : HeartbeatNs);
        sent.DelayNs = long.Min(2 * sent.DelayNs, 2 * _shard.LeaderlessTimeoutNs);
        _ = HasReached(sent.RetryAtNs);
        group.Control.Signal();
        _shard.TurnAgain = true;
    }

    /// <param name="window">The sequence field: see <see cref="SnapshotUpload"/>.</param>
    /// <param name="probe">The correlation field.</param>
    internal bool TrySend(
        uint replica,
        MessageType type,
        ReadOnlySpan<byte> body,
        ReadOnlySpan<byte> tail = default,
        int window = 0,
        ulong probe = 0)
    {
        Lane lane = type is MessageType.SnapshotOffer or MessageType.SnapshotChunk ? Lane.Bulk : Lane.Control;
        var frame = new FrameHeader((byte)type, 0, group.Id, _shard.Replica, replica, 0, (ulong)window, probe);
        _shard.TurnAgain = true;
        return _shard.TrySend(lane, frame, body, tail);
    }

    internal void Log(LogEvent kind, string text) => group.Report(kind, text);
}
