using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Typed;

namespace CoreEngine;

/// <summary>An <see cref="IPersistentStateMachine"/> with typed commands and replies.</summary>
/// <remarks>Call <see cref="ApplyCommandsAsync"/> inside each batch's transaction.</remarks>
[SuppressMessage("ApiDesign", "RS0022", Justification = "the base class has no protected members")]
public abstract class PersistentStateMachine<TCommand, TReply>
    : TypedStateMachine<TCommand, TReply>, IPersistentStateMachine
{
    /// <summary>Takes a serializer for each type.</summary>
    protected PersistentStateMachine(ISerializer<TCommand> commands, ISerializer<TReply> replies)
        : base(commands, replies)
    {
    }

    /// <inheritdoc/>
    public abstract ulong StateDigest { get; }

    /// <inheritdoc/>
    public abstract ValueTask<ulong> OpenAsync(CancellationToken cancellationToken);

    /// <inheritdoc/>
    public abstract ValueTask<IReadOnlyList<byte[]>> ReadRecordsAsync(
        ulong fromIndex, int limit, CancellationToken cancellationToken);

    /// <inheritdoc/>
    public abstract ValueTask ApplyAsync(PersistentBatch batch, CancellationToken cancellationToken);

    /// <inheritdoc/>
    public abstract ISnapshot? Capture();

    /// <inheritdoc/>
    public abstract ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken);

    /// <summary>The application's own snapshots cannot be hashed, so only its digest is compared.</summary>
    private protected override IComparableState? CaptureComparable() => null;

    /// <summary>Decodes a batch's commands, applies them in order, and records their replies.</summary>
    /// <param name="batch">The batch.</param>
    /// <param name="apply">Applies one command. It may throw <see cref="CommandRejectedException"/> if it has changed
    /// nothing.</param>
    protected async ValueTask ApplyCommandsAsync(
        PersistentBatch batch, Func<TCommand, CommandContext, ValueTask<TReply>> apply)
    {
        ArgumentNullException.ThrowIfNull(batch);
        ArgumentNullException.ThrowIfNull(apply);
        if (batch.Rise is { } rise)
        {
            Raise(rise);
        }

        foreach (PersistentCommand entry in batch.Commands)
        {
            CommandContext context = ContextOf(entry.Index, entry.Term, entry.Stamp);
            if (!TryDecode(entry.Bytes.Span, context, out TCommand command, out ReadOnlySpan<byte> undecodable))
            {
                batch.Reply(entry, Conclude(context, undecodable));
                continue;
            }

            try
            {
                TReply reply = await apply(command, context).ConfigureAwait(false);
                batch.Reply(entry, Conclude(context, reply, isReplyWanted: true));
            }
            catch (CommandRejectedException rejection)
            {
                Exception cause = rejection is CommandFailedException ? rejection.InnerException! : rejection;
                batch.Reply(entry, Conclude(context, Reject(entry.Index, cause)));
            }
        }
    }
}
