using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Peers;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Raft;

/// <summary>The membership changes that local callers are waiting for. Shard's thread only; a cold path.</summary>
/// <remarks>
/// A follower forwards the change in a MemberRequest, learns its log entry from the MemberReply (<c>u64 epoch | u64
/// term | u64 first | u64 second | u32 code | u32 zero</c>), and watches its own log for the commit. The correlation
/// identifies one attempt and has the boot ID in its upper half, so the follower ignores replies to other attempts and
/// the leader never serves an attempt twice.
/// </remarks>
internal sealed class MemberChanges(ShardContext shard, PeerIncarnations peers, GroupContext group, IRaftCore core)
{
    private const int ReplyBytes = 40;
    private const int WaitingMax = 64;
    private const long PeriodNs = 20_000_000;

    private readonly List<Waiting> _waiting = [];
    private Dictionary<uint, ulong>? _taken;
    private uint _attempts;

    internal bool Any => _waiting.Count > 0;

    /// <summary>When to poll the waiting changes next, if there are any. Monotonic nanoseconds.</summary>
    internal long DeadlineAfter(long now) => Any ? now + PeriodNs : long.MaxValue;

    internal void Add(MemberChange change, TaskCompletionSource<MembershipOutcome> done)
    {
        int named = int.Max(change.Set.Length, change.Remove.Length);
        if (named > Limits.ReplicasMax)
        {
            done.SetResult(Refused(new Refusal(RefusalCode.NobodyCouldLead, (ulong)named, Limits.ReplicasMax)));
            return;
        }

        Begin(new Waiting(change, done, shard.Now + shard.ProposalTimeoutNs));
    }

    /// <summary>Starts a forced recovery, which then completes like any other change.</summary>
    /// <remarks>A replica that has just started listens for a leader first. One that has just lost its leader needs an
    /// election timeout to notice, so it is refused only after that.</remarks>
    internal void Force(TaskCompletionSource<MembershipOutcome> done)
    {
        long startNs = long.Max(shard.Now, group.EmptyUntilNs);
        long refusalNs = startNs + shard.LeaderlessTimeoutNs;
        Begin(new Waiting(new MemberChange(), done, refusalNs + shard.ProposalTimeoutNs)
        {
            NextAttemptNs = startNs,
            ForcesUntilNs = refusalNs,
        });
    }

    /// <summary>Completes changes that are decided or have timed out, and retries those that found no leader.</summary>
    internal void Advance()
    {
        if (!Any)
        {
            return;
        }

        foreach (Waiting waiting in _waiting)
        {
            if (HasRemovedUs(waiting))
            {
                EndOfRemoved(waiting, core.Status.RemovedAt);
            }
            else if (waiting.Epoch != 0)
            {
                CompleteIfDecided(waiting);
            }
            else if (!waiting.IsForwarded && shard.Now >= waiting.NextAttemptNs)
            {
                Start(waiting);
            }

            if (shard.Now >= waiting.Deadline)
            {
                waiting.Done.TrySetResult(new MembershipOutcome(Outcome.Unknown, 0, default));
            }
        }

        _waiting.RemoveAll(static item => item.Done.Task.IsCompleted);
    }

    /// <summary>Completes all waiting changes as Unknown when the group stops.</summary>
    internal void EndAll()
    {
        foreach (Waiting waiting in _waiting)
        {
            waiting.Done.TrySetResult(new MembershipOutcome(Outcome.Unknown, 0, default));
        }

        _waiting.Clear();
    }

    /// <summary>Handles a MemberRequest on the leader, or a MemberReply on the requester.</summary>
    internal void Receive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if ((MessageType)header.Type == MessageType.MemberRequest)
        {
            if (!IsNewRequest(header))
            {
                return;
            }

            Reply(header, Serve(header.From, body));
            return;
        }

        if (body.Length != ReplyBytes || !Enum.IsDefined((RefusalCode)body[32]))
        {
            return;
        }

        ulong correlation = header.Correlation;
        Waiting? waiting = _waiting.Find(item => item.Correlation == correlation && item.IsForwarded);
        if (waiting is null)
        {
            return;
        }

