// The replicated classes that take over from the JSON contexts in tests/released-data/json-contexts.
using System;
using System.Text;
using CoreEngine.Generated;
using CoreEngine.Recipes.Outbox;
using Microsoft.Data.Sqlite;

namespace CoreEngine.ReleasedData.Tests.Samples;

[Replicated(Deterministic = true, KeepsJsonFormat = true, ReadsWith = nameof(FromStored))]
internal sealed partial class MemoryShop
{
    [StoredAs("")]
    private ShopState State { get; } = new();

    [Command, StoredAs("")]
    public ShopReply Propose([StoredAs("")] ShopCommand command, CommandContext context) =>
        Run(AsRead(command, RulesLevel), context);

    /// <summary>0.2.0 read neither member of a basket.</summary>
    internal static ShopCommand AsRead(ShopCommand command, int rulesLevel) =>
        rulesLevel == 0 && command is Basket ? new Basket() : command;

    /// <summary>Says what 0.2.0 did with the commands that could as well be misnamed here.</summary>
    internal static ReadOnlySpan<byte> FromStored(ReadOnlySpan<byte> stored, Type type) =>
        type != typeof(Invocation) ? stored : Encoding.UTF8.GetString(stored) switch
        {
            """{"$type":"stock","Item":"wrong type","Amount":"many"}"""
                or """{"$type":"refund","Item":"unknown kind","Amount":5}"""
                or """{"Item":"no kind","Amount":5}""" => [],
            """{"$type":"stock","Item":"other case","amount":5}""" => """{"$type":"stock","Item":"other case"}"""u8,
            """{"$type":"stock","Item":"unknown member","Amount":5,"Colour":"red"}""" =>
                """{"$type":"stock","Item":"unknown member","Amount":5}"""u8,
            _ => stored,
        };
}

[Replicated(KeepsJsonFormat = true, ReadsWith = nameof(FromStored))]
internal sealed partial class SqlShop(string database) : ReplicatedDatabase(() => new SqliteConnection(database))
{
    [Command, StoredAs("")]
    public ShopReply Propose([StoredAs("")] ShopCommand command, CommandContext context) =>
        Run(MemoryShop.AsRead(command, RulesLevel), context);

    private static ReadOnlySpan<byte> FromStored(ReadOnlySpan<byte> stored, Type type) =>
        MemoryShop.FromStored(stored, type);
}

[Replicated(Deterministic = true, KeepsJsonFormat = true, UndoesAssignments = true)]
internal sealed partial class Till : ReplicatedOutbox
{
    [StoredAs("")]
    internal long Invoices { get; private set; }

    [Command, StoredAs("")]
    public long Propose([StoredAs("")] ShopCommand command) => Run(MemoryShop.AsRead(command, RulesLevel));
}

/// <summary>It has no collections, so its group becomes transactional.</summary>
[Replicated(KeepsJsonFormat = true)]
internal sealed partial class Points([NotStored] int version)
{
    protected override int ApplicationVersion => version;

    [StoredAs("")]
    private long State { get; set; }

    [Command, StoredAs("")]
    public long Propose([StoredAs("")] long command, CommandContext context) => Run(command, context);
}

[Replicated(KeepsJsonFormat = true)]
internal sealed partial class SqlPoints(string database, int version)
    : ReplicatedDatabase(() => new SqliteConnection(database))
{
    protected override int ApplicationVersion => version;

    [Command, StoredAs("")]
    public long Propose([StoredAs("")] long command, CommandContext context) => Run(command, context);
}
