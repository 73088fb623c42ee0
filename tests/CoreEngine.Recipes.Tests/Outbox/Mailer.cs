using System.Collections.Generic;
using CoreEngine.Recipes.Outbox;

namespace CoreEngine.Recipes.Tests.Outbox;

/// <summary>Emits the text that many times under the key. The text "reject" is rejected after it was emitted.</summary>
internal sealed record Mail(string? Key, string Text, int Copies = 1);

/// <summary>Changes its state before it emits, which is the order in which a refusal could leave half a change.
/// </summary>
internal sealed class Mailer(OutboxLimits? limits = null) : OutboxStateMachine<List<string>, Mail, int>(
    [], new PlainJson<List<string>>(), new PlainJson<Mail>(), new PlainJson<int>(), limits)
{
    /// <summary>Applies a command without an engine.</summary>
    internal int Run(Mail mail, OutboxLimits limits) =>
        Apply(new OutboxCommand<Mail>(mail, limits, null), new(1, 1, 0));

    protected override bool MayEmit(Mail command) => command is { Copies: > 0, Text: not "undeclared" };

    protected override string? KeyOf(Mail command) => command.Text == "unnamed" ? null : command.Key;

    protected override int Apply(Mail command, CommandContext context)
    {
        State.Add(command.Text);
        if (command.Text == "huge")
        {
            Emit(command.Key!, new byte[OutboxLimits.BytesMax]);
        }

        for (int i = 0; i < command.Copies; i++)
        {
            Emit(command.Key!, command.Text);
        }

        return command.Text == "reject" ? throw new CommandRejectedException("Rejected.") : State.Count;
    }
}
