using System;
using System.Collections.Generic;
using System.ComponentModel;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Generated;

namespace CoreEngine;

/// <summary>A group whose state machine's type is known. A class with <see cref="ReplicatedAttribute"/> adds a typed
/// call for each of its methods, and <see cref="TypedGroup"/> adds proposals and queries for the others.</summary>
/// <remarks>Get one from dependency injection or <see cref="TypedGroup.As"/>. It is thread-safe. The typed calls use
/// only the three methods here, so an implementation that replaces those needs neither a group nor a state machine.
/// </remarks>
public interface IGroup<out TMachine>
{
    /// <summary>The underlying group, for status, leadership, sessions and membership.</summary>
    Group Group { get; }

    /// <summary>This replica's state machine. Commands run on it concurrently, so read its state in a query.</summary>
    TMachine Machine { get; }

    /// <summary>Proposes a command, with a key, a session or neither, and waits until it has been applied.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled. The command may still commit.</exception>
    [EditorBrowsable(EditorBrowsableState.Never)]
    ValueTask<CommandResult<TResult>> InvokeCommandAsync<TArguments, TResult>(
        ReplicatedMethod<TArguments, TResult> method,
        TArguments arguments,
        IdempotencyKey? key,
        Session? session,
        CancellationToken cancellationToken)
        where TArguments : struct => TypedGroup.Propose(Group, method, arguments, key, session, cancellationToken);

    /// <summary>Runs a query, and returns a copy of its result. Its exceptions reach only this caller.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    ValueTask<QueryResult<TResult>> InvokeQueryAsync<TArguments, TResult>(
        ReplicatedMethod<TArguments, TResult> method,
        TArguments arguments,
        Read level,
        CancellationToken cancellationToken)
        where TArguments : struct => method.Rejections is []
        ? TypedGroup.Query(Group, method, arguments, level, cancellationToken)
        : method.QueryOrRejectAsync(Group, arguments, level, cancellationToken);

    /// <summary>Yields a query's linearizable result, and then a newer one whenever it has changed. A slow reader skips
    /// to the latest. It ends when the group closes or the host begins to stop.</summary>
    /// <exception cref="InvalidOperationException">This replica no longer serves the group, or no quorum has confirmed
    /// the result for <see cref="EngineOptions.ProposalTimeout"/>.</exception>
    [EditorBrowsable(EditorBrowsableState.Never)]
    IAsyncEnumerable<TResult> InvokeLiveQueryAsync<TArguments, TResult>(
        ReplicatedMethod<TArguments, TResult> method, TArguments arguments, CancellationToken cancellationToken)
        where TArguments : struct => LiveQuery.WatchAsync(Group, method, method.Copy(arguments), cancellationToken);
}
