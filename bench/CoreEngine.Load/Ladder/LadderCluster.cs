using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Load.Cluster;
using CoreEngine.Model;
using CoreEngine.Recipes;

namespace CoreEngine.Load.Ladder;

/// <summary>Three durable replicas in this process with default options, and callers spread over all of them.</summary>
internal sealed class LadderCluster(string home, int callers, CancellationToken stop) : IAsyncDisposable
{
    internal const string Raw = "raw";
    internal const string GeneratedValues = "generated-values";

    private const long StockMax = 1_000_000;

    internal static readonly string[] Rows =
        [Raw, "typed", "typed-keyed", "generated", GeneratedValues, "sqlite-keyed", "store-put", "store-get"];

    private static readonly byte[] Payload = new byte[256];

    private readonly EngineTrio _trio = new(home, stop);
    private readonly List<ShardedStore> _stores = [];
    private readonly List<ChangeTable> _tables = [];

    /// <summary>The loop of one caller at a replica.</summary>
    private Func<int, CancellationToken, Task> _call = null!;
    private long _done;
    private long _doneMax;
    private long _failures;
    private long _longestMs;

    /// <summary>For the rows that open a group themselves, which those of the store do not.</summary>
    internal GroupOptions Options { get; init; } = GroupOptions.Raft();

    /// <summary>Calls of the last run that were refused, or whose outcome is unknown.</summary>
    internal long Failures => _failures;

    /// <summary>The longest call of the last run, by a coarse clock that is cheap to read.</summary>
    internal long LongestMs => _longestMs;

    internal string? LastFailure { get; private set; }

    /// <summary>Returns once a call of the row has succeeded at each replica.</summary>
    internal async Task OpenAsync(string row)
    {
        _ = await _trio.OpenAsync();
        await (row switch
        {
            Raw => OpenRawAsync(),
            "typed" => OpenStockAsync(static stock => stock.AddAsync(Change.NextItem(), 1, Change.Text)),
            "typed-keyed" =>
                OpenStockAsync(static stock => stock.AddAsync(Change.NextItem(), 1, Change.Text, NewKey())),
            "generated" => OpenStockAsync(static stock => stock.RestockAsync(Change.NextItem(), 1, StockMax)),
            GeneratedValues => OpenStockAsync(
                static stock => stock.RefillAsync(Random.Shared.Next(Change.Items.Length), 1, StockMax)),
            "sqlite-keyed" => OpenTypedAsync(
                CreateTable, static table => table.AddAsync(Change.NextItem(), 1, Change.Text, NewKey())),
            "store-put" or "store-get" => OpenStoreAsync(reads: row == "store-get"),
            _ => throw new ArgumentException($"There is no row '{row}'.", nameof(row)),
        });
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        for (int replica = 0; replica < _trio.Engines.Count; replica++)
        {
            (_done, _doneMax) = (0, 1);
            await _call(replica, timeout.Token);
            _ = _done > 0 ? 0 : throw new IOException($"{row}: no call succeeded: {LastFailure}");
        }
    }

    /// <summary>Runs the callers until either limit is reached, and returns the number of successful calls.</summary>
    internal async Task<long> RunAsync(double seconds, long callsMax = long.MaxValue)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        end.CancelAfter(TimeSpan.FromSeconds(seconds));
        (_done, _doneMax, _failures, _longestMs) = (0, callsMax, 0, 0);
        await Task.WhenAll(
            Enumerable.Range(0, callers).Select(caller => _call(caller % _trio.Engines.Count, end.Token)));
        return _done;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (ShardedStore store in _stores)
        {
            await store.DisposeAsync();
        }

        await _trio.DisposeAsync();
        _tables.ForEach(static table => table.Dispose());
    }

    private static IdempotencyKey NewKey() => IdempotencyKey.Of(Guid.NewGuid(), TimeSpan.FromMinutes(5));

    private ChangeTable CreateTable(int replica)
    {
        _tables.Add(new(Path.Combine(home, $"{replica}.db")));
        return _tables[^1];
    }

    private Task<Group[]> OpenGroupsAsync(Func<int, IStateMachine> create) =>
        _trio.OpenGroupsAsync("ladder", create, _ => Options);

    private async Task OpenRawAsync()
    {
        Group[] groups = await OpenGroupsAsync(static _ => new EntryCounter());
        Use(at => groups[at].ProposeAsync(Payload), static receipt => receipt.Outcome == Outcome.Committed);
    }

    private Task OpenStockAsync(Func<IGroup<GeneratedStock>, ValueTask<CommandResult<long>>> call) =>
        OpenTypedAsync(static _ => new GeneratedStock(), call);

    private async Task OpenTypedAsync<TMachine>(
        Func<int, TMachine> create, Func<IGroup<TMachine>, ValueTask<CommandResult<long>>> call)
        where TMachine : class, IStateMachine
    {
        IGroup<TMachine>[] groups = [.. (await OpenGroupsAsync(create)).Select(static group => group.As<TMachine>())];
        Use(at => call(groups[at]), static result => result is { Status: CommandStatus.Applied, Reply: > 0 });
    }

    private async Task OpenStoreAsync(bool reads)
    {
        _stores.AddRange(
            await Task.WhenAll(_trio.Engines.Select(e => ShardedStore.OpenAsync(e, "ladder", null, stop))));
        if (!reads)
        {
            Use(at => _stores[at].PutAsync(Change.NextItem(), Payload), static result => result.IsCommitted);
            return;
        }

        var filling = new ParallelOptions { MaxDegreeOfParallelism = 256, CancellationToken = stop };
        await Parallel.ForEachAsync(Change.Items, filling, async (item, token) =>
        {
            var result = await _stores[0].PutAsync(item, Payload, token);
            _ = result.IsCommitted ? 0 : throw new IOException($"{item} was not stored: {result}");
        });
        Use(at => _stores[at].GetAsync(Change.NextItem()), static value => value?.Length == Payload.Length);
    }

    /// <summary>The loop awaits the library's own task, so that it allocates nothing for a call.</summary>
    private void Use<T>(Func<int, ValueTask<T>> call, Func<T, bool> hasSucceeded) => _call = async (replica, end) =>
    {
        for (long done = 0; done < _doneMax && !end.IsCancellationRequested;)
        {
            long startMs = Environment.TickCount64;
            T result = await call(replica);
            for (long ms = Environment.TickCount64 - startMs, known = _longestMs; ms > known;)
            {
                known = Interlocked.CompareExchange(ref _longestMs, ms, known);
            }

            if (hasSucceeded(result))
            {
                done = Interlocked.Increment(ref _done);
                continue;
            }

            _ = Interlocked.Increment(ref _failures);
            LastFailure = $"{result}";
            await Task.Delay(20, stop);
        }
    };
}
