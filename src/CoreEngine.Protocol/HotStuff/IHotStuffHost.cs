using System;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>The I/O that a <see cref="HotStuffCore"/> needs.</summary>
/// <remarks>Spans are valid during the call only. A callback must not call the core unless it says so.</remarks>
internal interface IHotStuffHost
{
    /// <summary>Back pressure: while false, no block is delivered. Tick the core when it becomes true.</summary>
    bool CanCommit { get; }

    /// <summary>The host is fetching committed blocks, so the core need not.</summary>
    bool IsImporting => false;

    /// <summary>The total time for which large messages to or from leaders were arriving.</summary>
    long TransferNs => 0;

    /// <summary>The time of one round trip and one write under a leader. The host bounds it.</summary>
    long RoundNs(uint leader) => 0;

    /// <summary>Whether a replica says that blocks or batches from it are in flight.</summary>
    bool IsReceivingFrom(uint replica) => false;

    /// <summary>False if every block and batch sent to a replica since a time has arrived or is in flight.</summary>
    bool MayHaveLost(uint replica, long sinceNs) => true;

    /// <summary>Sends to the core of the same epoch on another replica. The message may be lost.</summary>
    void Send(uint to, MessageType type, ReadOnlySpan<byte> body);

    /// <summary>Stores a block until its height is committed. A height can have several blocks.</summary>
    void SaveBlock(ulong height, ReadOnlySpan<byte> block);

    /// <summary>Replaces the safety record.</summary>
    /// <returns>A positive, increasing ticket. Pass it to <see cref="HotStuffCore.Persisted"/> when the record and all
    /// blocks saved or committed before it are durable.</returns>
    ulong SaveSafety(ReadOnlySpan<byte> record);

    /// <summary>Validates a batch before it gets a vote. The result must depend on the bytes alone.</summary>
    bool IsValidBatch(ReadOnlySpan<byte> body);

    /// <summary>Whether it is too late to propose or relay a batch. A block that has it still gets votes.</summary>
    bool IsOverdue(ReadOnlySpan<byte> body) => false;

    /// <summary>Whether this replica has itself observed that a member is down. It affects only liveness.</summary>
    bool IsDown(uint replica) => false;

    /// <summary>Delivers each committed block once, oldest first.</summary>
    /// <returns>False to end the epoch with this block.</returns>
    bool Commit(in CommittedBlock block);

    /// <summary>Reports proof for <see cref="Equivocation.Verify"/>, once per replica and kind.</summary>
    void Evidence(uint replica, EvidenceKind kind, ReadOnlySpan<byte> evidence);

    /// <summary>Reports that this replica's key signed something that its safety record lacks. The host should call
    /// <see cref="HotStuffCore.StopVoting"/> and treat the outcome of its open batches as unknown.</summary>
    void RollbackDetected();
}
