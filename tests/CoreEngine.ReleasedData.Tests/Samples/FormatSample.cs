using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Outbox;
using CoreEngine.Recipes.Storage;
using static CoreEngine.ReleasedData.Tests.Samples.SampleCluster;
using static CoreEngine.ReleasedData.Tests.Samples.SampleDirectory;

namespace CoreEngine.ReleasedData.Tests.Samples;

/// <summary>A group of <see cref="FormatSample"/>.</summary>
/// <param name="SendAsync">Proposes the command with this number, and describes the reply.</param>
internal sealed record FormatGroup(
    Group Group, Func<int, IdempotencyKey, Task<string>> SendAsync, Func<Task<string>> DescribeAsync)
{
    internal static string Text<T>(CommandResult<T> result, Func<T, object?> describe) =>
        $"{result.Status} {(result.Status == CommandStatus.Applied ? describe(result.Reply!) : result.Error)}"
        + (result.Receipt.IsRepeat ? ", repeated" : null);
}

internal sealed record Money(long Cents, string Currency)
{
    internal static Money Parse(string text) => new(Convert.ToInt64(text[..^4], null), text[^3..]);

    public override string ToString() => FormattableString.Invariant($"{Cents} {Currency}");
}

/// <summary>JSON preserves no reference through a constructor's parameter.</summary>
internal sealed record Label
{
    public string Name { get; set; } = "";
}

internal enum Rank
{
    Basic,
    Gold,
}

/// <summary>What a JSON context could write and a replicated class does not: a custom converter, a numeric
/// discriminator with another name, a wrapper, shared arrays, preserved references, and an outbox that undoes an
/// assignment. Each group has a snapshot in the middle of its log. A store has typed values.</summary>
internal sealed class FormatSample : ISample
{
    private const int Commands = 6;

    public async Task OpenAsync(IReadOnlyList<Replica> replicas)
    {
        _ = await OpenGroupsAsync(replicas[0]);
        _ = await (await OpenStoreAsync(replicas[0])).OpenSnapshot().ScanAsync(KeyRange.All).CountAsync();
    }

    public async Task WriteAsync(IReadOnlyList<Replica> replicas)
    {
        foreach (FormatGroup group in await OpenGroupsAsync(replicas[0]))
        {
            for (int number = 0; number < Commands; number++)
            {
                Expect(true, (await group.SendAsync(number, Key(number))).Split()[0] is "Applied" or "Rejected");
                await (number == 2 ? SnapshotAsync(group.Group) : Task.CompletedTask);
            }
        }

        ShardedStore store = await OpenStoreAsync(replicas[0]);
        var ada = new Customer("Ada", Rank.Gold, [new() { Name = "first" }]);
        Expect(true, (await store.PutAsync("count", 41L, FormatBases.Counts)).IsCommitted);
        Expect(true, (await store.PutAsync("ada", ada, FormatBases.Customers)).IsCommitted);
        Expect(true, (await store.PutAsync("price", new Price(new(5, "EUR")), FormatBases.Prices)).IsCommitted);
        byte[] newer = [.. """{"Name":"Zoe","Rank":0,"Labels":[],"Limit":5}"""u8];
        Expect(true, (await store.PutAsync("newer", newer)).IsCommitted);
    }

    public async Task CheckAsync(IReadOnlyList<Replica> replicas, int restarts)
    {
        foreach (FormatGroup group in await OpenGroupsAsync(replicas[0]))
        {
            Console.WriteLine($"{group.Group.Name}: {await group.DescribeAsync()}");
            for (int number = 0; number <= Commands + restarts; number++)
            {
                Console.WriteLine($"  {number}: {await group.SendAsync(number, Key(number))}");
            }

            if (group.Group.Name == "wrapped")
            {
                await DeliverAsync(replicas[0].Engine, group.Group);
            }

            await (restarts == 1 ? SnapshotAsync(group.Group) : Task.CompletedTask);
        }

        await using ShardedStore store = await OpenStoreAsync(replicas[0]);
        long count = await store.GetAsync("count", FormatBases.Counts);
        Console.WriteLine($"count {count}, {await store.GetAsync("price", FormatBases.Prices)}");
        Expect(true, (await store.PutAsync("count", count + 1, FormatBases.Counts)).IsCommitted);
        foreach (string key in new[] { "ada", "newer" })
        {
            Customer customer = (await store.GetAsync(key, FormatBases.Customers))!;
            Console.WriteLine($"{customer.Title} [{string.Join(' ', customer.Labels)}] "
                + string.Join(' ', customer.Others ?? []));
            customer.Labels.Add(new() { Name = $"start {restarts}" });
            Expect(true, (await store.PutAsync(key, customer, FormatBases.Customers)).IsCommitted);
        }
    }

    private static async Task<FormatGroup[]> OpenGroupsAsync(Replica replica)
    {
        FormatGroup[] groups = await FormatBases.OpenAsync(replica);
        await Task.WhenAll(groups.Select(static it => ReadyAsync(it.Group)));
        return groups;
    }

    private static async Task<ShardedStore> OpenStoreAsync(Replica replica) =>
        await ShardedStore.OpenAsync(replica.Engine, "store", new() { Timeout = TimeSpan.FromMinutes(1) });

    private static async Task DeliverAsync(Engine engine, Group group)
    {
        var sink = new Sink();
        await using var dispatcher = new OutboxDispatcher(engine, group, sink);
        await UntilAsync(async () => (await dispatcher.GetStatusAsync()).Value is { PendingEffects: 0 });
        Console.WriteLine($"  delivered: {string.Join(", ", sink.Delivered.Distinct())}");
    }

    private static IdempotencyKey Key(int number) => new(1, (ulong)number, TimeSpan.FromDays(7));

    private sealed class Sink : IEffectSink
    {
        public int MaxConcurrency => 1;

        internal List<string> Delivered { get; } = [];

        public ValueTask<DeliveryResult> DeliverAsync(EffectBatch batch, CancellationToken cancellationToken)
        {
            Delivered.AddRange(batch.Select(static effect => effect.Text));
            return new(DeliveryResult.Applied);
        }
    }
}

internal sealed partial record Price(Money Net);

internal sealed partial record Customer(string Name, Rank Rank, List<Label> Labels)
{
    public string Title => $"{Name} ({Rank})";

    [JsonExtensionData]
    public Dictionary<string, JsonElement>? Others { get; set; }
}
