using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Generated;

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
        new("first", 1, 0, static setup => new FirstBank(setup)),
        new("bonus", 2, 0, static setup => new BonusBank(setup)),
        new("transfers", 3, 0, CreateCurrent),
        new("fees, held", 3, 1, CreateCurrent, HeldAt: 0),
        new("fees", 3, 1, CreateCurrent),
        new("higher fees", 3, 3, CreateCurrent),
    ];

    /// <summary>Renames a field and has no migration.</summary>
    internal static AppRelease Renamed { get; } =
        new("renamed", 3, 1, static setup => new RenamedBank(setup, migrates: false));

    /// <summary>Can read what every other release has written.</summary>
    internal static AppRelease Migrated { get; } =
        new("migrated", 3, 3, static setup => new RenamedBank(setup, migrates: true));

    /// <summary>The highest version that it lets the group enter.</summary>
    internal int VersionMax => HeldAt ?? Version;

    /// <summary>Changes what a deposit does, without a version.</summary>
    internal static AppRelease Drifting { get; } =
        new("drifting", 3, 3, static setup => new TransferBank(setup with { Drifts = true }));

    private static TransferBank CreateCurrent(BankSetup setup) => new(setup);
}

/// <param name="History">Learns the order of the log. Null if nobody watches.</param>
internal sealed record BankSetup(int Version, bool IsInline, ReleaseHistory? History, bool Drifts = false);

/// <summary>What all releases share.</summary>
internal abstract class Bank([NotStored] BankSetup setup) : ReplicatedClass, IBank
{
    /// <summary>No order names it, so replies and rejections do not give a divergence away.</summary>
    private const int StrayAccount = 99;

    /// <summary>A hash of the accepted orders' IDs, in order.</summary>
    private long _checksum;

    public override bool InlineSafe => setup.IsInline;

    internal abstract Dictionary<int, long> Money { get; }

    protected virtual long Transfers => 0;

    protected virtual string Rejection => "no money";

    protected override int ApplicationVersion => setup.Version;

    public Books Inspect() => new(
        string.Join(' ', Enumerable.Range(0, BankModel.Accounts).Select(BalanceOf)),
        Transfers,
        _checksum,
        ActiveApplicationVersion,
        BalanceOf(StrayAccount));

    public void Corrupt() => Add(StrayAccount, 1);

    public abstract Func<Answer?> Propose(Group group, Order order, IdempotencyKey? key);

    [SuppressMessage("Reliability", "CA2012", Justification = "a continuation could run on another thread")]
    protected static Func<Answer?> Poll<T>(ValueTask<CommandResult<T>> call, Func<T, long> balanceOf) =>
        () => call.IsCompleted && call.Result is var it
            ? new(it.Status, it.Receipt, it.Status == CommandStatus.Applied ? balanceOf(it.Reply) : 0, it.Error)
            : null;

    protected Reply2 Book(Order order, CommandContext context)
    {
        if (setup.Drifts && order.Kind == OrderKind.Deposit)
        {
            Corrupt();
        }

        setup.History?.Applied(context.Index, order.Id);
        long fee = order.Kind == OrderKind.Deposit ? 0 : int.Min(context.ApplicationVersion, setup.Version);
        long change = order.Kind == OrderKind.Deposit ? order.Amount + order.Bonus : -order.Amount - fee;
        if (BalanceOf(order.Account) + change < 0)
        {
            throw new CommandRejectedException(Rejection);
        }

        Add(order.Account, change);
        if (order.Kind == OrderKind.Transfer)
        {
            Add(order.To, order.Amount);
        }

        _checksum = unchecked((_checksum * 31) + order.Id);
        return new(BalanceOf(order.Account), fee);
    }

    protected override void OnVersionRaised(int previousVersion, CommandContext context)
    {
        setup.History?.Raised(context.Index, context.ApplicationVersion);
        Add(0, 100 * (context.ApplicationVersion - previousVersion));
    }

    private long BalanceOf(int account) => Money.GetValueOrDefault(account);

    private void Add(int account, long amount) => Money[account] = BalanceOf(account) + amount;
}
