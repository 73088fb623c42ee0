using System.Buffers;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Protocol.Sessions;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>
/// Checks sessions: a sequence takes effect at one index however it is retried, a retry gets the original reply, a
/// sequence resolved as not applied stays so, and all replicas have the same table at the same index.
/// </summary>
internal sealed class SessionChecker(World world)
{
    private readonly Dictionary<(ulong Session, ulong Sequence), Known> _known = [];
    private readonly HashSet<(ulong Session, ulong Sequence)> _answeredFresh = [];
    private readonly Dictionary<ulong, (ulong Digest, uint Replica)> _tables = [];
    private readonly (int BootId, ulong Applied)[] _seen = new (int, ulong)[world.Options.Replicas + 1];

    /// <summary>Compares a replica's session table with the others' at the same index, after each turn.</summary>
    internal void Observe(SimulatedReplica replica)
    {
        ulong applied = replica.Runtime.Frontiers.Applied;
        if (applied == 0 || !replica.Runtime.Applier.IsIdle || _seen[replica.Id] == (replica.BootId, applied))
        {
            return;
        }

        _seen[replica.Id] = (replica.BootId, applied);
        Apply.SessionStage stage = replica.Runtime.Sessions;
        ulong digest = stage.IsStrict ? stage.DigestWithoutReplies : stage.Digest;
        (ulong Digest, uint Replica) first = (digest, replica.Id);
        bool isNew = _tables.TryAdd(applied, first);
        first = isNew ? first : _tables[applied];
        world.Check(
            Monitor.SessionTable,
            first.Digest == digest,
            $"replicas {first.Replica} and {replica.Id} hold different sessions at index {applied}");
    }

    /// <summary>Checks, once idle, that the session table survives serialization.</summary>
    internal void CheckBytes(SimulatedReplica replica)
    {
        SessionTable table = replica.Runtime.Sessions.Table;
        var bytes = new ArrayBufferWriter<byte>();
        SessionTableCodec.Write(table, bytes);
        bool isRead = SessionTableCodec.TryRead(bytes.WrittenSpan, out SessionTable read, out string reason);
        world.Check(
            Monitor.SessionTable,
            isRead && read.Digest == table.Digest,
            $"replica {replica.Id} cannot read its own sessions again: {reason}");
    }

    /// <summary>Checks the receipt of a completed proposal.</summary>
    internal void Answered(
        SimulatedReplica replica, ulong session, ulong sequence, ulong value, in Receipt receipt, ulong reply)
    {
        Known known = _known.GetValueOrDefault((session, sequence));
        string name = $"sequence {sequence} of session {session}";
        world.Monitors.Rare.Sometimes(RareState.SequenceSettled, receipt.Refusal.Code == RefusalCode.SequenceSettled);
        world.Monitors.Rare.Sometimes(RareState.SessionExpired, receipt.Refusal.Code == RefusalCode.SessionExpired);
        world.Monitors.Rare.Sometimes(RareState.RepeatAnswered, receipt.IsRepeat);
        if (receipt.Refusal.Code == RefusalCode.SequenceSettled)
        {
            world.Check(Monitor.SessionResult, known.Index == 0, $"{name} was committed, and then without effect");
            _known[(session, sequence)] = known with { IsVoid = true };
        }

        world.Check(
            Monitor.SessionResult,
            receipt.Outcome != Outcome.Acknowledged,
            $"{name} was acknowledged without a commit");
        if (receipt.Outcome != Outcome.Committed)
        {
            world.Check(
                Monitor.SessionResult,
                receipt.Refusal.Code != RefusalCode.RepeatDiffers,
                $"{name}: one command was taken for two");
            return;
        }

        world.Check(Monitor.SessionResult, !known.IsVoid, $"{name} was without effect, and then committed");

        // Only the attempt that executed has a fresh reply.
        bool isFalselyFresh =
            receipt.Guarantee.Recency.Kind == RecencyKind.Fresh && !_answeredFresh.Add((session, sequence));
        if (known.Index == 0)
        {
            world.Monitors.Answered(replica, value, receipt);
            bool hasReply = !receipt.IsReplyEvicted && receipt.WrittenReplyLength > 0;
            _known[(session, sequence)] = new Known(
                receipt.Coordinate.Index, receipt.Coordinate.LeaderEpoch, hasReply, reply, false);
            return;
        }

        world.Check(
            Monitor.Once,
            known.Index == receipt.Coordinate.Index && known.Term == receipt.Coordinate.LeaderEpoch,
            $"{name} took effect at {known.Index} of term {known.Term}, and is reported as {receipt.Coordinate}");
        bool isComparable = known.HasReply && !receipt.IsReplyEvicted;
        world.Check(
            Monitor.SessionResult,
            !isComparable || known.Reply == reply,
            $"{name} was answered {known.Reply}, its repeat {reply}");
        world.Check(Monitor.SessionResult, !isFalselyFresh, $"{name} was labelled fresh twice");
    }

    private readonly record struct Known(ulong Index, ulong Term, bool HasReply, ulong Reply, bool IsVoid);
}
