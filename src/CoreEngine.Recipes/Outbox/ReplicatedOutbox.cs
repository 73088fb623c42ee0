using System;
using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using CoreEngine.Generated;

namespace CoreEngine.Recipes.Outbox;

/// <summary>The base of a class with <see cref="ReplicatedAttribute"/> whose commands emit effects.</summary>
/// <remarks>Its fields are its state. A command that fails has emitted nothing.</remarks>
public abstract class ReplicatedOutbox : OutboxStateMachine<object, Invocation, Invocation>
{
    private readonly ReplicatedModel _model;

    /// <summary>Creates the state machine.</summary>
    /// <param name="limits">Bounds the backlog.</param>
    protected ReplicatedOutbox(OutboxLimits? limits = null)
        : this(new ReplicatedModel(), limits)
    {
    }

    [SuppressMessage("Usage", "CA2214", Justification = "the generated override reads no field")]
    private ReplicatedOutbox(ReplicatedModel model, OutboxLimits? limits)
        : base(model, model.States, model.Commands, model.Replies, limits?.FitHeadroom())
    {
        (_model, State) = (model, this);
        model.Attach(this, static command => new(command));
        DescribeMembers(model);
        FormerState = model.FormerState;
        if (model.Schema is { } schema)
        {
            UseRows(schema);
        }
    }

    /// <inheritdoc cref="ReplicatedClass.DescribeMembers"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    protected abstract void DescribeMembers(ReplicatedModel model);

    /// <inheritdoc/>
    protected sealed override bool FreesMemory(Invocation command) => command.FreesMemory;

    /// <inheritdoc/>
    protected sealed override Invocation Apply(Invocation command, CommandContext context) =>
        _model.Apply(command, context);

    private protected override void RecordInitialState()
    {
        base.RecordInitialState();
        _model.Seal(StateMigrations);
    }

    private protected override bool Expects(OutboxCommand<Invocation> command, Exception error) =>
        command.Value.Expects(error);

    private protected override Invocation Execute(OutboxCommand<Invocation> command, in CommandContext context)
    {
        BeginTransaction();
        command.Value.Run(this, context);
        return command.Value;
    }
}
