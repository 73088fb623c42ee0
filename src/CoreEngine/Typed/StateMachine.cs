using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO.Pipelines;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Typed;
using CoreEngine.Typed.Codecs;

namespace CoreEngine;

/// <summary>A state machine with typed commands and replies, whose in-memory state is snapshotted for it.</summary>
/// <remarks>The rules of <see cref="IStateMachine"/> apply. Commands wait while the state is serialized for a
/// snapshot, unless it has only sealed types with read-only fields and immutable collections. A snapshot must be
/// smaller than 2 GiB.</remarks>
[SuppressMessage("Design", "CA1033", Justification = "only the engine calls the span API")]
[SuppressMessage("ApiDesign", "RS0022", Justification = "the base class has no protected members")]
public abstract class StateMachine<TState, TCommand, TReply> : TypedStateMachine<TCommand, TReply>, IStateMachine
{
    private readonly Func<TCommand, CommandContext, TReply> _apply;
    private readonly StateSnapshots<TState> _snapshots;

    /// <summary>Takes the state before the first command, and a serializer for each type.</summary>
    protected StateMachine(
        TState initial, ISerializer<TState> states, ISerializer<TCommand> commands, ISerializer<TReply> replies)
        : base(commands, replies)
    {
        ArgumentNullException.ThrowIfNull(states);
        State = initial;
        _apply = Apply;
        _snapshots = new(states) { Warn = LogWarning };
    }

    /// <summary>The whole replicated state. Use it only in <see cref="Apply"/> and in queries.</summary>
    public TState State { get; protected set; }

    /// <summary>Whether commands, queries and serializing the whole state are fast enough for the shard's thread. The
    /// default is false.</summary>
    public virtual bool InlineSafe => false;

    ulong IStateMachine.StateDigest =>
        (RowState is { Position: > 0 } rows ? rows.Position : RejectionDigest) ^ StateHash;

    /// <summary>An optional hash of <see cref="State"/> for <see cref="IStateMachine.StateDigest"/>. Without it,
    /// replicas compare only which commands they rejected.</summary>
    protected virtual ulong StateHash => 0;

    /// <summary>Converts the JSON of a replicated class's earlier snapshots. Only ever append to the list.</summary>
    /// <remarks>A snapshot records how many migrations it has had, and restoring it runs the rest in order. Each must
    /// be deterministic. A release refuses a snapshot that has had more migrations than it has.</remarks>
    protected virtual IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations => [];

    private protected override bool HasRestoredOwnLayout =>
        RowState is { HasBegun: true } || _snapshots.HasReadOwnLayout;

    void IStateMachine.Apply(in CommittedBatch batch, ref ReplyWriter replies) => ApplyAll(batch, ref replies, _apply);

    ISnapshot IStateMachine.Capture() =>
        RowState?.CaptureSnapshot() ?? _snapshots.Capture(State, RejectionDigest, Rules, StateMigrations.Count);

    async ValueTask IStateMachine.RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        async Task RestoreStateAsync(PipeReader source) => (State, RejectionDigest) =
            await _snapshots.ReadAsync(source, StateMigrations, cancellationToken).ConfigureAwait(false);
        await (RowState?.RestoreAsync(reader, RestoreStateAsync, cancellationToken) ?? RestoreStateAsync(reader))
            .ConfigureAwait(false);
    }

    /// <summary>Makes an entry of <see cref="StateMigrations"/> that converts each item of a list or set, or each value
    /// of a dictionary. Only one item is parsed at a time, so it suits a large state.</summary>
    /// <param name="path">The JSON names that lead to the collection, such as <c>Shop.Orders</c>; empty if the state is
    /// the collection. A name that older snapshots lack must end with <c>?</c>.</param>
    /// <param name="migrate">Returns the new form of an item. If a dictionary's keys cannot be JSON names, as a
    /// record's cannot, its items are objects with Key and Value.</param>
    protected static Func<JsonNode?, JsonNode?> MigrateEach(string path, Func<JsonNode?, JsonNode?> migrate) =>
        ItemMigration.Of(path, migrate);

    /// <summary>Applies a committed command to <see cref="State"/>, deterministically, and returns its reply.</summary>
    /// <exception cref="CommandRejectedException">Fails this command only. Throw it before changing the state, which
    /// is not rolled back. Any other exception stops the group.</exception>
    protected abstract TReply Apply(TCommand command, CommandContext context);

    /// <summary>Return true for a command that adds nothing to the state, such as a removal. All others are refused
    /// with <c>MemoryFull</c> while a replica's memory budget is used up. The default is false.</summary>
    /// <remarks>It runs on the proposer's thread, so it must not read <see cref="State"/>.</remarks>
    protected virtual bool FreesMemory(TCommand command) => false;

    private protected override bool MayGrow(TCommand command) => !FreesMemory(command);

    private protected override FieldSummary? HashFields() => _snapshots.HashFields(StateMigrations.Count);

    private protected override void RecordInitialState() => _snapshots.Prepare();
}
