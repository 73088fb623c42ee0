using System;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine;

/// <summary>The application's replicated state machine.</summary>
/// <remarks>
/// The same commands must produce the same state on every replica. Use no randomness, external input or clock other
/// than <see cref="CommittedEntry.Stamp"/>. The engine makes one call at a time. Give each group its own instance, and
/// never wait for the engine from inside it.
/// </remarks>
public interface IStateMachine
{
    /// <summary>Whether <see cref="Apply"/> and queries are fast and never block, so they can run on the shard's
    /// thread.</summary>
    /// <remarks>Read once; an exception stops the group. If an inline state machine blocks, all groups of its shard
    /// stall until it returns: their calls do not time out and their status is not updated. The log and
    /// <see cref="Group.ExplainProgress"/> name the cause, and the other replicas elect new leaders.</remarks>
    bool InlineSafe { get; }

    /// <summary>A hash of the state, equal on all replicas at the same index. Maintain it incrementally.</summary>
    /// <remarks>It must be the same in every process, so do not use <see cref="HashCode"/> or string hash codes. To
    /// change the function, deploy it with <see cref="GroupOptions.DigestEvery"/> set to 0, commit a command, take a
    /// snapshot on every replica, then enable digests again. An exception counts as one from the call that preceded
    /// it: <see cref="Apply"/>, <see cref="Capture"/> or <see cref="RestoreAsync"/>.</remarks>
    ulong StateDigest { get; }

    /// <summary>Roughly how much of the managed heap the state takes, for <see cref="Group.CheckMemory"/>. The default,
    /// null, means unknown. Any thread may read it, also during another call, so it must not block or throw.</summary>
    long? MemoryBytes => null;

    /// <summary>Recognizes the commands of a package, which the application must not propose. Read once.</summary>
    internal Func<ReadOnlySpan<byte>, bool>? ReservedCommands => null;

    /// <summary>Applies committed commands in order. After a restart, those after the snapshot are replayed.</summary>
    /// <param name="batch">Valid during the call only.</param>
    /// <param name="replies">Receives the replies. A command's reply is empty by default.</param>
    /// <remarks>
    /// <para>An exception stops the group at this replica, and <see cref="Group.Fault"/> names the index. The log is
    /// kept, and a restart applies the entry again. Report an invalid command in its reply instead of throwing.</para>
    /// <para>If it blocks on a worker, replication and other groups continue. After
    /// <see cref="EngineOptions.ProposalTimeout"/>, proposals made here end as Unknown, and reads and snapshot requests
    /// are refused with <see cref="Model.RefusalCode.StateMachineBusy"/>.</para>
    /// <para>If it is still running a second after <see cref="EngineOptions.CloseTimeout"/> has expired, enumerating
    /// the batch throws <see cref="OperationCanceledException"/> between two entries. Let it propagate.</para>
    /// </remarks>
    void Apply(in CommittedBatch batch, ref ReplyWriter replies);

    /// <summary>Captures the current state between two batches. It must be fast, so avoid copying a large
    /// state.</summary>
    /// <returns>The view, or null if snapshots are not supported. The log is then never trimmed.</returns>
    /// <remarks>An exception fails this snapshot only: it is logged and the log is kept. Blocking has the same effect
    /// as in <see cref="Apply"/>.</remarks>
    ISnapshot? Capture() => null;

    /// <summary>
    /// Replaces the whole state with a snapshot. No commands or queries run meanwhile. <see cref="StateDigest"/> must
    /// then have its captured value, unless <see cref="GroupOptions.DigestEvery"/> is 0. Blocking has the same effect
    /// as in <see cref="Apply"/> on a worker.
    /// </summary>
    /// <param name="reader">The bytes that <see cref="ISnapshot.WriteAsync"/> wrote, checked. It may be completed, or
    /// disposed through a stream. Completing it with an exception is the same as throwing.</param>
    /// <param name="cancellationToken">Fires when the group stops. Further reads throw.</param>
    /// <exception cref="Exception">Stops the group: the state cannot be trusted. The snapshot and the log are
    /// kept.</exception>
    ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken) =>
        throw new NotSupportedException(
            $"{GetType().Name} cannot restore a snapshot: implement RestoreAsync as well as Capture");
}
