using System;
using System.Collections.Generic;
using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using System.IO.Pipelines;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Typed;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Generated;

/// <summary>The base class that <see cref="ReplicatedAttribute"/> adds. Its virtual members are for later releases of
/// an application.</summary>
/// <remarks>It does not derive from <see cref="StateMachine{TState, TCommand, TReply}"/>, so that an application can
/// use the names State and Apply.</remarks>
[SuppressMessage("Design", "CA1033", Justification = "only the engine calls the span API")]
[SuppressMessage("ApiDesign", "RS0022", Justification = "the base class's protected members are public API")]
public abstract class ReplicatedClass : TypedStateMachine<Invocation, Invocation>, IStateMachine
{
    private readonly Func<Invocation, CommandContext, Invocation> _apply;
    private readonly StateSnapshots<object> _snapshots;
    private readonly ReplicatedModel _model;

    /// <summary>Creates the state machine.</summary>
    protected ReplicatedClass()
        : this(new ReplicatedModel())
    {
    }

    [SuppressMessage("Usage", "CA2214", Justification = "the generated override reads no field")]
    private ReplicatedClass(ReplicatedModel model)
        : base(model.Commands, model.Replies)
    {
        _apply = (command, context) => model.Apply(command, context);
        _snapshots = new(model.States) { Warn = LogWarning };
        model.Attach(this, static command => command);
        DescribeMembers(model);
        (_model, RowState) = (model, model.Schema is { } schema ? new(this, schema) : null);
    }

    /// <inheritdoc cref="StateMachine{TState, TCommand, TReply}.InlineSafe"/>
    public virtual bool InlineSafe => false;

    ulong IStateMachine.StateDigest => RowState is { Position: > 0 } rows ? rows.Position : RejectionDigest;

    /// <inheritdoc cref="StateMachine{TState, TCommand, TReply}.StateMigrations"/>
    protected virtual IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations => [];

    private protected override bool HasRestoredOwnLayout =>
        RowState is { HasBegun: true } || _snapshots.HasReadOwnLayout;

    void IStateMachine.Apply(in CommittedBatch batch, ref ReplyWriter replies) => ApplyAll(batch, ref replies, _apply);

    ISnapshot IStateMachine.Capture() =>
        RowState?.CaptureSnapshot() ?? _snapshots.Capture(this, RejectionDigest, Rules, StateMigrations.Count);

    async ValueTask IStateMachine.RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        async Task RestoreFieldsAsync(PipeReader source) => (_, RejectionDigest) =
            await _snapshots.ReadAsync(source, StateMigrations, cancellationToken).ConfigureAwait(false);
        await (RowState?.RestoreAsync(reader, RestoreFieldsAsync, cancellationToken) ?? RestoreFieldsAsync(reader))
            .ConfigureAwait(false);
    }

    /// <inheritdoc cref="StateMachine{TState, TCommand, TReply}.MigrateEach"/>
    protected static Func<JsonNode?, JsonNode?> MigrateEach(string path, Func<JsonNode?, JsonNode?> migrate) =>
        ItemMigration.Of(path, migrate);

    /// <summary>The source generator implements this for a partial class with <see cref="ReplicatedAttribute"/>.
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    protected abstract void DescribeMembers(ReplicatedModel model);

    private protected override bool MayGrow(Invocation command) => !command.FreesMemory;

    private protected override FieldSummary? HashFields() => _snapshots.HashFields(StateMigrations.Count);

    private protected override void RecordInitialState()
    {
        _snapshots.Prepare();
        _model.Seal(StateMigrations);
    }

    private protected override bool Expects(Invocation command, Exception error) => command.Expects(error);

    private protected override Invocation Execute(Invocation command, in CommandContext context)
    {
        command.Run(this, context);
        return command;
    }
}
