using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Text.Json.Nodes;
using System.Threading.Tasks;

namespace CoreEngine.Simulation.Tests.Releases;

/// <summary>A copy of a replica's real state, or of the model's.</summary>
/// <param name="Stray">The money that a drifting release or a corruption has made up. The model has none.</param>
internal sealed record Books(string Balances, long Transfers, long Checksum, int Version, long Stray = 0);

/// <summary>The result of a typed proposal.</summary>
internal sealed record Answer(CommandStatus Status, Receipt Receipt, long Balance, string? Error);

/// <summary>Any release's state machine.</summary>
internal interface IBank : IStateMachine
{
    Books Inspect();

    void Corrupt();

    /// <returns>A function that polls for the result.</returns>
    Func<Answer?> Propose(Group group, Order order, IdempotencyKey? key);
}

/// <summary>One release of the simulated application.</summary>
/// <param name="Features">1 has deposits and withdrawals, 2 adds the bonus, and 3 adds transfers.</param>
/// <param name="HeldAt">Its <see cref="GroupOptions.MaxApplicationVersion"/>.</param>
internal sealed record AppRelease(
    string Name, int Features, int Version, Func<BankSetup, IBank> Create, int? HeldAt = null)
{
    /// <summary>Each can follow the one before it, one replica at a time.</summary>
    internal static AppRelease[] Compatible { get; } =
    [
        new("first", 1, 0, static setup => new Bank<State1, Command1, Reply1>(setup)),
        new("bonus", 2, 0, static setup => new Bank<State1, Command2, Reply1>(setup)),
        new("transfers", 3, 0, CreateCurrent),
        new("fees, held", 3, 1, CreateCurrent, HeldAt: 0),
        new("fees", 3, 1, CreateCurrent),
        new("higher fees", 3, 3, CreateCurrent),
    ];

    /// <summary>Renames a state property and has no migration.</summary>
    internal static AppRelease Renamed { get; } =
        new("renamed", 3, 1, static setup => new Bank<State3, Command3, Reply2>(setup));

    /// <summary>Can read what every other release has written.</summary>
    internal static AppRelease Migrated { get; } = new("migrated", 3, 3, static setup => new MigratedBank(setup));

    /// <summary>The highest version that it lets the group enter.</summary>
    internal int VersionMax => HeldAt ?? Version;

    /// <summary>Changes what a deposit does, without a version.</summary>
    internal static AppRelease Drifting { get; } = new("drifting", 3, 3, static setup => new DriftingBank(setup));

    private static Bank<State2, Command3, Reply2> CreateCurrent(BankSetup setup) => new(setup);

    private sealed class DriftingBank(BankSetup setup) : Bank<State2, Command3, Reply2>(setup)
    {
        protected override Reply2 Apply(Command3 command, CommandContext context)
        {
            if (command is Deposit3)
            {
                Corrupt();
            }

            return base.Apply(command, context);
        }
    }

    private sealed class MigratedBank(BankSetup setup) : Bank<State3, Command3, Reply2>(setup)
    {
        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations => [Rename];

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
}

/// <param name="History">Learns the order of the log. Null if nobody watches.</param>
internal sealed record BankSetup(int Version, bool IsInline, ReleaseHistory? History);

internal class Bank<TState, TCommand, TReply>(BankSetup setup)
    : StateMachine<TState, TCommand, TReply>(new TState(), BankJson.Default), IBank
    where TState : BankState, new()
    where TCommand : ICommand<TCommand>
    where TReply : IReply<TReply>
{
    /// <summary>No order names it, so replies and rejections do not give a divergence away.</summary>
    private const int StrayAccount = 99;

    public override bool InlineSafe => setup.IsInline;

    protected override int ApplicationVersion => setup.Version;

    public Books Inspect() => new(
        string.Join(' ', Enumerable.Range(0, BankModel.Accounts).Select(BalanceOf)),
        State.CountTransfers(0),
        State.Checksum,
        ActiveApplicationVersion,
        BalanceOf(StrayAccount));

    public void Corrupt() => Add(StrayAccount, 1);

    [SuppressMessage("Reliability", "CA2012", Justification = "a continuation could run on another thread")]
    public Func<Answer?> Propose(Group group, Order order, IdempotencyKey? key)
    {
        IGroup<Bank<TState, TCommand, TReply>> typed = group.As<Bank<TState, TCommand, TReply>>();
        ValueTask<CommandResult<TReply>> call = key is null
            ? typed.ProposeAsync(TCommand.From(order))
            : typed.ProposeAsync(TCommand.From(order), key.Value);
        return () => call.IsCompleted ? AnswerOf(call.Result) : null;
    }

    protected override TReply Apply(TCommand command, CommandContext context)
    {
        Order order = command.ToOrder();
        setup.History?.Applied(context.Index, order.Id);
        long fee = order.Kind == OrderKind.Deposit ? 0 : int.Min(context.ApplicationVersion, setup.Version);
        long change = order.Kind == OrderKind.Deposit ? order.Amount + order.Bonus : -order.Amount - fee;
        if (BalanceOf(order.Account) + change < 0)
        {
            throw new CommandRejectedException(TReply.Rejection);
        }

        Add(order.Account, change);
        if (order.Kind == OrderKind.Transfer)
        {
            Add(order.To, order.Amount);
            _ = State.CountTransfers(1);
        }

        State.Checksum = unchecked((State.Checksum * 31) + order.Id);
        return TReply.From(BalanceOf(order.Account), fee);
    }

    protected override void OnVersionRaised(int previousVersion, CommandContext context)
    {
        setup.History?.Raised(context.Index, context.ApplicationVersion);
        Add(0, 100 * (context.ApplicationVersion - previousVersion));
    }

    private static Answer AnswerOf(CommandResult<TReply> result) => new(
        result.Status, result.Receipt, result.Status == CommandStatus.Applied ? result.Reply.Balance : 0, result.Error);

    private long BalanceOf(int account) => State.Money().GetValueOrDefault(account);

    private void Add(int account, long amount) => State.Money()[account] = BalanceOf(account) + amount;
}
