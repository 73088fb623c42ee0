using System;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Generated;
using CoreEngine.Model;
using CoreEngine.Releases;
using CoreEngine.Typed;

namespace CoreEngine;

/// <summary>Typed proposals and queries. Awaiting and cancellation work as for <see cref="Group"/>.</summary>
[SuppressMessage("ApiDesign", "RS0026", Justification = "the overloads differ in a required parameter")]
public static class TypedGroup
{
    /// <summary>Returns the typed view of a group.</summary>
    /// <exception cref="ArgumentException">The group's state machine has another type.</exception>
    public static IGroup<TMachine> As<TMachine>(this Group group)
        where TMachine : class, IStateMachine
    {
        ArgumentNullException.ThrowIfNull(group);
        IStateMachine machine = group.Runtime.Machine;
        return new View<TMachine>(group, machine as TMachine ?? throw new ArgumentException(
            $"Group '{group.Name}' runs a {machine.GetType().Name}, not a {typeof(TMachine).Name}.", nameof(group)));
    }

    /// <summary>Proposes a command and waits until a quorum has stored it and this replica has applied it.</summary>
    /// <remarks>If the serializer throws, so does this call, and nothing is proposed. A command that JSON cannot carry,
    /// or that a member's release cannot read yet, is refused.</remarks>
    /// <exception cref="OperationCanceledException">The wait was cancelled. The command may still commit.</exception>
    public static ValueTask<CommandResult<TReply>> ProposeAsync<TCommand, TReply>(
        this IGroup<TypedStateMachine<TCommand, TReply>> group,
        TCommand command,
        CancellationToken cancellationToken = default) =>
        Propose(group, command, default, cancellationToken);

    /// <summary>Proposes a command that takes effect at most once within the key's retention period. A retry with the
    /// same key and command returns the first reply or rejection.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled. The command may still commit.</exception>
    public static ValueTask<CommandResult<TReply>> ProposeAsync<TCommand, TReply>(
        this IGroup<TypedStateMachine<TCommand, TReply>> group,
        TCommand command,
        IdempotencyKey key,
        CancellationToken cancellationToken = default)
    {
        key.ThrowIfDefault();
        return Propose(group, command, new(key, null), cancellationToken);
    }

    /// <summary>Proposes a command in a session, which retries it across leader changes and applies it once.</summary>
    /// <exception cref="ArgumentException">The session was not opened on this group and replica.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled. The command may still commit.</exception>
    public static ValueTask<CommandResult<TReply>> ProposeAsync<TCommand, TReply>(
        this IGroup<TypedStateMachine<TCommand, TReply>> group,
        TCommand command,
        Session session,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(session);
        ArgumentNullException.ThrowIfNull(group);
        return Propose(group, command, In(session, group.Group), cancellationToken);
    }

    /// <summary>Runs a read-only function on the state machine, between two batches.</summary>
    /// <param name="group">The group.</param>
    /// <param name="query">Its result must not refer to mutable state. Its exceptions reach only this caller.</param>
    /// <param name="level">The required freshness. The default is linearizable.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>The result. Check <see cref="ReadResult.IsGranted"/> before using its value.</returns>
    public static ValueTask<QueryResult<TResult>> QueryAsync<TMachine, TResult>(
        this IGroup<TMachine> group,
        Func<TMachine, TResult> query,
        Read level = default,
        CancellationToken cancellationToken = default)
        where TMachine : IStateMachine
    {
        ArgumentNullException.ThrowIfNull(group);
        ArgumentNullException.ThrowIfNull(query);
        return MayAwaitMigration(group.Group, level)
            ? QueryWhenOpenAsync(group.Group, query, level, cancellationToken)
            : Query(group.Group, query, level, cancellationToken);
    }

    internal static ValueTask<CommandResult<TResult>> Propose<TArguments, TResult>(
        Group group,
        ReplicatedMethod<TArguments, TResult> method,
        TArguments arguments,
        IdempotencyKey? key,
        Session? session,
        CancellationToken token)
        where TArguments : struct
    {
        key?.ThrowIfDefault();
        Deduplication by = session is null ? new(key ?? default, null) : In(session, group);
        return ReplicatedModel.Of(group)?.ProposeAsync(group, method, arguments, by, token)
            ?? throw new ArgumentException($"Group '{group.Name}' does not run a replicated class.", nameof(method));
    }

    internal static ValueTask<QueryResult<TResult>> Query<TArguments, TResult>(
        Group group,
        ReplicatedMethod<TArguments, TResult> method,
        TArguments arguments,
        Read level,
        CancellationToken token)
        where TArguments : struct
    {
        method.RequireQuery();
        TArguments copy = method.Copy(arguments);
        return MayAwaitMigration(group, level)
            ? QueryWhenOpenAsync(group, method.BindQuery(copy), level, token)
            : group.Query(
                static (IStateMachine machine, (ReplicatedMethod<TArguments, TResult> Method, TArguments Values) it) =>
                    it.Method.Query(machine, it.Values),
                (method, copy),
                level,
                method.Slot,
                token);
    }

    private static ValueTask<CommandResult<TReply>> Propose<TCommand, TReply>(
        IGroup<TypedStateMachine<TCommand, TReply>> group,
        TCommand command,
        in Deduplication by,
        CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(group);
        TypedStateMachine<TCommand, TReply> machine = group.Machine;
        return TypedSubmitter.Propose(group.Group, machine.Gate, command, machine.ReplySerializer, by, token);
    }

    private static Deduplication In(Session session, Group group) => session.BelongsTo(group)
        ? new(default, session)
        : throw new ArgumentException("The session was opened on another group or replica.", nameof(session));

    /// <summary>The query may need a migration that a new group is about to run.</summary>
    private static bool MayAwaitMigration(Group group, in Read level) =>
        level.Level == ReadLevel.Linearizable && GroupReleases.Of(group.Runtime) is { MayRaiseVersion: true };

    private static ValueTask<QueryResult<TResult>> Query<TMachine, TResult>(
        Group group, Func<TMachine, TResult> query, Read level, CancellationToken cancellationToken)
        where TMachine : IStateMachine => group.QueryAsync(
        static (TMachine machine, Func<TMachine, TResult> run) => run(machine), query, level, cancellationToken);

    private static async ValueTask<QueryResult<TResult>> QueryWhenOpenAsync<TMachine, TResult>(
        Group group, Func<TMachine, TResult> query, Read level, CancellationToken cancellationToken)
        where TMachine : IStateMachine
    {
        // The wait below has no deadline, so a read with one begins it only once a quorum has answered.
        if (level.TimeoutNs != 0 || level.FallbackAgeNs != 0)
        {
            ReadResult probe = await group.ReadAsync(level, cancellationToken).ConfigureAwait(false);
            if (!probe.IsGranted)
            {
                return new(probe, default);
            }

            if (probe.IsDegraded)
            {
                Read atOnce = level.Within(TimeSpan.FromTicks(1));
                return await Query(group, query, atOnce, cancellationToken).ConfigureAwait(false);
            }
        }

        var opened = new TaskCompletionSource<Refusal>(TaskCreationOptions.RunContinuationsAsynchronously);
        GroupReleases.Of(group.Runtime)!.Gate.Defer(group.Runtime.Context, opened.SetResult);
        Refusal refusal = await opened.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        return refusal.Code == RefusalCode.None
            ? await Query(group, query, level, cancellationToken).ConfigureAwait(false)
            : new(ReadResult.Refused(refusal), default);
    }

    private sealed record View<TMachine>(Group Group, TMachine Machine) : IGroup<TMachine>;
}
