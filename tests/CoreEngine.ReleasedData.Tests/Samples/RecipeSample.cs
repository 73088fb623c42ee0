using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Locks;
using CoreEngine.Recipes.Outbox;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using static CoreEngine.ReleasedData.Tests.Samples.SampleCluster;
using static CoreEngine.ReleasedData.Tests.Samples.SampleDirectory;

namespace CoreEngine.ReleasedData.Tests.Samples;

/// <summary>An outbox with delivered, parked and pending effects, held and released locks, and a split store. Each
/// has a snapshot in the middle of its log.</summary>
internal sealed class RecipeSample : ISample
{
    private const ulong WrittenMapVersion = 6;

    private static readonly LockOptions LongLease = new() { LeaseDuration = TimeSpan.FromHours(1) };

    /// <summary>Releases up to 0.6.0, which also run this sample, release a collected handle.</summary>
    private readonly List<LockHandle> _held = [];

    /// <summary>The scan waits until the store has opened all of its groups.</summary>
    public async Task OpenAsync(IReadOnlyList<Replica> replicas) =>
        _ = await (await OpenAsync(replicas[0])).Store.OpenSnapshot().ScanAsync(KeyRange.All).CountAsync();

    public async Task WriteAsync(IReadOnlyList<Replica> replicas)
    {
        Replica replica = replicas[0];
        (IGroup<Till> till, Group lockGroup, ShardedStore store) = await OpenAsync(replica);
        var locks = new LockProvider(lockGroup, LongLease);
        for (int half = 0; half < 2; half++)
        {
            await WriteOutboxAsync(replica, till, half);
            await (await locks.CreateLock($"released {half}").AcquireAsync()).DisposeAsync();
            _held.Add(await locks.CreateSemaphore("slots", 2).AcquireAsync());
            LockHandle held = await locks.CreateLock($"held {half}").AcquireAsync();
            _held.Add(held);
            await File.WriteAllTextAsync(replica.PathOf($"token-{half}"), $"{held.FencingToken}");
            await WriteStoreAsync(store, half);
            if (half == 0)
            {
                await Task.WhenAll(replica.Engine.Groups.Select(SnapshotAsync));
            }
        }

        Expect(CommandStatus.Applied, (await till.ProposeAsync(new Stock { Item = "pending", Amount = 1 })).Status);
    }

    public async Task CheckAsync(IReadOnlyList<Replica> replicas, int restarts)
    {
        Replica replica = replicas[0];
        (IGroup<Till> till, Group lockGroup, ShardedStore store) = await OpenAsync(replica);
        await using (store)
        {
            await CheckOutboxAsync(replica, till);
            await (replica.IsRestored ? CheckHoldersAsync(replica, lockGroup) : CheckLocksAsync(replica, lockGroup));
            RangeMap map = (await store.GetMapAsync()).Map;

            // Restoring a backup of format 2 raises the version by the wall clock.
            ulong version = replica.IsRestored ? ulong.Min(map.Version, WrittenMapVersion) : map.Version;
            Console.WriteLine($"map {version}: {string.Join(", ", map.Ranges.Select(static one => one.Range))}");
            await foreach ((StoreKey key, byte[] value) in store.OpenSnapshot().ScanAsync(KeyRange.All))
            {
                Console.WriteLine($"  {key} = {Encoding.UTF8.GetString(value)}");
            }

            await TransferAsync(store, $"new {restarts}");
            if (restarts == 1)
            {
                await Task.WhenAll(replica.Engine.Groups.Select(SnapshotAsync));
            }
        }
    }

    private static async Task<(IGroup<Till> Till, Group Locks, ShardedStore Store)> OpenAsync(Replica replica)
    {
        IGroup<Till> till = await replica.OpenAsync("outbox", new Till(), new GroupOptions { Group = 1 });
        Group locks = (await replica.OpenAsync("locks", new LockStateMachine(), new GroupOptions { Group = 2 })).Group;
        var options = new ShardedStoreOptions { Timeout = TimeSpan.FromMinutes(1) };
        ShardedStore store = await ShardedStore.OpenAsync(replica.Engine, "store", options);
        await ReadyAsync(till.Group);
        await ReadyAsync(locks);
        return (till, locks, store);
    }

    private static async Task WriteOutboxAsync(Replica replica, IGroup<Till> till, int half)
    {
        var tea = new Stock { Item = "tea", Amount = 1 };
        Expect(CommandStatus.Applied, (await till.ProposeAsync(tea, Key(half))).Status);
        Expect(CommandStatus.Applied, (await till.ProposeAsync(new Stock { Item = $"bad {half}", Amount = 1 })).Status);
        Expect(CommandStatus.Applied, (await till.ProposeAsync(Basket.Of("tea", 15))).Status);
        Expect(CommandStatus.Rejected, (await till.ProposeAsync(new Stock { Item = "tea", Amount = -1 })).Status);
        Expect(Model.Outcome.Committed, (await till.Group.ProposeAsync("garbage"u8)).Outcome);
        await using var dispatcher = new OutboxDispatcher(replica.Engine, till.Group, new Sink());
        await DrainAsync(dispatcher, half + 1);
    }

