using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Generated;
using CoreEngine.Recipes.Outbox;
using Microsoft.Data.Sqlite;

namespace CoreEngine.Hosting.Tests.Releases;

public enum StateKind
{
    Memory,
    Sqlite,
    Outbox,
}

internal interface IChange
{
    long Amount { get; }

    long Effect();
}

/// <summary>One balance in each kind of typed state machine.</summary>
internal interface IAccount : IStateMachine
{
    long Balance { get; }

    int ActiveApplicationVersion { get; }

    /// <summary>Changes this replica alone, as a nondeterministic command would.</summary>
    long Drift { get; set; }

    ValueTask<CommandResult<string>> ProposeAsync(Group group, IChange command, IdempotencyKey key);
}

/// <summary>How a release behaves, and the options that it is started with.</summary>
/// <param name="Version">From version 1 on deposits count double. Entering it adds 1,000.</param>
/// <param name="Unit">A part of each reply.</param>
internal sealed record Release(int Version = 0, string Unit = "")
{
    internal const long Poison = 13;

    internal int? HeldAt { get; init; }

    internal SnapshotOptions Snapshots { get; init; } = new();

    internal bool Rebuilds { get; init; }

    internal bool SkipsChecks { get; init; }

    internal string? Skips { get; init; }

    internal string ColumnType { get; init; } = "INTEGER";

    /// <summary>A change of behaviour that no version announces.</summary>
    internal long Fee { get; init; }

    /// <summary>A database gives no usable reply, so only a comparison of states shows what a command did.</summary>
    internal bool HidesBalance { get; init; }

    /// <summary>What a database adds to each amount, as a clock or a random value would.</summary>
    internal Func<long, long> Noise { get; init; } = static _ => 0;

    /// <summary>Runs at the end of each of a database's migrations.</summary>
    internal string Migration { get; init; } = "";

    /// <summary>Limits the size of a database.</summary>
    internal SmallVolume? Volume { get; init; }

    /// <summary>Writes snapshots that no other release reads.</summary>
    internal bool SpoilsSnapshots { get; init; }

    /// <summary>The amount at which Apply throws.</summary>
    internal long Unlucky { get; init; } = Poison;

    /// <summary>It throws an ordinary exception there, and not one that stops a database too.</summary>
    internal bool HasPlainBug { get; init; }

    internal long Effect(IChange change, CommandContext context) => change.Amount == Unlucky
        ? throw (HasPlainBug ? new InvalidOperationException("unlucky") : new InsufficientMemoryException("unlucky"))
        : (change.Effect() * (context.ApplicationVersion + 1)) - (change.Amount == 0 ? 0 : Fee);
}

/// <summary>What the first release can be asked.</summary>
internal abstract record OldChange(long Amount) : IChange
{
    public long Effect() => Amount;
}

internal sealed record OldDeposit(long Amount) : OldChange(Amount);

/// <summary>The second release adds a parameter and a command.</summary>
internal abstract record Change(long Amount) : IChange
{
    public long Effect() => this is Deposit deposit ? Amount + deposit.Bonus : -Amount;
}

internal sealed record Deposit(long Amount, long Bonus = 0) : Change(Amount);

internal sealed record Withdrawal(long Amount) : Change(Amount);

internal abstract class MemoryBalance([NotStored] Release release) : ReplicatedClass, IAccount
{
    public long Balance { get; private set; }

    [NotStored]
    public long Drift { get; set; }

    protected override int ApplicationVersion => release.Version;

    protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations =>
        release.SpoilsSnapshots ? [static state => state] : [];

    public abstract ValueTask<CommandResult<string>> ProposeAsync(Group group, IChange command, IdempotencyKey key);

    protected override void OnVersionRaised(int previousVersion, CommandContext context) => Balance += 1000;

    protected string Book(IChange command, CommandContext context) =>
        $"{Balance += release.Effect(command, context) + Drift}{release.Unit}";
}

[Replicated(Deterministic = true)]
internal sealed partial class OldMemoryAccount(Release release) : MemoryBalance(release)
{
    public override ValueTask<CommandResult<string>> ProposeAsync(Group group, IChange command, IdempotencyKey key) =>
        group.As<OldMemoryAccount>().PayInAsync(command.Amount, key);

    [Command, StoredAs("deposit")]
    public string PayIn(long amount, CommandContext context) => Book(new OldDeposit(amount), context);
}

[Replicated(Deterministic = true)]
internal sealed partial class MemoryAccount(Release release) : MemoryBalance(release)
{
    public override ValueTask<CommandResult<string>> ProposeAsync(Group group, IChange command, IdempotencyKey key) =>
        command is Deposit deposit
            ? group.As<MemoryAccount>().PayInAsync(deposit.Amount, deposit.Bonus, key)
            : group.As<MemoryAccount>().PayOutAsync(command.Amount, key);

