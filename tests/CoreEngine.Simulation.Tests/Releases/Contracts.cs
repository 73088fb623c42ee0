using System.Collections.Generic;
using System.Text.Json.Serialization;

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

internal interface ICommand<TSelf>
    where TSelf : ICommand<TSelf>
{
    static abstract TSelf From(Order order);

    Order ToOrder();
}

internal interface IReply<TSelf>
    where TSelf : IReply<TSelf>
{
    static abstract string Rejection { get; }

    long Balance { get; }

    static abstract TSelf From(long balance, long fee);
}

[JsonDerivedType(typeof(Deposit1), "deposit")]
[JsonDerivedType(typeof(Withdraw1), "withdraw")]
internal abstract record Command1(long Id, int Account, long Amount) : ICommand<Command1>
{
    public static Command1 From(Order order) => order.Kind == OrderKind.Deposit
        ? new Deposit1(order.Id, order.Account, order.Amount)
        : new Withdraw1(order.Id, order.Account, order.Amount);

    public Order ToOrder() => new(Id, this is Deposit1 ? OrderKind.Deposit : OrderKind.Withdraw, Account, Amount);
}

internal sealed record Deposit1(long Id, int Account, long Amount) : Command1(Id, Account, Amount);

internal sealed record Withdraw1(long Id, int Account, long Amount) : Command1(Id, Account, Amount);

/// <summary>Adds an optional field.</summary>
[JsonDerivedType(typeof(Deposit2), "deposit")]
[JsonDerivedType(typeof(Withdraw2), "withdraw")]
internal abstract record Command2(long Id, int Account, long Amount) : ICommand<Command2>
{
    public static Command2 From(Order order) => order.Kind == OrderKind.Deposit
        ? new Deposit2(order.Id, order.Account, order.Amount, order.Bonus)
        : new Withdraw2(order.Id, order.Account, order.Amount);

    public Order ToOrder() => this is Deposit2 deposit
        ? new(Id, OrderKind.Deposit, Account, Amount, deposit.Bonus)
        : new(Id, OrderKind.Withdraw, Account, Amount);
}

internal sealed record Deposit2(long Id, int Account, long Amount, long Bonus = 0) : Command2(Id, Account, Amount);

internal sealed record Withdraw2(long Id, int Account, long Amount) : Command2(Id, Account, Amount);

/// <summary>Adds a kind, and declares the members in another order.</summary>
[JsonDerivedType(typeof(Deposit3), "deposit")]
[JsonDerivedType(typeof(Withdraw3), "withdraw")]
[JsonDerivedType(typeof(Transfer3), "transfer")]
internal abstract record Command3(long Amount, int Account, long Id) : ICommand<Command3>
{
    public static Command3 From(Order order) => order.Kind switch
    {
        OrderKind.Deposit => new Deposit3(order.Amount, order.Account, order.Id, order.Bonus),
        OrderKind.Withdraw => new Withdraw3(order.Amount, order.Account, order.Id),
        _ => new Transfer3(order.Amount, order.Account, order.Id, order.To),
    };

    public Order ToOrder() => this switch
    {
        Deposit3 deposit => new(Id, OrderKind.Deposit, Account, Amount, deposit.Bonus),
        Transfer3 transfer => new(Id, OrderKind.Transfer, Account, Amount, To: transfer.To),
        _ => new(Id, OrderKind.Withdraw, Account, Amount),
    };
}

internal sealed record Deposit3(long Amount, int Account, long Id, long Bonus = 0) : Command3(Amount, Account, Id);

internal sealed record Withdraw3(long Amount, int Account, long Id) : Command3(Amount, Account, Id);

internal sealed record Transfer3(long Amount, int Account, long Id, int To) : Command3(Amount, Account, Id);

internal sealed record Reply1(long Balance) : IReply<Reply1>
{
    public static string Rejection => "no money";

    public static Reply1 From(long balance, long fee) => new(balance);
}

/// <summary>Adds a field, and rewords the rejection.</summary>
internal sealed record Reply2(long Balance, long Fee) : IReply<Reply2>
{
    public static string Rejection => "The balance is too low.";

    public static Reply2 From(long balance, long fee) => new(balance, fee);
}

internal abstract class BankState
{
    /// <summary>A hash of the accepted orders' IDs, in order.</summary>
    public long Checksum { get; set; }

    internal abstract Dictionary<int, long> Money();

    /// <summary>Adds to the number of transfers, and returns it.</summary>
    internal virtual long CountTransfers(int more) => 0;
}

internal sealed class State1 : BankState
{
    public Dictionary<int, long> Balances { get; set; } = [];

    internal override Dictionary<int, long> Money() => Balances;
}

/// <summary>Adds a property.</summary>
internal sealed class State2 : BankState
{
    public Dictionary<int, long> Balances { get; set; } = [];

    public long Transfers { get; set; }

    internal override Dictionary<int, long> Money() => Balances;

    internal override long CountTransfers(int more) => Transfers += more;
}

/// <summary>Renames a property.</summary>
internal sealed class State3 : BankState
{
    public Dictionary<int, long> Accounts { get; set; } = [];

    public long Transfers { get; set; }

    internal override Dictionary<int, long> Money() => Accounts;

    internal override long CountTransfers(int more) => Transfers += more;
}

[JsonSerializable(typeof(Command1))]
[JsonSerializable(typeof(Command2))]
[JsonSerializable(typeof(Command3))]
[JsonSerializable(typeof(Reply1))]
[JsonSerializable(typeof(Reply2))]
[JsonSerializable(typeof(State1))]
[JsonSerializable(typeof(State2))]
[JsonSerializable(typeof(State3))]
internal sealed partial class BankJson : JsonSerializerContext;
