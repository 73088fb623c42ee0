using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine;

/// <summary>A state machine that keeps its state in its own database and resumes from it after a restart.</summary>
/// <remarks>
/// <para>With each batch, the database stores an opaque progress record. The engine uses the records to check that the
/// database matches the log, and to recover the replies of sessions and idempotency keys.</para>
/// <para>Records differ between replicas: leave them out of snapshots and the digest, and leave them unchanged in
/// <see cref="IStateMachine.RestoreAsync"/>, which is called only if the database is behind a snapshot.</para>
/// <para>The engine makes one call at a time, never on the shard's thread. An exception stops the group at this
/// replica. The cancellation tokens fire when the group stops.</para>
/// </remarks>
[SuppressMessage("Design", "CA1033", Justification = "the engine does not call the members that are implemented here")]
public interface IPersistentStateMachine : IStateMachine
{
    /// <inheritdoc/>
    bool IStateMachine.InlineSafe => false;

    /// <summary>Called once, before any other member.</summary>
    /// <returns>The applied index: the highest index of a stored record, or 0 for an empty database.</returns>
    ValueTask<ulong> OpenAsync(CancellationToken cancellationToken);

    /// <summary>Returns the first stored records at or after an index, in ascending order of their indexes.</summary>
    /// <param name="fromIndex">The lowest index to return.</param>
    /// <param name="limit">The maximum number of records to return.</param>
    ValueTask<IReadOnlyList<byte[]>> ReadRecordsAsync(ulong fromIndex, int limit, CancellationToken cancellationToken);

    /// <summary>In one atomic transaction, applies the commands and stores <see cref="PersistentBatch.CreateRecord"/>
    /// under <see cref="PersistentBatch.LastIndex"/>, replacing any record with that index.</summary>
    /// <remarks>The commit needs no fsync: if a crash loses the latest transactions, they are applied again.</remarks>
    ValueTask ApplyAsync(PersistentBatch batch, CancellationToken cancellationToken);

    /// <inheritdoc/>
    void IStateMachine.Apply(in CommittedBatch batch, ref ReplyWriter replies) => throw new NotSupportedException(
        $"{GetType().Name} is an IPersistentStateMachine: pass it to OpenGroupAsync directly, without a wrapper");
}