    [Command, StoredAs("deposit")]
    public string PayIn(long amount, CommandContext context, long bonus = 0) =>
        Book(new Deposit(amount, bonus), context);

    [Command, StoredAs("withdrawal")]
    public string PayOut(long amount, CommandContext context) => Book(new Withdrawal(amount), context);
}

internal abstract class OutboxBalance([NotStored] Release release) : ReplicatedOutbox, IAccount
{
    public long Balance { get; private set; }

    [NotStored]
    public long Drift { get; set; }

    protected override int ApplicationVersion => release.Version;

    public abstract ValueTask<CommandResult<string>> ProposeAsync(Group group, IChange command, IdempotencyKey key);

    protected override void OnVersionRaised(int previousVersion, CommandContext context) => Balance += 1000;

    protected string Book(IChange command, CommandContext context) =>
        $"{Balance += release.Effect(command, context) + Drift}{release.Unit}";
}

[Replicated(Deterministic = true)]
internal sealed partial class OldOutboxAccount(Release release) : OutboxBalance(release)
{
    public override ValueTask<CommandResult<string>> ProposeAsync(Group group, IChange command, IdempotencyKey key) =>
        group.As<OldOutboxAccount>().PayInAsync(command.Amount, key);

    [Command, StoredAs("deposit")]
    public string PayIn(long amount, CommandContext context) => Book(new OldDeposit(amount), context);
}

[Replicated(Deterministic = true)]
internal sealed partial class OutboxAccount(Release release) : OutboxBalance(release)
{
    public override ValueTask<CommandResult<string>> ProposeAsync(Group group, IChange command, IdempotencyKey key) =>
        command is Deposit deposit
            ? group.As<OutboxAccount>().PayInAsync(deposit.Amount, deposit.Bonus, key)
            : group.As<OutboxAccount>().PayOutAsync(command.Amount, key);

    [Command, StoredAs("deposit")]
    public string PayIn(long amount, CommandContext context, long bonus = 0) =>
        Book(new Deposit(amount, bonus), context);

    [Command, StoredAs("withdrawal")]
    public string PayOut(long amount, CommandContext context) => Book(new Withdrawal(amount), context);
}

internal abstract class SqlBalance(Release release, string path)
    : ReplicatedDatabase(() => release.Volume?.Connect(path) ?? new SqliteConnection($"Data Source={path}")), IAccount
{
    public long Balance => Query("SELECT balance FROM account", static row => row.GetInt64(0))[0];

    public long Drift { get; set; }

    protected override int ApplicationVersion => release.Version;

    protected override string Schema =>
        $"CREATE TABLE account (balance {release.ColumnType}); INSERT INTO account VALUES (0)";

    protected override IReadOnlyDictionary<int, string> SchemaMigrations => Enumerable.Range(1, release.Version)
        .ToDictionary(static it => it, version => $"ALTER TABLE account ADD since{version};{release.Migration}");

    public abstract ValueTask<CommandResult<string>> ProposeAsync(Group group, IChange command, IdempotencyKey key);

    protected override void OnVersionRaised(int previousVersion, CommandContext context) => Add(1000);

    protected string Book(IChange command, CommandContext context)
    {
        if (command is Withdrawal { Amount: 0 })
        {
            // It reads no row, so only a comparison of states shows an edit.
            return "";
        }

        Add(Drift + release.Noise(command.Amount));
        Add(release.Effect(command, context));
        return release.HidesBalance ? new('x', 70_000) : $"{Balance}{release.Unit}";
    }

    private void Add(long amount) => Execute("UPDATE account SET balance = balance + $1", amount);
}

[Replicated(Deterministic = true)]
internal sealed partial class OldSqlAccount(Release release, string path) : SqlBalance(release, path)
{
    public override ValueTask<CommandResult<string>> ProposeAsync(Group group, IChange command, IdempotencyKey key) =>
        group.As<OldSqlAccount>().PayInAsync(command.Amount, key);

    [Command, StoredAs("deposit")]
    public string PayIn(long amount, CommandContext context) => Book(new OldDeposit(amount), context);
}

[Replicated(Deterministic = true)]
internal sealed partial class SqlAccount(Release release, string path) : SqlBalance(release, path)
{
    public override ValueTask<CommandResult<string>> ProposeAsync(Group group, IChange command, IdempotencyKey key) =>
        command is Deposit deposit
            ? group.As<SqlAccount>().PayInAsync(deposit.Amount, deposit.Bonus, key)
            : group.As<SqlAccount>().PayOutAsync(command.Amount, key);

    [Command, StoredAs("deposit")]
    public string PayIn(long amount, CommandContext context, long bonus = 0) =>
        Book(new Deposit(amount, bonus), context);

    [Command, StoredAs("withdrawal")]
    public string PayOut(long amount, CommandContext context) => Book(new Withdrawal(amount), context);
}
