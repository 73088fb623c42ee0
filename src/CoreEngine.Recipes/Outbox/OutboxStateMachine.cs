using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using CoreEngine.Generated;
using CoreEngine.Apply;
using CoreEngine.Typed;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Recipes.Outbox;

/// <summary>A typed in-memory state machine whose Apply can emit effects. They are replicated and snapshotted with the
/// state, and an <see cref="OutboxDispatcher"/> delivers them.</summary>
/// <remarks>Proposals, queries and rules are those of <see cref="StateMachine{TState, TCommand, TReply}"/>. The formats
/// differ, so a group cannot switch between the two.</remarks>
[SuppressMessage("Design", "CA1033", Justification = "only the dispatcher uses the backlog")]
[SuppressMessage("ApiDesign", "RS0022", Justification = "the base class's protected members are sealed or public API")]
public abstract class OutboxStateMachine<TState, TCommand, TReply>
    : StateMachine<OutboxState<TState>, OutboxCommand<TCommand>, TReply>, IOutboxMachine, ITestedMachine
{
    private readonly StrongBox<bool> _isReplySkipped;
    private readonly OutboxLimits _configured;
    private readonly List<Effect> _emitted = [];
    private long _emittedBytes;
    private bool _hasReportedNullKey;

    /// <summary>Not replicated, and only in unit tests: every effect so far.</summary>
    private ConcurrentQueue<Effect>? _journal;

    /// <summary>The current command's changes could not be undone, so all that it emits is stored.</summary>
    private bool _acceptsAll;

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
    protected sealed override ulong StateHash => Backlog.Digest ^ RowState switch
    {
        { HasBegun: true } => 0,
        { HasTables: true } => RowState.FormerHash,
        _ => ApplicationHash,
    };

    private protected FormerState? FormerState { get; init; }

    /// <summary>Null if a replicated class is known to apply the current command under its own rules.</summary>
    private FormerState? Former => FormerState is { } former
        && (former.IsDeclared || (WasOpenedInGroup && (Gate.HasJsonContext ?? former.HasMoved))) ? former : null;

    private EffectBacklog Backlog => base.State.Backlog;

    /// <summary>Only an assignment can change the state, so a rejection undoes every change.</summary>
    private bool CanRollBack => !RuntimeHelpers.IsReferenceOrContainsReferences<TState>() || State is string
        || FormerState is { IsDeclared: true, IsPlainValue: true };

    /// <summary>Until 0.6.0, Emit rejected in the middle of any command. A group gets its secret at one index, once no
    /// member is that old.</summary>
    private bool DecidesBeforeApply => Rules.Secret is not null;

    /// <summary>Applies a committed command to <see cref="State"/>, deterministically, and returns its reply.</summary>
    /// <exception cref="CommandRejectedException">Fails this command and drops what it has emitted. An assignment to
    /// <see cref="State"/> is undone, but a change inside it is not. Any other exception stops the group.</exception>
    protected abstract TReply Apply(TCommand command, CommandContext context);

    /// <summary>Whether a command might emit effects. Return false to let it run while the backlog is full, up to twice
    /// its limits.</summary>
    protected virtual bool MayEmit(TCommand command) => true;

    /// <inheritdoc cref="StateMachine{TState, TCommand, TReply}.FreesMemory"/>
    protected virtual bool FreesMemory(TCommand command) => false;

    /// <inheritdoc/>
    protected sealed override bool FreesMemory(OutboxCommand<TCommand> command) =>
        command.Control is not null || FreesMemory(command.Value);

    /// <summary>The key under which a command emits, or null if that is not known before Apply. A command whose key
    /// has reached <see cref="OutboxLimits.MaxKeyPercent"/> is then refused before it runs.</summary>
    protected virtual string? KeyOf(TCommand command) => null;

    /// <summary>For unit tests: all effects that this instance has emitted, in order, delivered or not.</summary>
    /// <exception cref="InvalidOperationException">Its group is not one of a unit test, so it keeps no such list.
    /// </exception>
    public IReadOnlyList<Effect> GetEmittedEffects() => _journal?.ToArray() ?? (WasOpenedInGroup
        ? throw new InvalidOperationException(
            "Only an InMemoryClock's group and UseInMemoryCoreEngine record effects. Give other groups a sink.")
        : []);

    void ITestedMachine.BeginTest() => _journal ??= [];

    /// <summary>Emits a copy of the payload, which is delivered if Apply returns.</summary>
    /// <param name="key">Effects with equal keys are delivered in order. Null counts as the empty key.</param>
    /// <param name="payload">The bytes that the sink receives.</param>
    /// <remarks>A transaction is checked against the limits at its end, and a deterministic command before it begins.
    /// </remarks>
    /// <exception cref="CommandRejectedException">In a transaction, the key is null or the command has emitted 256 MiB.
    /// A deterministic command gets this if the key is null or full or the effect does not fit, but only if
    /// <see cref="State"/> is a string or a value without references, or while a member runs 0.6.0.</exception>
    /// <exception cref="InvalidOperationException">The caller is not a command, or a deterministic command has emitted
    /// 512 MiB.</exception>
    protected void Emit(string key, ReadOnlySpan<byte> payload)
    {
        if (RowTransaction.Current is { } transaction && transaction.Schema == RowState?.Schema)
        {
            ((EffectDraft?)transaction.Effects ?? throw NoCommand()).Add(key, payload);
            return;
        }

        if (_limits is not { } limits)
        {
            EmitDirectly(key, payload);
            return;
        }

        if (!_acceptsAll)
        {
            Backlog.CheckKey(limits, key).EnsureSuccess();
        }
        else if (_emittedBytes + payload.Length + (_emitted.Count * Effect.OverheadBytes) >= OutboxLimits.BytesMax)
        {
            throw new InvalidOperationException(
                "One command has emitted 512 MiB of effects, which no backlog can take. Emit them in several commands, "
                + "or in several runs of an alarm.");
        }

        var effect = new Effect(key ?? ReplaceNullKey(), payload.ToArray());
        if (!_acceptsAll)
        {
            Backlog.CheckCapacity(limits, _emitted.Count + 1, _emittedBytes + effect.Bytes).EnsureSuccess();
        }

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

        OutboxLimits limits = Admit(command.Value, command.Limits!, context.Index);
        TState before = State;
        FormerState? former = Former;
        former?.Save();
        try
        {
            (_limits, _acceptsAll) = (limits, DecidesBeforeApply && !CanRollBack);
            TReply reply = Apply(command.Value, context);
            Store(context);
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

    /// <summary>Makes the class transactional. Its fields are the state, so only the backlog is ever replaced.
    /// </summary>
    private protected void UseRows(RowSchema schema) => RowState = new(this, schema)
    {
        Effects = new TransactionalBacklog(this, _configured, Record, backlog => base.State = new(State, backlog)),
    };

    /// <summary>A transactional class calls it at the leader. Its replies are never the dispatcher's.</summary>
    private protected void BeginTransaction() => _isReplySkipped.Value = false;

    /// <summary>A full backlog cannot hold back a version.</summary>
    private protected sealed override void Raise(in VersionRise rise)
    {
        try
        {
            (_limits, _acceptsAll) = (_configured, true);
            base.Raise(rise);
            Store(rise.Context);
        }
        finally
        {
            (_limits, _emittedBytes) = (null, 0);
            _emitted.Clear();
        }
    }

    private protected override void RecordInitialState()
    {
        if (!WasOpenedInGroup && _journal is { IsEmpty: false })
        {
            throw new ArgumentException(
                "The state machine has emitted effects in its constructor or in a direct call, and no group would "
                + "deliver them. Open a new instance, and emit in commands.");
        }

        base.RecordInitialState();
    }

    private void Store(CommandContext context)
    {
        Backlog.Store(context, CollectionsMarshal.AsSpan(_emitted));
        Record(_emitted);
    }

    private void Record(List<Effect> effects)
    {
        if (_journal is not null)
        {
            effects.ForEach(_journal.Enqueue);
        }
    }

    /// <summary>A unit test has called a command on an instance without a group.</summary>
    private void EmitDirectly(string? key, ReadOnlySpan<byte> payload)
    {
        if (WasOpenedInGroup)
        {
            throw NoCommand();
        }

        (key is null && RowState is not null ? OutboxRefusal.MissingKey : default).EnsureSuccess();
        (_journal ??= []).Enqueue(new(Effect.WellFormed(key ?? ""), payload.ToArray()));
    }

    private static InvalidOperationException NoCommand() =>
        new("Call Emit only from a command, an alarm or OnVersionRaised, and on its thread.");

    /// <summary>Refuses a command before it runs if there is no space, because a mutable state cannot be rolled back.
    /// </summary>
    /// <returns>The limits under which it runs.</returns>
    private OutboxLimits Admit(TCommand command, OutboxLimits limits, ulong index)
    {
        if (!MayEmit(command))
        {
            (DecidesBeforeApply && Backlog.IsOverrun(limits) ? OutboxRefusal.BacklogFull : default).EnsureSuccess();
            return limits;
        }

        limits = WithOverflow(limits, command, index);
        Backlog.CheckCapacity(limits, limits.HeadroomEffects, limits.HeadroomBytes).EnsureSuccess();
        if (limits.HasShare && KeyOf(command) is { } key)
        {
            Backlog.CheckKey(limits, key).EnsureSuccess();
        }

        return limits;
    }

    private string ReplaceNullKey()
    {
        if (!_hasReportedNullKey)
        {
            _hasReportedNullKey = true;
            LogWarning("a command emitted an effect with a null key, which is delivered under the empty key. Validate "
                + "the command before emitting");
        }

        return "";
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

        return CanRollBack ? OutboxLimits.Overflow : limits;
    }

    private static UnreadableCommandException Undecided(ulong index, string cause) => new(
        $"this release cannot tell the effect of the command at index {index}. It {cause}, and an OutboxStateMachine "
        + "with a JSON context may have applied it. If so, keep the state in one field with [StoredAs(\"\")], and set "
        + "UndoesAssignments = true in the [Replicated] attribute. If a replicated class applied it, set it to false");
}
