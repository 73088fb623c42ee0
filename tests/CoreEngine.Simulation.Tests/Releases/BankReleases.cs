using System;
using System.Collections.Generic;
using System.Text.Json.Nodes;

namespace CoreEngine.Simulation.Tests.Releases;

internal enum OrderKind
{
    Deposit,
    Withdraw,
    Transfer,
}

/// <summary>What a client wants, independent of any release's command types.</summary>
internal sealed record Order(long Id, OrderKind Kind, int Account, long Amount, long Bonus = 0, int To = 0)
{
    /// <summary>The first <see cref="AppRelease.Features"/> that can express it.</summary>
    internal int Features => Kind == OrderKind.Transfer ? 3 : Bonus != 0 ? 2 : 1;
}

internal sealed record Reply1(long Balance);

/// <summary>Adds a field.</summary>
internal sealed record Reply2(long Balance, long Fee);

[Replicated(Deterministic = true)]
internal sealed partial class FirstBank(BankSetup setup) : Bank(setup)
{
    private readonly Dictionary<int, long> _balances = [];

    internal override Dictionary<int, long> Money => _balances;

    public override Func<Answer?> Propose(Group group, Order order, IdempotencyKey? key) => Poll(
        order.Kind == OrderKind.Deposit
            ? group.As<FirstBank>().DepositAsync(order.Id, order.Account, order.Amount, key)
            : group.As<FirstBank>().WithdrawAsync(order.Id, order.Account, order.Amount, key),
        static reply => reply.Balance);

    [Command]
    public Reply1 Deposit(long id, int account, long amount, CommandContext context) =>
        new(Book(new(id, OrderKind.Deposit, account, amount), context).Balance);

    [Command]
    public Reply1 Withdraw(long id, int account, long amount, CommandContext context) =>
        new(Book(new(id, OrderKind.Withdraw, account, amount), context).Balance);
}

/// <summary>Adds an optional parameter.</summary>
[Replicated(Deterministic = true)]
internal sealed partial class BonusBank(BankSetup setup) : Bank(setup)
{
    private readonly Dictionary<int, long> _balances = [];

    internal override Dictionary<int, long> Money => _balances;

    public override Func<Answer?> Propose(Group group, Order order, IdempotencyKey? key) => Poll(
        order.Kind == OrderKind.Deposit
            ? group.As<BonusBank>().DepositAsync(order.Id, order.Account, order.Amount, order.Bonus, key)
            : group.As<BonusBank>().WithdrawAsync(order.Id, order.Account, order.Amount, key),
        static reply => reply.Balance);

    [Command]
    public Reply1 Deposit(long id, int account, long amount, CommandContext context, long bonus = 0) =>
        new(Book(new(id, OrderKind.Deposit, account, amount, bonus), context).Balance);

    [Command]
    public Reply1 Withdraw(long id, int account, long amount, CommandContext context) =>
        new(Book(new(id, OrderKind.Withdraw, account, amount), context).Balance);
}

/// <summary>Adds a command and a field, declares the parameters in another order, and rewords the rejection.</summary>
internal abstract class LaterBank(BankSetup setup) : Bank(setup)
{
    private long _transfers;

    protected override long Transfers => _transfers;

    protected override string Rejection => "The balance is too low.";

    [Command]
    public Reply2 Deposit(long amount, int account, long id, CommandContext context, long bonus = 0) =>
        Book(new(id, OrderKind.Deposit, account, amount, bonus), context);

    [Command]
    public Reply2 Withdraw(long amount, int account, long id, CommandContext context) =>
        Book(new(id, OrderKind.Withdraw, account, amount), context);

    [Command]
    public Reply2 Transfer(long amount, int account, long id, int to, CommandContext context)
    {
        Reply2 reply = Book(new(id, OrderKind.Transfer, account, amount, To: to), context);
        _transfers++;
        return reply;
    }
}

[Replicated(Deterministic = true)]
internal sealed partial class TransferBank(BankSetup setup) : LaterBank(setup)
{
    private readonly Dictionary<int, long> _balances = [];

    internal override Dictionary<int, long> Money => _balances;

    public override Func<Answer?> Propose(Group group, Order order, IdempotencyKey? key)
    {
        IGroup<TransferBank> bank = group.As<TransferBank>();
        return Poll(
            order.Kind switch
            {
                OrderKind.Deposit => bank.DepositAsync(order.Amount, order.Account, order.Id, order.Bonus, key),
                OrderKind.Withdraw => bank.WithdrawAsync(order.Amount, order.Account, order.Id, key),
                _ => bank.TransferAsync(order.Amount, order.Account, order.Id, order.To, key),
            },
            static reply => reply.Balance);
    }
}

/// <summary>Renames a field.</summary>
[Replicated(Deterministic = true)]
internal sealed partial class RenamedBank(BankSetup setup, [NotStored] bool migrates) : LaterBank(setup)
{
    private readonly Dictionary<int, long> _accounts = [];

    internal override Dictionary<int, long> Money => _accounts;

    protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations => migrates ? [Rename] : [];

    public override Func<Answer?> Propose(Group group, Order order, IdempotencyKey? key)
    {
        IGroup<RenamedBank> bank = group.As<RenamedBank>();
        return Poll(
            order.Kind switch
            {
                OrderKind.Deposit => bank.DepositAsync(order.Amount, order.Account, order.Id, order.Bonus, key),
                OrderKind.Withdraw => bank.WithdrawAsync(order.Amount, order.Account, order.Id, key),
                _ => bank.TransferAsync(order.Amount, order.Account, order.Id, order.To, key),
            },
            static reply => reply.Balance);
    }

    private static JsonObject Rename(JsonNode? json)
    {
        JsonObject state = json!.AsObject();
        if (state["Balances"] is { } balances)
        {
            _ = state.Remove("Balances");
            state["Accounts"] = balances;
        }

        return state;
    }
}
