using System;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.IO.Log;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Snapshots;

namespace CoreEngine.Loop;

/// <summary>Everything that the event loop leaves to a group's protocol. Called per batch, never per entry.</summary>
/// <remarks>Shard's thread only, unless a member says otherwise. The methods from <see cref="BeginTurn"/> to
/// <see cref="EndTurn"/> are listed in the order of a turn.</remarks>
internal interface IGroupDriver : IApplyObserver
{
    /// <summary>When the driver needs a turn, in addition to the core's deadline. Monotonic nanoseconds.</summary>
    long Deadline { get; }

    /// <summary>The driver can make progress now, so the shard must not sleep.</summary>
    bool HasWork { get; }

    /// <summary>The group needs no ticks or link events, and its buffers can be released.</summary>
    bool IsQuiescent => false;

    /// <summary>The end of the group's write needs no turn of its own: a frame or a deadline follows soon.</summary>
    bool DefersDurable => false;

    /// <summary>The group is led here, and node heartbeats replace most of its own.</summary>
    bool HasSlowHeartbeats => false;

    /// <summary>Leaders take turns, so a new one is not worth a log message.</summary>
    bool RotatesLeaders => false;

    /// <summary>How long a proposal may wait for capacity, if the driver limits its own proposals.</summary>
    long? PatienceNs => null;

    /// <summary>An orderly shutdown should wait for the driver.</summary>
    bool DelaysClose => false;

    /// <summary>Any thread. A bound on the group's fault tolerance from causes other than lost connections.</summary>
    int RemainingFaults => int.MaxValue;

    /// <summary>This replica has work that waits for a commit.</summary>
    bool AwaitsCommit { get; }

    /// <summary>Since when it has kept a proposal that is in no log yet; long.MaxValue for none. Monotonic ns.
    /// </summary>
    long ProposalWaitsSinceNs => long.MaxValue;

    /// <summary>Copies of corrupt entries are not durable yet.</summary>
    bool IsRewriting { get; }

    /// <summary>The refusal for durability levels below quorum; default if they are supported. Read once.</summary>
    Refusal SubQuorumRefusal { get; }

    /// <summary>The size of the largest command. Read once.</summary>
    int CommandBytesMax => Limits.EntryBytesMax;

    /// <summary>Read once. Null if snapshots are certified, and so transferred, by checkpoints.</summary>
    ISnapshotTransfer? SnapshotTransfer => null;

    /// <summary>The group's turn is next: prefetches the protocol's state.</summary>
    void PrefetchState()
    {
    }

    /// <summary>The transport has not accepted one of the core's messages.</summary>
    void Refused(in OutboundMessage message)
    {
    }

    /// <summary>Runs before the core's tick.</summary>
    void BeginTurn()
    {
    }

    /// <summary>The only entry point for the group's frames. Invalid ones are dropped and counted.</summary>
    void Receive(in FrameHeader header, ReadOnlySpan<byte> body);

    /// <summary>A link has changed while forwarded proposals are undecided. The group may be quiescent.</summary>
    void ForwardLinkChanged(in LinkEvent change)
    {
    }

    /// <summary>Runs before reads are passed to the core. Returns true if any work was done.</summary>
    bool Step();

    /// <summary>Appends one command without a caller or receipt. Only a document's one-member log does this.</summary>
    /// <returns>False if the core cannot take it now.</returns>
    bool TryPropose(ReadOnlySpan<byte> batch) => throw new NotSupportedException("documents are stored in Raft groups");

    /// <summary>Runs between reads and proposals. Returns true if any work was done.</summary>
    bool ServeRequests() => false;

    /// <summary>Takes a prefix of some proposals, usually those at the head of the queue.</summary>
    /// <param name="refusal">The reason, if none was taken. The queue is refused with it after a timeout.</param>
    /// <returns>The number of bytes taken.</returns>
    int Submit(Span<byte> batch, out Refusal refusal);

    /// <summary>The last chance to add writes and messages to this turn. Returns true if any work was done.</summary>
    bool Flush() => false;

    /// <summary>Appends a protocol-specific record to the shard's log.</summary>
    /// <returns>False if the log has no space now. The item is then offered again.</returns>
    bool TryStage(in PersistItem item);

    /// <summary>The first entry from an index on whose command may be in the log already, inside a block.</summary>
    BlockPart? NextBlockPart(ulong index) => null;

    /// <summary>Runs before the outputs are cleared and entries are applied.</summary>
    void EndTurn()
    {
    }

    /// <summary>The latest configuration in the log has changed.</summary>
    void MembersChanged(Configuration before, Configuration after);

    /// <summary>Writes copies of entries that are corrupt on disk but still in memory.</summary>
    /// <returns>The last index copied; below <paramref name="first"/> if none can be copied now.</returns>
    ulong Rewrite(ulong first, ulong last);

    /// <summary>Why the role, term or leader has changed since an earlier status; null if that is plain.</summary>
    string? ExplainRole(in CoreStatus before);

    /// <summary>What this replica knows about another member.</summary>
    PeerProgress ProgressOf(uint replica);

    /// <summary>Starts or refuses a membership change.</summary>
    void ChangeMembers(MemberChange change, TaskCompletionSource<MembershipOutcome> done);

    /// <summary>Starts or refuses a forced recovery.</summary>
    void ForceRecovery(TaskCompletionSource<MembershipOutcome> done);

    /// <summary>Any thread: starts or refuses a leadership transfer. Target 0 means any other voter.</summary>
    ValueTask<TransferResult> TransferAsync(uint target, long withinNs, TransferKind kind = default);

    /// <summary>Asks for a feature level that groups enter on demand, if the protocol has levels.</summary>
    void RequestLevel(int level)
    {
    }

    /// <summary>An orderly shutdown has begun.</summary>
    void BeginClose()
    {
    }

    /// <summary>Stages the last record of a clean stop, so that the next start can replay without a leader.</summary>
    /// <returns>False if the log has no space now.</returns>
    bool TryStageStop() => true;

    /// <summary>Ends all pending calls of a stopped group. Repeated for calls that arrive late, on any one thread
    /// once the shard's has ended.</summary>
    void Stop(Refusal refusal);
}
