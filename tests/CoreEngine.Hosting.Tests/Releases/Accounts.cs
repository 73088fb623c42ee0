using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Threading.Tasks;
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

    internal string? Skips { get; init; }

    internal string ColumnType { get; init; } = "INTEGER";

    /// <summary>A change of behaviour that no version announces.</summary>
    internal long Fee { get; init; }

    /// <summary>Writes snapshots that no other release reads.</summary>
    internal bool SpoilsSnapshots { get; init; }

    /// <summary>The amount at which Apply throws.</summary>
    internal long Unlucky { get; init; } = Poison;

    internal long Effect(IChange change, CommandContext context) => change.Amount == Unlucky
        ? throw new InvalidOperationException("unlucky")
        : (change.Effect() * (context.ApplicationVersion + 1)) - (change.Amount == 0 ? 0 : Fee);
}

[JsonDerivedType(typeof(OldDeposit), "deposit")]
internal abstract record OldChange(long Amount) : IChange
{
    public long Effect() => Amount;
}

internal sealed record OldDeposit(long Amount) : OldChange(Amount);

[JsonDerivedType(typeof(Deposit), "deposit")]
[JsonDerivedType(typeof(Withdrawal), "withdrawal")]
internal abstract record Change(long Amount) : IChange
{
    public long Effect() => this is Deposit deposit ? Amount + deposit.Bonus : -Amount;
}

internal sealed record Deposit(long Amount, long Bonus = 0) : Change(Amount);

internal sealed record Withdrawal(long Amount) : Change(Amount);

[JsonSerializable(typeof(OldChange))]
[JsonSerializable(typeof(Change))]
[JsonSerializable(typeof(string))]
internal sealed partial class AccountJson : JsonSerializerContext;

internal sealed class MemoryAccount<T>(Release release)
    : StateMachine<long, T, string>(0, AccountJson.Default), IAccount
    where T : IChange
{
    public long Balance => State;

    public long Drift { get; set; }

    protected override int ApplicationVersion => release.Version;

    protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations =>
        release.SpoilsSnapshots ? [static state => state] : [];

    public ValueTask<CommandResult<string>> ProposeAsync(Group group, IChange command, IdempotencyKey key) =>
        group.As<MemoryAccount<T>>().ProposeAsync((T)command, key);

    protected override void OnVersionRaised(int previousVersion, CommandContext context) => State += 1000;

    protected override string Apply(T command, CommandContext context) =>
        $"{State += release.Effect(command, context) + Drift}{release.Unit}";
}

internal sealed class OutboxAccount<T>(Release release)
    : OutboxStateMachine<long, T, string>(0, AccountJson.Default), IAccount
    where T : IChange
{
    public long Balance => State;

    public long Drift { get; set; }

    protected override int ApplicationVersion => release.Version;

    public ValueTask<CommandResult<string>> ProposeAsync(Group group, IChange command, IdempotencyKey key) =>
        group.As<OutboxAccount<T>>().ProposeAsync(new OutboxCommand<T>((T)command), key);

    protected override void OnVersionRaised(int previousVersion, CommandContext context) => State += 1000;

    protected override string Apply(T command, CommandContext context) =>
        $"{State += release.Effect(command, context) + Drift}{release.Unit}";
}

internal sealed class SqlAccount<T>(Release release, string path)
    : SqliteStateMachine<T, string>(() => new SqliteConnection($"Data Source={path}"), AccountJson.Default), IAccount
    where T : IChange
{
    public long Balance => Query("SELECT balance FROM account", static row => row.GetInt64(0))[0];

    public long Drift { get; set; }

    protected override int ApplicationVersion => release.Version;

    protected override string Schema =>
        $"CREATE TABLE account (balance {release.ColumnType}); INSERT INTO account VALUES (0)";

    protected override IReadOnlyDictionary<int, string> SchemaMigrations => Enumerable.Range(1, release.Version)
        .ToDictionary(static version => version, static version => $"ALTER TABLE account ADD since{version}");

    public ValueTask<CommandResult<string>> ProposeAsync(Group group, IChange command, IdempotencyKey key) =>
        group.As<SqlAccount<T>>().ProposeAsync((T)command, key);

    protected override void OnVersionRaised(int previousVersion, CommandContext context) => Add(1000);

    protected override string Apply(T command, CommandContext context)
    {
        Add(release.Effect(command, context) + Drift);
        return $"{Balance}{release.Unit}";
    }

    private void Add(long amount) => Execute("UPDATE account SET balance = balance + $1", amount);
}
