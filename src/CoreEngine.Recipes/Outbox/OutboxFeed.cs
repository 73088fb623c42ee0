using System;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Decodes the change feed of a group whose state machine has an outbox.</summary>
public static class OutboxFeed
{
    /// <summary>Finds the application's command in a <see cref="FeedItem.Command"/>.</summary>
    /// <param name="logged">The item's bytes.</param>
    /// <param name="command">The part that the application's serializer wrote. It is not a copy.</param>
    /// <returns>False for an item that the application's Apply never saw: one of the outbox's own commands, or bytes
    /// that were not proposed through the typed group.</returns>
    public static bool TryGetCommand(ReadOnlyMemory<byte> logged, out ReadOnlyMemory<byte> command)
    {
        bool isCommand = CommandHeader.TryRead(logged.Span, out _, out ReadOnlySpan<byte> inner);
        command = logged[^inner.Length..];
        return isCommand;
    }

    /// <summary>Reads the application's state from a <see cref="FeedItem.Snapshot"/>.</summary>
    /// <param name="snapshot">The item's stream.</param>
    /// <param name="createMachine">Makes a new state machine, whose serializer and migrations read the state. Its state
    /// is replaced, so it must not belong to a group.</param>
    /// <param name="cancellationToken">Stops reading.</param>
    /// <exception cref="ArgumentException">The state machine has been opened in a group.</exception>
    /// <exception cref="System.IO.InvalidDataException">Another kind of state machine wrote the snapshot.</exception>
    /// <exception cref="FeedException">The rest of the snapshot cannot be delivered.</exception>
    public static async Task<TState> ReadStateAsync<TState, TCommand, TReply>(
        PipeReader snapshot,
        Func<OutboxStateMachine<TState, TCommand, TReply>> createMachine,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(snapshot);
        ArgumentNullException.ThrowIfNull(createMachine);
        OutboxStateMachine<TState, TCommand, TReply> machine = createMachine();
        if (machine.IsReplica)
        {
            throw new ArgumentException(
                "The state machine belongs to a group, whose state the snapshot would overwrite. Return a new one.",
                nameof(createMachine));
        }

        await ((IStateMachine)machine).RestoreAsync(snapshot, cancellationToken).ConfigureAwait(false);
        return machine.State;
    }
}
