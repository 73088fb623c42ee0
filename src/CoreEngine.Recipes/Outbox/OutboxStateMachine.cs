using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using CoreEngine.Generated;
using CoreEngine.Typed;

namespace CoreEngine.Recipes.Outbox;

/// <summary>A typed in-memory state machine whose Apply can emit effects. They are replicated and snapshotted with the
/// state, and an <see cref="OutboxDispatcher"/> delivers them.</summary>
/// <remarks>Proposals, queries and rules are those of <see cref="StateMachine{TState, TCommand, TReply}"/>. The formats
/// differ, so a group cannot switch between the two.</remarks>
[SuppressMessage("Design", "CA1033", Justification = "only the dispatcher uses the backlog")]
[SuppressMessage("ApiDesign", "RS0022", Justification = "the base class's protected members are sealed or public API")]
public abstract class OutboxStateMachine<TState, TCommand, TReply>
    : StateMachine<OutboxState<TState>, OutboxCommand<TCommand>, TReply>, IOutboxMachine
{
    private readonly StrongBox<bool> _isReplySkipped;
    private readonly OutboxLimits _configured;
    private readonly List<Effect> _emitted = [];
    private long _emittedBytes;

    /// <summary>The limits of the command that is being applied; null outside Apply.</summary>
    private OutboxLimits? _limits;

    /// <summary>Takes the state before the first command, and a serializer for each type.</summary>
    /// <param name="limits">Bounds the backlog. Each command carries its proposer's limits, so they can change from one
    /// deployment to the next.</param>
    /// <exception cref="ArgumentException">The limits are invalid.</exception>
    protected OutboxStateMachine(
        TState initial,
        ISerializer<TState> states,
        ISerializer<TCommand> commands,
        ISerializer<TReply> replies,
        OutboxLimits? limits = null)
        : this(
            initial, states ?? throw new ArgumentNullException(nameof(states)),
            commands ?? throw new ArgumentNullException(nameof(commands)),
            replies ?? throw new ArgumentNullException(nameof(replies)), OutboxLimits.Checked(limits), new())
    {
    }

    private OutboxStateMachine(
        TState initial,
        ISerializer<TState> states,
        ISerializer<TCommand> commands,
        ISerializer<TReply> replies,
        OutboxLimits limits,
        StrongBox<bool> isReplySkipped)
        : base(
            new OutboxState<TState>(initial, new EffectBacklog { ConfiguredLimits = limits }),
            Serializers.Wrap(states, inner => new StateFormat<TState>(inner, limits)),
            Serializers.Wrap(commands, inner => new CommandFormat<TCommand>(inner, limits)),
            Serializers.Wrap(replies, inner => new ReplyFormat<TReply>(inner, isReplySkipped))) =>
        (_isReplySkipped, _configured) = (isReplySkipped, limits);

    /// <summary>The application's replicated state. Use it only in Apply and in queries.</summary>
    public new TState State
    {
        get => base.State.Application;
        protected set => base.State.Application = value;
    }

    EffectBacklog IOutboxMachine.Backlog => Backlog;

    internal bool IsReplica => WasOpenedInGroup;

    /// <summary>An optional hash of <see cref="State"/>. The backlog is always hashed.</summary>
    protected virtual ulong ApplicationHash => 0;

    /// <inheritdoc/>
    protected sealed override ulong StateHash => ApplicationHash ^ Backlog.Digest;

    private protected FormerState? FormerState { get; init; }

    /// <summary>Null if a replicated class is known to apply the current command under its own rules.</summary>
    private FormerState? Former => FormerState is { } former
        && (former.IsDeclared || (WasOpenedInGroup && (Gate.HasJsonContext ?? former.HasMoved))) ? former : null;

    private EffectBacklog Backlog => base.State.Backlog;

    /// <summary>Applies a committed command to <see cref="State"/>, deterministically, and returns its reply.</summary>
    /// <exception cref="CommandRejectedException">Fails this command and drops what it has emitted. An assignment to
    /// <see cref="State"/> is undone, but a change inside it is not. Any other exception stops the group.</exception>
    protected abstract TReply Apply(TCommand command, CommandContext context);

    /// <summary>Whether a command might emit effects. Return false to let it run while the backlog is full.</summary>
    protected virtual bool MayEmit(TCommand command) => true;

    /// <inheritdoc cref="StateMachine{TState, TCommand, TReply}.FreesMemory"/>
    protected virtual bool FreesMemory(TCommand command) => false;

    /// <inheritdoc/>
    protected sealed override bool FreesMemory(OutboxCommand<TCommand> command) =>
        command.Control is not null || FreesMemory(command.Value);

    /// <summary>The key under which a command emits, or null if that is not known before Apply. A command whose key
    /// has reached <see cref="OutboxLimits.MaxKeyPercent"/> is then refused before it runs.</summary>
    protected virtual string? KeyOf(TCommand command) => null;

    /// <summary>Emits a copy of the payload, which is delivered if Apply returns.</summary>
    /// <param name="key">Effects with equal keys are delivered in order.</param>
    /// <param name="payload">The bytes that the sink receives.</param>
    /// <exception cref="CommandRejectedException">The key is null, or it is full and <see cref="KeyOf"/> did not name
    /// it, or the command emits more than the headroom in <see cref="OutboxLimits"/> and the rest does not fit. Such a
    /// command must emit before it changes the state.</exception>
    /// <exception cref="InvalidOperationException">The caller is not Apply.</exception>
    protected void Emit(string key, ReadOnlySpan<byte> payload)
    {
        OutboxLimits limits = _limits ?? throw new InvalidOperationException("Call Emit only from Apply.");
        Backlog.CheckKey(limits, key).EnsureSuccess();
        var effect = new Effect(key, payload.ToArray());
        Backlog.CheckCapacity(limits, _emitted.Count + 1, _emittedBytes + effect.Bytes).EnsureSuccess();
        _emitted.Add(effect);
        _emittedBytes += effect.Bytes;
    }

    /// <summary>Emits text as UTF-8.</summary>
    /// <inheritdoc cref="Emit(string, ReadOnlySpan{byte})"/>
    protected void Emit(string key, string? payload) => Emit(key, System.Text.Encoding.UTF8.GetBytes(payload ?? ""));

    /// <inheritdoc/>
    protected sealed override TReply Apply(OutboxCommand<TCommand> command, CommandContext context)
    {
        _isReplySkipped.Value = command.Control is not null;
        if (command.Control is { } control)
        {
            return Backlog.Apply(control, context)
                ? default!
                : throw new CommandRejectedException("The outbox command is out of date.");
        }

        // A mutable state cannot be rolled back, so a full backlog must refuse the command before it runs.
        OutboxLimits limits = command.Limits!;
        if (MayEmit(command.Value))
        {
            limits = WithOverflow(limits, command.Value, context.Index);
            Backlog.CheckCapacity(limits, limits.HeadroomEffects, limits.HeadroomBytes).EnsureSuccess();
            if (limits.HasShare && KeyOf(command.Value) is { } key)
            {
                Backlog.CheckKey(limits, key).EnsureSuccess();
            }
        }

        TState before = State;
        FormerState? former = Former;
        former?.Save();
        try
        {
            _limits = limits;
            TReply reply = Apply(command.Value, context);
            Backlog.Emit(context, limits, [.. _emitted]).EnsureSuccess();
            return reply;
        }
        catch (CommandRejectedException)
        {
            State = before;
            if (former?.Restore() == true)
            {
                throw Undecided(context.Index, "is rejected after it has assigned a field");
            }

            throw;
        }
        finally
        {
            (_limits, _emittedBytes) = (null, 0);
            _emitted.Clear();
        }
    }

    /// <summary>With default limits, lets other keys continue after one has filled the backlog.</summary>
    /// <remarks>That key's commands must be refused before they run, or change a state that can be rolled back.
    /// </remarks>
    private OutboxLimits WithOverflow(OutboxLimits limits, TCommand command, ulong index)
    {
        if (Backlog.CheckCapacity(limits, limits.HeadroomEffects, limits.HeadroomBytes) == OutboxRefusal.None
            || limits != OutboxLimits.Default || RulesLevel < 2 || !Backlog.Read(static (it, _) => it.HasLargeKey()))
        {
            return limits;
        }

        if (KeyOf(command) is { } key)
        {
            Backlog.CheckKey(OutboxLimits.Overflow, key).EnsureSuccess();
            return OutboxLimits.Overflow with { MaxKeyPercent = 100 };
        }

        if (Former is { IsPlainValue: true } former)
        {
            return former.IsDeclared ? OutboxLimits.Overflow : throw Undecided(index, "meets a full backlog");
        }

        bool isImmutable = !RuntimeHelpers.IsReferenceOrContainsReferences<TState>() || State is string;
        return isImmutable ? OutboxLimits.Overflow : limits;
    }

    private static UnreadableCommandException Undecided(ulong index, string cause) => new(
        $"this release cannot tell the effect of the command at index {index}. It {cause}, and an OutboxStateMachine "
        + "with a JSON context may have applied it. If so, keep the state in one field with [StoredAs(\"\")], and set "
        + "UndoesAssignments = true in the [Replicated] attribute. If a replicated class applied it, set it to false");
}
