using System;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine;

/// <summary>The host's deterministic machine behind a Line history.</summary>
/// <remarks>
/// The same entries in the same order must give the same state on every replica: no clock, no chance, no outside
/// input. The only time
/// that a machine may use is <see cref="CommittedEntry.Stamp"/>. The engine calls a machine from one thread at a time.
/// Give each group its own instance. Do not wait for a call to the engine from inside a state machine.
/// </remarks>
public interface IStateMachine
{
    /// <summary>
    /// True when <see cref="Apply"/> and queries are quick and never block: they then run on the shard's own thread.
    /// </summary>
    /// <remarks>Read once; an exception stops the group. If an inline state machine blocks, all groups of its shard
    /// stall until it returns: their calls do not time out and their status is not updated. The log and
    /// <see cref="Group.ExplainProgress"/> name the cause, and the other replicas elect new leaders.</remarks>
    bool InlineSafe { get; }

    /// <summary>A digest of the state, equal on all replicas at equal index. Cheap: kept, not computed.</summary>
    /// <remarks>It must be the same in every process, so do not use <see cref="HashCode"/> or string hash codes. To
    /// change the function, deploy it with <see cref="GroupOptions.DigestEvery"/> set to 0, commit a command, take a
    /// snapshot on every replica, then enable digests again. An exception counts as one from the call that preceded
    /// it: <see cref="Apply"/>, <see cref="Capture"/> or <see cref="RestoreAsync"/>.</remarks>
    ulong StateDigest { get; }

    /// <summary>Takes in a batch of committed entries, in order, each exactly once per life of the machine.</summary>
    /// <param name="batch">Valid during the call only.</param>
    /// <param name="replies">Takes the reply of each entry; an entry without one gets an empty reply.</param>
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

    /// <summary>
    /// Takes a view of the state as it is now, between two batches. Quick: it must not copy a large state.
    /// </summary>
    /// <returns>The view; <c>null</c> when the machine has no snapshots: its log is then never trimmed.</returns>
    /// <remarks>An exception fails this snapshot only: it is logged and the log is kept. Blocking has the same effect
    /// as in <see cref="Apply"/>.</remarks>
    ISnapshot? Capture() => null;

    /// <summary>
    /// Replaces the whole state by what a snapshot holds. Nothing is applied or asked meanwhile; afterwards
    /// <see cref="StateDigest"/> must be what it was at the capture, unless <see cref="GroupOptions.DigestEvery"/>
    /// is 0. Blocking has the same effect as in <see cref="Apply"/> on a worker.
    /// </summary>
    /// <param name="reader">The bytes that <see cref="ISnapshot.WriteAsync"/> wrote, checked. It may be completed, or
    /// disposed through a stream. Completing it with an exception is the same as throwing.</param>
    /// <param name="cancellationToken">Fires when the group stops. Further reads throw.</param>
    /// <exception cref="Exception">Stops the group: the state cannot be trusted. The snapshot and the log are
    /// kept.</exception>
    ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken) =>
        throw new NotSupportedException(
            $"{GetType().Name} is given a snapshot and restores none: implement RestoreAsync beside Capture");
}
