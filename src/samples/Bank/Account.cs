using System.Text.Json.Serialization;

/// <summary>The replicated state: one balance. A command's reply is the new balance.</summary>
sealed class Account() : StateMachine<long, Deposit, long>(0, BankJson.Default)
{
    protected override long Apply(Deposit command, CommandContext context) =>
        State += command.Amount > 0 ? command.Amount : throw new CommandRejectedException("Deposit at least 1.");
}

/// <param name="Id">Chosen by the client, so that the proof of an earlier deposit cannot pass for this one.</param>
sealed record Deposit(Guid Id, int Amount);

sealed record Answer(long Balance, byte[] Proof);

[JsonSerializable(typeof(Deposit))]
[JsonSerializable(typeof(long))]
sealed partial class BankJson : JsonSerializerContext;