    private static async Task CheckOutboxAsync(Replica replica, IGroup<Till> till)
    {
        Console.WriteLine($"outbox: {await QueryAsync(till, static machine => machine.Invoices)} invoices");
        for (int half = 0; half < 2; half++)
        {
            Console.WriteLine($"  key: {await till.ProposeAsync(new Stock { Item = "tea", Amount = 1 }, Key(half))}");
        }

        var sink = new Sink();
        await using (var dispatcher = new OutboxDispatcher(replica.Engine, till.Group, sink))
        {
            await DrainAsync(dispatcher, 2);
            Console.WriteLine($"  delivered: {string.Join(", ", sink.Delivered.Distinct())}");
            foreach (ParkedEffect parked in (await dispatcher.ListParkedAsync()).Value!)
            {
                Console.WriteLine($"  parked: {parked.Id} {parked.Key}: {parked.Reason}");
            }
        }

        Console.WriteLine($"  new: {await till.ProposeAsync(new Stock { Item = "new", Amount = 1 })}");
    }

    private static Task DrainAsync(OutboxDispatcher dispatcher, int parked) => UntilAsync(async () =>
        (await dispatcher.GetStatusAsync()).Value is { } status
        && (status.ParkedEffects, status.PendingEffects) == (parked, parked));

    private static async Task CheckLocksAsync(Replica replica, Group group)
    {
        await using var locks = new LockProvider(group, LongLease);
        Expect(null, await locks.CreateSemaphore("slots", 2).TryAcquireAsync());
        for (int half = 0; half < 2; half++)
        {
            long token = await ReadTokenAsync(replica, half);
            Console.WriteLine($"lock {half}, token {token}: {await locks.VerifyAsync($"held {half}", token)}");
            Expect(null, await locks.CreateLock($"held {half}").TryAcquireAsync());
            await using LockHandle? free = await locks.CreateLock($"released {half}").TryAcquireAsync();
            Expect(true, free?.FencingToken > token);
        }
    }

    /// <summary>A restored group serves no locks for a lease, which is an hour here. It still lists its holders.
    /// </summary>
    private static async Task CheckHoldersAsync(Replica replica, Group group)
    {
        await using var locks = new LockProvider(group, LongLease);
        IReadOnlyList<LockRequest> requests = await locks.ListAsync();
        Expect("held 0, held 1, slots, slots", string.Join(", ", requests.Select(static it => it.Name)));
        Expect(true, requests.All(static it => it.IsHeld));
        for (int half = 0; half < 2; half++)
        {
            long token = await ReadTokenAsync(replica, half);
            LockRefusal refusal = requests[half].FencingToken == token ? LockRefusal.None : LockRefusal.StaleToken;
            Console.WriteLine($"lock {half}, token {token}: {refusal}");
        }
    }

    private static async Task<long> ReadTokenAsync(Replica replica, int half) =>
        long.Parse(await File.ReadAllTextAsync(replica.PathOf($"token-{half}")), CultureInfo.InvariantCulture);

    private static async Task WriteStoreAsync(ShardedStore store, int half)
    {
        foreach (string key in new[] { $"a/{half}", $"n/{half}", $"z/{half}", "deleted" })
        {
            Expect(true, (await store.PutAsync(key, Encoding.UTF8.GetBytes($"value of {key}"))).IsCommitted);
        }

        ulong version = (await store.GetMapAsync()).Map.Version;
        Expect(MapOutcome.Completed, (await store.SplitAsync(half == 0 ? "m" : "t", version)).Outcome);
        Expect(true, (await store.DeleteAsync("deleted")).IsCommitted);
        await TransferAsync(store, $"half {half}");
    }

    /// <summary>A transaction across groups.</summary>
    private static async Task TransferAsync(ShardedStore store, string value)
    {
        Expect(true, (await store.RunTransactionAsync(async transaction =>
        {
            transaction.Put("z/previous", await transaction.GetAsync("a/latest") ?? []);
            transaction.Put("a/latest", Encoding.UTF8.GetBytes(value));
        })).IsCommitted);
    }

    private static IdempotencyKey Key(int half) => new(1, (ulong)half, TimeSpan.FromDays(7));

    private sealed class Sink : IEffectSink
    {
        public int MaxConcurrency => 1;

        internal List<string> Delivered { get; } = [];

        public ValueTask<DeliveryResult> DeliverAsync(EffectBatch batch, CancellationToken cancellationToken)
        {
            if (batch.Any(static effect => effect.Key.StartsWith("bad", StringComparison.Ordinal)))
            {
                return new(new DeliveryResult(DeliveryStatus.Rejected, "refused by the sink"));
            }

            Delivered.AddRange(batch.Select(static effect => $"{effect.Key}: {effect.Text}"));
            return new(DeliveryResult.Applied);
        }
    }
}

internal sealed partial class Till
{
    private long Run(ShopCommand command)
    {
        if (command is Stock { Amount: < 0 })
        {
            throw new CommandRejectedException("negative");
        }

        // A basket that is not read as the release read it would change all later invoice numbers.
        Invoices += 1 + ((command as Basket)?.Discount ?? 0);
        Emit((command as Stock)?.Item ?? "basket", $"invoice {Invoices}");
        return Invoices;
    }
}
