using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Recipes.Locks;

namespace CoreEngine.Recipes.Tests.Locks;

/// <summary>A lease clock that moves only when a test says so. A slow machine therefore expires nothing.</summary>
internal sealed class ManualClock
{
    internal static readonly TimeSpan Lease = TimeSpan.FromSeconds(10);

    private long _ticks;

    internal LockOptions Options =>
        new() { LeaseDuration = Lease, Clock = Now, AnswerTimeout = TimeSpan.FromMinutes(1) };

    internal TimeSpan Now() => new(Volatile.Read(ref _ticks));

    internal void Advance(double leases) => Interlocked.Add(ref _ticks, (Lease * leases).Ticks);
}

/// <summary>Real engines, each with a provider that has its own clock.</summary>
internal sealed class LockCluster : IAsyncDisposable
{
    internal static readonly TimeSpan Limit = TimeSpan.FromMinutes(1);

    private static readonly GroupOptions Eager = GroupOptions.Raft() with { NotifyFollowersEagerly = true };

    private readonly Dictionary<uint, LockProvider> _providers;

    /// <summary>Keeps handles from being collected, which would release them.</summary>
    private readonly ConcurrentQueue<LockHandle> _handles = [];

    private LockCluster(InMemoryCluster engines, IReadOnlyDictionary<uint, Group> groups)
    {
        (Engines, Groups) = (engines, groups);
        Clocks = groups.Keys.ToDictionary(static id => id, static _ => new ManualClock());
        _providers = groups.Keys.ToDictionary(static id => id, id => new LockProvider(groups[id], Clocks[id].Options));
    }

    internal InMemoryCluster Engines { get; }

    internal IReadOnlyDictionary<uint, Group> Groups { get; }

    internal Dictionary<uint, ManualClock> Clocks { get; }

    internal LockProvider this[uint replica] => _providers[replica];

    public async ValueTask DisposeAsync()
    {
        await Engines.DisposeAsync();
        await Task.WhenAll(_providers.Values.Select(static provider => provider.DisposeAsync().AsTask()));
    }

    internal static async Task<LockCluster> StartAsync(GroupOptions? options = null)
    {
        options ??= Eager;
        InMemoryCluster engines = await InMemoryCluster.StartAsync();
        return new(engines, await engines.OpenGroupAsync("locks", static () => new LockStateMachine(), options));
    }

    internal static async Task<LockCluster> StartHotStuffAsync()
    {
        InMemoryCluster engines = await InMemoryCluster.StartAsync(4);
        var keys = Ed25519Keys.Generate(1, 2, 3, 4);
        Dictionary<uint, Group> groups = [];
        for (uint id = 1; id <= 4; id++)
        {
            var options = GroupOptions.HotStuff(keys[(int)id - 1], new() { AllowUnauthenticatedPeers = true });
            groups[id] = await engines[id].OpenGroupAsync("locks", new LockStateMachine(), options);
        }

        return new(engines, groups);
    }

    /// <summary>Stops every engine before it starts any, with new providers. The old ones can release nothing.
    /// </summary>
    internal async Task<LockCluster> RestartAllAsync()
    {
        await Task.WhenAll(Groups.Keys.Select(id => Engines[id].DisposeAsync().AsTask()));
        foreach (uint id in Groups.Keys)
        {
            _ = await Engines.RestartAsync(id);
        }

        return new(Engines, await Engines.OpenGroupAsync("locks", static () => new LockStateMachine(), Eager));
    }

    internal async Task<LockHandle> AcquireAsync(uint replica, string name = "a")
    {
        LockHandle handle = await this[replica].CreateLock(name).AcquireAsync(Limit);
        _handles.Enqueue(handle);
        return handle;
    }

    /// <summary>Waits until a replica's table has this many holders and waiters.</summary>
    internal Task UntilRequestsAsync(uint replica, int count) => UntilAsync(async () =>
        await Groups[replica].QueryAsync(static (ILockHost host, int _) => host.Locks.Requests, 0, Read.Local)
            is { Point.IsGranted: true } result && result.Value == count);

    /// <summary>Acquires on a replica once it has expired the holder's session.</summary>
    /// <remarks>It moves that replica's clock, so its own session may be lost too, and is then replaced.</remarks>
    internal async Task<LockHandle> TakeOverAsync(uint replica, string name = "a")
    {
        LockHandle? handle = null;
        await UntilAsync(async () =>
        {
            Clocks[replica].Advance(0.1);
            return (handle = await this[replica].CreateLock(name).TryAcquireAsync()) is not null;
        });
        return handle!;
    }
}
