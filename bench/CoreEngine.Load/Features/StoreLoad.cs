using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Load.Cluster;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Transactions;

namespace CoreEngine.Load.Features;

/// <summary>A store of two groups on three durable replicas in this process, and callers that have their own keys.
/// </summary>
internal sealed class StoreLoad(int callers, CancellationToken stop) : IAsyncDisposable
{
    private const int KeysPerCaller = 32;

    private readonly List<Engine> _engines = [];
    private readonly List<ShardedStore> _stores = [];

    /// <summary>The keys of each of the two groups.</summary>
    private readonly StoreKey[][] _keys =
    [
        .. "az".Select(group =>
            Enumerable.Range(0, callers * KeysPerCaller).Select(i => new StoreKey($"{group}{i:D8}")).ToArray()),
    ];

    internal enum Work
    {
        /// <summary>A plain write of one key.</summary>
        Put,

        /// <summary>A serializable transaction that reads one key and writes it.</summary>
        Increment,

        /// <summary>The same with two keys of one group.</summary>
        Transfer,

        /// <summary>The same with one key in each group.</summary>
        TwoGroupTransfer,
    }

    internal int Callers => callers;

    internal Engine Engine => _engines[0];

    internal ShardedStore Store => _stores[0];

    /// <param name="placed">The store's ranges, if not two on all replicas.</param>
    internal async Task OpenAsync(string home, ShardedStoreOptions? placed = null)
    {
        ShardedStoreOptions options = placed ?? new() { InitialRanges = [new(new(default, "m")), new(new("m", null))] };

        // A stall of a shared machine should not end a long run.
        options = options with { Timeout = TimeSpan.FromMinutes(2) };
        foreach (EngineOptions settings in LocalCluster.Format(home))
        {
            _engines.Add(await Engine.OpenAsync(settings, stop));
            _stores.Add(await ShardedStore.OpenAsync(_engines[^1], "load", options, stop));
        }

        await RunAsync(static _ => Work.Put, static turn => turn < 2 * KeysPerCaller);
    }

    /// <summary>Runs every caller for as many turns as a condition holds, and returns the number of calls.</summary>
    internal async Task<long> RunAsync(Func<int, Work> workOf, Func<int, bool> continues) =>
        (await Task.WhenAll(Enumerable.Range(0, callers).Select(async caller =>
        {
            int turn = 0;
            for (; continues(turn); turn++)
            {
                await CallAsync(caller, turn, workOf(turn));
            }

            return (long)turn;
        }))).Sum();

    internal async ValueTask CallAsync(int caller, int turn, Work work)
    {
        ShardedStore store = _stores[caller % _stores.Count];
        int group = (caller + (turn / KeysPerCaller)) % 2;
        StoreKey first = _keys[group][(caller * KeysPerCaller) + (turn % KeysPerCaller)];
        StoreKey second = _keys[work == Work.TwoGroupTransfer ? 1 - group : group]
            [(caller * KeysPerCaller) + ((turn + (KeysPerCaller / 2)) % KeysPerCaller)];
        TransactionResult result = work == Work.Put
            ? await store.PutAsync(first, new byte[16], stop)
            : await store.RunTransactionAsync(ChangeAsync, null, stop);
        if (!result.IsCommitted)
        {
            throw new IOException($"{work}: {result}");
        }

        async ValueTask ChangeAsync(Transaction transaction)
        {
            for (int i = 0; i < (work == Work.Increment ? 1 : 2); i++)
            {
                StoreKey key = i == 0 ? first : second;
                byte[] value = await transaction.GetAsync(key, stop) ?? throw new IOException($"{key} was lost");
                value[0] = unchecked((byte)(value[0] + 1));
                transaction.Put(key, value);
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (IAsyncDisposable open in _stores.Concat<IAsyncDisposable>(_engines))
        {
            await open.DisposeAsync();
        }
    }
}
