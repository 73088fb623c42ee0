using System;
using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Typed;

namespace CoreEngine;

/// <summary>Typed proposals and queries. Awaiting and cancellation work as for <see cref="Group"/>.</summary>
[SuppressMessage("ApiDesign", "RS0026", Justification = "the overloads differ in a required parameter")]
[SuppressMessage("Reliability", "CA2000", Justification = "a proposal returns itself to its pool when awaited")]
public static class TypedGroup
{
    [ThreadStatic]
    private static ArrayBufferWriter<byte>? _commandBuffer;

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
    /// <remarks>If the serializer throws, so does this call, and nothing is proposed.</remarks>
    /// <exception cref="OperationCanceledException">The wait was cancelled. The command may still commit.</exception>
    public static ValueTask<CommandResult<TReply>> ProposeAsync<TCommand, TReply>(
        this IGroup<TypedStateMachine<TCommand, TReply>> group,
        TCommand command,
        CancellationToken cancellationToken = default)
    {
        TypedProposal<TReply> call = Prepare(group, command, out ReadOnlySpan<byte> bytes);
        return call.Wrap(group.Group.ProposeAsync(bytes, Durability.QuorumDurable, call.Memory, cancellationToken));
    }

    /// <summary>Proposes a command that takes effect at most once within the key's retention period. A retry with the
    /// same key and command returns the first reply or rejection.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled. The command may still commit.</exception>
    public static ValueTask<CommandResult<TReply>> ProposeAsync<TCommand, TReply>(
        this IGroup<TypedStateMachine<TCommand, TReply>> group,
        TCommand command,
        IdempotencyKey key,
        CancellationToken cancellationToken = default)
    {
        TypedProposal<TReply> call = Prepare(group, command, out ReadOnlySpan<byte> bytes);
        return call.Wrap(group.Group.ProposeAsync(bytes, key, call.Memory, cancellationToken));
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
        TypedProposal<TReply> call = Prepare(group, command, out ReadOnlySpan<byte> bytes);
        return session.BelongsTo(group.Group)
            ? call.Wrap(session.ProposeAsync(bytes, call.Memory, cancellationToken))
            : throw new ArgumentException("The session was opened on another group or replica.", nameof(session));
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
        return group.Group.QueryAsync(
            static (TMachine machine, Func<TMachine, TResult> run) => run(machine), query, level, cancellationToken);
    }

    /// <param name="bytes">The serialized command, valid until this thread's next proposal.</param>
    private static TypedProposal<TReply> Prepare<TCommand, TReply>(
        IGroup<TypedStateMachine<TCommand, TReply>> group, TCommand command, out ReadOnlySpan<byte> bytes)
    {
        ArgumentNullException.ThrowIfNull(group);
        TypedStateMachine<TCommand, TReply> machine = group.Machine;
        ArrayBufferWriter<byte> buffer = _commandBuffer ?? new();
        _commandBuffer = null;
        buffer.ResetWrittenCount();
        machine.CommandSerializer.Serialize(command ?? throw new ArgumentNullException(nameof(command)), buffer);
        _commandBuffer = buffer.Capacity <= Limits.EntryBytesMax ? buffer : null;
        bytes = buffer.WrittenSpan;
        return TypedProposal<TReply>.Rent(machine.ReplySerializer);
    }

    private sealed record View<TMachine>(Group Group, TMachine Machine) : IGroup<TMachine>;
}
