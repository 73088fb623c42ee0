/// <summary>The replicated state: one balance.</summary>
[Replicated(Deterministic = true)]
sealed partial class Account
{
    private long _balance;

    /// <summary>Returns the new balance. The client chooses the ID, so that the proof of an earlier deposit cannot pass
    /// for this one.</summary>
    [Command]
    public long Deposit(Guid id, int amount) =>
        _balance += amount > 0 ? amount : throw new CommandRejectedException("Deposit at least 1.");
}

sealed record Deposit(Guid Id, int Amount);

sealed record Answer(long Balance, byte[] Proof);