        waiting.IsForwarded = false;
        var result = new ChangeResult(
            BinaryPrimitives.ReadUInt64LittleEndian(body),
            BinaryPrimitives.ReadUInt64LittleEndian(body[8..]),
            new Refusal(
                (RefusalCode)body[32],
                BinaryPrimitives.ReadUInt64LittleEndian(body[16..]),
                BinaryPrimitives.ReadUInt64LittleEndian(body[24..])));
        RecordResult(waiting, result);
    }

    private ChangeResult Serve(uint sender, ReadOnlySpan<byte> body)
    {
        // Only the leader is sure to know the current members. Any other replica replies NotLeader below.
        Configuration members = group.Suffix.Configurations.Latest;
        if (core.Status.Role == Role.Leader && members.Find(sender) is null)
        {
            shard.Counters.Count(ReceiveResult.Stranger);
            return new ChangeResult(0, 0, new Refusal(RefusalCode.NoSuchMember, sender));
        }

        return MemberChangeBody.Read(body) is { } change
            ? core.ChangeMembers(MemberDefaults.Complete(peers, group, change), group.Outputs)
            : new ChangeResult(0, 0, new Refusal(RefusalCode.MemberInvalid));
    }

    /// <summary>False for a duplicate or overtaken request, which may already have been refused.</summary>
    private bool IsNewRequest(in FrameHeader header)
    {
        _taken ??= [];
        ulong last = _taken.GetValueOrDefault(header.From);
        bool isSameBoot = last >> 32 == header.Correlation >> 32;
        if (isSameBoot && unchecked((int)(header.Correlation - last)) <= 0)
        {
            return false;
        }

        if (_taken.Count >= Limits.ReplicasMax && last == 0)
        {
            _taken.Clear();
        }

        _taken[header.From] = header.Correlation;
        return true;
    }

    private void Begin(Waiting waiting)
    {
        if (_waiting.Count == WaitingMax)
        {
            waiting.Done.SetResult(Refused(new Refusal(RefusalCode.QueueFull, WaitingMax)));
            return;
        }

        if (waiting.NextAttemptNs <= shard.Now)
        {
            Start(waiting);
        }

        if (!waiting.Done.Task.IsCompleted)
        {
            _waiting.Add(waiting);
        }
    }

    private void TryForce(Waiting waiting)
    {
        ChangeResult result = core.ForceRecovery(group.Outputs);
        bool hearsLeader = result.Refusal.Code == RefusalCode.QuorumStands && core.Status.Role != Role.Leader;
        if (!hearsLeader || shard.Now >= waiting.ForcesUntilNs)
        {
            RecordResult(waiting, result);
        }
    }

    private void Start(Waiting waiting)
    {
        // Without a leader the refusal is immediate, so retries need a pause.
        waiting.NextAttemptNs = shard.Now + PeriodNs;
        if (waiting.ForcesUntilNs is not null)
        {
            TryForce(waiting);
            return;
        }

        waiting.Correlation = ((ulong)group.BootId << 32) | unchecked(shard.Options.CounterStart + ++_attempts);
        ChangeResult result = core.ChangeMembers(MemberDefaults.Complete(peers, group, waiting.Change), group.Outputs);
        if (result.Refusal.Code == RefusalCode.NotLeader && result.Refusal.First != shard.Replica)
        {
            var frame = new FrameHeader(
                (byte)MessageType.MemberRequest,
                0,
                group.Id,
                shard.Replica,
                (uint)result.Refusal.First,
                1,
                0,
                waiting.Correlation);
            byte[] body = MemberChangeBody.ToBytes(MemberDefaults.AddIncarnations(peers, group, waiting.Change));
            waiting.IsForwarded = shard.Transport.TrySend(frame.To, Lane.Control, frame, body, default);
            shard.FlushNeeded |= waiting.IsForwarded;
            return;
        }

        RecordResult(waiting, result);
    }

    /// <summary>Records a result. A refusal is final unless a leader or its no-op commit is missing.</summary>
    private static void RecordResult(Waiting waiting, in ChangeResult result)
    {
        bool isTransient = result.Refusal.Code is RefusalCode.NoLeader or RefusalCode.NotLeader or RefusalCode.NoAnchor;
        if (result.Refusal.Code == RefusalCode.None)
        {
            (waiting.Epoch, waiting.Term) = (result.Epoch, result.Term);
        }
        else if (!isTransient)
        {
            waiting.Done.TrySetResult(Refused(result.Refusal));
        }
    }

    /// <summary>
    /// A removed replica receives no more entries, and the leader's reply may be lost with the connection. It learns
    /// that its removal is committed from a member that it asks for a vote.
    /// </summary>
    private bool HasRemovedUs(Waiting waiting) =>
        (waiting.Epoch != 0 || waiting.IsForwarded)
        && Array.IndexOf(waiting.Change.Remove, shard.Replica) >= 0
        && core.Status.IsRemoved;

    /// <summary>
    /// Another change may have removed this replica. That satisfies a request for the removal alone; the outcome of any
    /// other request will never be known here.
    /// </summary>
    private static void EndOfRemoved(Waiting waiting, ulong removedAt)
    {
        MemberChange change = waiting.Change;
        bool isAll = change.Remove.Length == 1 && change.Set.Length == 0
            && change is { ElectionSize: null, CommitSize: null, GridFailures: null };
        waiting.Done.TrySetResult(isAll || removedAt == waiting.Epoch
            ? new MembershipOutcome(Outcome.Committed, removedAt, default)
            : new MembershipOutcome(Outcome.Unknown, 0, default));
    }

    private void CompleteIfDecided(Waiting waiting)
    {
        ulong committed = group.Frontiers.Committed;
        if (committed < waiting.Epoch)
        {
            return;
        }

        if (waiting.Epoch < group.Suffix.BaseIndex)
        {
            // The entry was trimmed after a snapshot, so it is no longer known whether it was this change.
            waiting.Done.TrySetResult(new MembershipOutcome(Outcome.Unknown, waiting.Epoch, default));
            return;
        }

        ulong term = group.Suffix.TermAt(waiting.Epoch);
        if (term != waiting.Term)
        {
            waiting.Done.TrySetResult(Refused(new Refusal(RefusalCode.Superseded, waiting.Epoch, term)));
            return;
        }

        Configuration agreed = group.Suffix.Configurations.At(committed);
        if (!agreed.IsJoint || !agreed.IsAutomatic)
        {
            waiting.Done.TrySetResult(new MembershipOutcome(Outcome.Committed, agreed.Epoch, default));
        }
    }

    private void Reply(in FrameHeader request, in ChangeResult result)
    {
        Span<byte> body = stackalloc byte[ReplyBytes];
        BinaryPrimitives.WriteUInt64LittleEndian(body, result.Epoch);
        BinaryPrimitives.WriteUInt64LittleEndian(body[8..], result.Term);
        BinaryPrimitives.WriteUInt64LittleEndian(body[16..], result.Refusal.First);
        BinaryPrimitives.WriteUInt64LittleEndian(body[24..], result.Refusal.Second);
        BinaryPrimitives.WriteUInt64LittleEndian(body[32..], (ulong)result.Refusal.Code);
        var frame = new FrameHeader(
            (byte)MessageType.MemberReply, 0, request.Group, shard.Replica, request.From, 1, 0, request.Correlation);
        shard.FlushNeeded |= shard.Transport.TrySend(frame.To, Lane.Control, frame, body, default);
    }

    private static MembershipOutcome Refused(Refusal refusal) => new(Outcome.Refused, 0, refusal);

    private sealed class Waiting(
        MemberChange change, TaskCompletionSource<MembershipOutcome> done, long deadline)
    {
        internal MemberChange Change => change;

        internal TaskCompletionSource<MembershipOutcome> Done => done;

        /// <summary>Until when a forced recovery is retried; null for any other change.</summary>
        internal long? ForcesUntilNs { get; init; }

        /// <summary>Identifies the latest attempt.</summary>
        internal ulong Correlation { get; set; }

        /// <summary>The earliest time for a retry. Monotonic nanoseconds.</summary>
        internal long NextAttemptNs { get; set; }

        /// <summary>Monotonic nanoseconds.</summary>
        internal long Deadline => deadline;

        /// <summary>Sent to the leader, with no reply yet. If the frame was lost, the call ends as Unknown.</summary>
        internal bool IsForwarded { get; set; }

        /// <summary>The index of the change's log entry; 0 until it is known.</summary>
        internal ulong Epoch { get; set; }

        internal ulong Term { get; set; }
    }
}
