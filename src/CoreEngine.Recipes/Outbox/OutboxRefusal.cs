using System;
using CoreEngine.Model;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Why the outbox refused a command's effects. None of them was stored.</summary>
public enum OutboxRefusal
{
    /// <summary>The outbox refused nothing.</summary>
    None = 0,

    /// <summary>Too many effects wait for delivery. Propose the command again later.</summary>
    BacklogFull = 1,

    /// <summary>The effects would not fit even in an empty backlog.</summary>
    TooLarge = 2,

    /// <summary>An effect's key is null.</summary>
    MissingKey = 3,

    /// <summary>A key holds <see cref="OutboxLimits.MaxKeyPercent"/> of the backlog. Other keys are not affected.
    /// </summary>
    KeyFull = 4,
}

/// <summary>Distinguishes the outbox's refusals from an application's own rejections.</summary>
public static class OutboxRefusalExtensions
{
    private static readonly OutboxRefusal[] Refusals = Enum.GetValues<OutboxRefusal>()[1..];

    /// <summary>Returns why the outbox refused the command. The status is then
    /// <see cref="CommandStatus.Refused"/> if the command can be repeated with the same idempotency key, and otherwise
    /// <see cref="CommandStatus.Rejected"/>.</summary>
    public static OutboxRefusal GetOutboxRefusal<TReply>(this CommandResult<TReply> result) =>
        result is { Status: CommandStatus.Rejected, Error: { } error }
            ? Array.Find(Refusals, refusal => error.StartsWith($"Outbox {refusal}: ", StringComparison.Ordinal))
            : result.Receipt.Refusal.Code switch
            {
                RefusalCode.OutboxFull => OutboxRefusal.BacklogFull,
                RefusalCode.OutboxKeyFull => OutboxRefusal.KeyFull,
                _ => OutboxRefusal.None,
            };

    /// <summary>Throws unless the refusal is None. In a typed state machine, that rejects the command.</summary>
    /// <exception cref="CommandRejectedException">The outbox refused the effects. The message says why.</exception>
    public static void EnsureSuccess(this OutboxRefusal refusal)
    {
        // Sessions cache the message in replicated state, so its prefix must never change.
        if (refusal != OutboxRefusal.None)
        {
            throw new CommandRejectedException($"Outbox {refusal}: " + refusal switch
            {
                OutboxRefusal.BacklogFull => "too many effects wait for delivery. Check the sink and the parked "
                    + "effects, then propose the command again, with a new idempotency key if it had one.",
                OutboxRefusal.TooLarge => "the command's effects exceed OutboxLimits. Emit less, or raise the limits.",
                OutboxRefusal.KeyFull => "too many effects of this key wait for delivery. Repair or purge the key, "
                    + "then propose the command again, with a new idempotency key if it had one.",
                _ => "an effect's key is null. Validate the command before emitting.",
            });
        }
    }
}
