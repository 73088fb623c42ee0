using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Recovery;

namespace CoreEngine;

/// <summary>Real engines in one process that use no files or sockets, for an application's tests.</summary>
/// <remarks>The engines are thread-safe, but restarts and the disposal of the cluster must not overlap.</remarks>
public sealed class InMemoryCluster : IAsyncDisposable
{
    private readonly MemoryNetwork _network = new();
    private readonly List<(EngineOptions Options, Engine Engine)> _replicas = [];
    private bool _isDisposed;

    private InMemoryCluster()
    {
    }

    /// <summary>The current engine of a replica. Dispose it to stop the replica.</summary>
    /// <param name="replica">The replica ID, from 1.</param>
    /// <exception cref="ArgumentOutOfRangeException">The cluster has no such replica.</exception>
    public Engine this[uint replica] => _replicas[IndexOf(replica)].Engine;

    /// <summary>Starts connected engines with the replica IDs 1 to <paramref name="replicas"/>.</summary>
    /// <param name="replicas">The number of engines.</param>
    /// <param name="configure">Changes each engine's options, which have 1 MiB segments and no close timeout. The
    /// directory, addresses, TLS files and I/O backends are not used.</param>
    /// <param name="cancellationToken">Cancels the start.</param>
    /// <exception cref="ArgumentException">The count or an option is invalid.</exception>
    public static async Task<InMemoryCluster> StartAsync(
        int replicas = 3,
        Func<EngineOptions, EngineOptions>? configure = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(replicas);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(replicas, Limits.ReplicasMax);
        var id = new ClusterId(1, Ambient.NextRandom());
        var cluster = new InMemoryCluster();
        try
        {
            for (int replica = 1; replica <= replicas; replica++)
            {
                EngineOptions options = DefaultOptions(replica, replicas);
                options = configure?.Invoke(options) ?? options;
                OptionsCheck.Require(options.Replica == replica, nameof(options.Replica), "must not be changed");
                options = options with { Memory = new MemoryNode(options.Cluster ?? id, cluster._network) };
                Engine engine = await Engine.OpenAsync(options, cancellationToken).ConfigureAwait(false);
                cluster._replicas.Add((options, engine));
            }

            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Opens a group on every replica, or on its <see cref="GroupOptions.InitialMembers"/>, and waits until
    /// all of them know a leader.</summary>
    /// <param name="name">The group's name.</param>
    /// <param name="createMachine">Returns a new state machine for each replica.</param>
    /// <param name="options">The settings, or null for a Raft group with ID 1.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>The groups by replica ID.</returns>
    public async Task<IReadOnlyDictionary<uint, Group>> OpenGroupAsync(
        string name,
        Func<IStateMachine> createMachine,
        GroupOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(createMachine);
        options ??= GroupOptions.Raft();
        Dictionary<uint, Group> groups = [];
        foreach (Engine engine in options.InitialMembers?.Select(replica => this[replica])
            ?? _replicas.Select(static replica => replica.Engine))
        {
            groups[engine.Replica] =
                await engine.OpenGroupAsync(name, createMachine(), options, cancellationToken).ConfigureAwait(false);
        }

        foreach (Group group in groups.Values)
        {
            _ = await group.WaitForLeaderAsync(cancellationToken).ConfigureAwait(false);
        }

        return groups;
    }

    /// <summary>Stops a replica if it is running, and starts a new engine on its data, with no group open.</summary>
    /// <remarks>An endless command is left running on its old state machine.</remarks>
    /// <exception cref="ArgumentOutOfRangeException">The cluster has no such replica.</exception>
    public async Task<Engine> RestartAsync(uint replica, CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        (EngineOptions options, Engine old) = _replicas[IndexOf(replica)];
        try
        {
            await old.DisposeAsync().ConfigureAwait(false);
        }
        catch (TimeoutException) when (old.Host.Shards.ToArray().All(static shard => shard.Stopped.IsCompleted))
        {
            // A process would end here. The engine has logged the call that is left, which can reach no stored data.
        }

        Engine engine = await Engine.OpenAsync(options, cancellationToken).ConfigureAwait(false);
        _replicas[IndexOf(replica)] = (options, engine);
        return engine;
    }

    /// <summary>Disconnects these replicas from the rest, in place of any earlier partition.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The cluster has no such replica.</exception>
    public void Partition(params uint[] replicas) =>
        _network.Partition(Array.ConvertAll(replicas, replica => this[replica].Replica));

    /// <summary>Ends the partition.</summary>
    public void Heal() => _network.Partition([]);

    /// <summary>Disposes all engines.</summary>
    public ValueTask DisposeAsync()
    {
        _isDisposed = true;
        return new ValueTask(Task.WhenAll(_replicas.Select(static replica => replica.Engine.DisposeAsync().AsTask())));
    }

    private static EngineOptions DefaultOptions(int replica, int replicas) => new()
    {
        Replica = (uint)replica,
        Directory = "(memory)",
        Listen = new IPEndPoint(IPAddress.Loopback, replica),
        Peers =
        [
            .. Enumerable.Range(1, replicas).Where(other => other != replica)
                .Select(static other => new Peer((uint)other, new IPEndPoint(IPAddress.Loopback, other))),
        ],
        SegmentBytes = 1024 * 1024,
        CloseTimeout = TimeSpan.Zero,
    };

    private int IndexOf(uint replica)
    {
        ArgumentOutOfRangeException.ThrowIfZero(replica);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(replica, (uint)_replicas.Count);
        return (int)replica - 1;
    }
}
