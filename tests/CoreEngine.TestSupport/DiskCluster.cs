using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.TestSupport;

/// <summary>Real engines in this process, each with a data directory and a loopback port.</summary>
/// <remarks>A derived class adds what its tests run on the engines: state machines, keys or a store.</remarks>
/// <param name="replicas">The initial members. Other IDs get a directory and a port too, so they can join.</param>
public class DiskCluster(IReadOnlyList<uint> replicas) : IAsyncDisposable
{
    public static readonly ClusterId DefaultId = new(0xC0DE, 0x1);

    private readonly CancellationTokenSource _timeout = Polling.CancelledAfter(TimeSpan.FromMinutes(2));
    private readonly ConcurrentDictionary<uint, IPEndPoint> _addresses = [];
    private readonly ConcurrentDictionary<uint, Engine> _engines = [];
    private readonly ConcurrentDictionary<uint, Group> _groups = [];

    public DiskCluster(int size)
        : this([.. Enumerable.Range(1, size).Select(static id => (uint)id)])
    {
    }

    public IReadOnlyList<uint> Replicas => replicas;

    public IEnumerable<uint> Running => _engines.Keys.Order();

    public ScratchDirectory Root { get; } = new();

    /// <summary>The cluster ID of the directories that are formatted from now on.</summary>
    public ClusterId ClusterId { get; set; } = DefaultId;

    /// <summary>Changes the options of the engines that are opened from now on.</summary>
    public Func<EngineOptions, EngineOptions> Options { get; set; } = static options => options;

    /// <summary>Is canceled two minutes after the cluster's creation, or by its disposal.</summary>
    public CancellationToken Timeout => _timeout.Token;

    public IPEndPoint Address(uint replica) => _addresses.GetOrAdd(replica, static _ => TestPorts.NextAddress());

    public string Directory(uint replica) => Root.Sub($"r{replica}");

    public Engine Engine(uint replica) => _engines[replica];

    /// <summary>The group that <see cref="StartGroupAsync"/> opened last, even if the replica has stopped.</summary>
    public Group Group(uint replica) => _groups[replica];

    public EngineOptions OptionsOf(uint replica) => Options(Configure(new EngineOptions
    {
        Replica = replica,
        Directory = Directory(replica),
        Listen = Address(replica),
        SegmentBytes = 1024 * 1024,
        Peers = [.. replicas.Where(id => id != replica).Select(id => new Peer(id, Address(id)))],
    }));

    public void Format(uint replica)
    {
        EngineOptions options = OptionsOf(replica);
        CoreEngine.Engine.Format(Directory(replica), ClusterId, replica, options.SegmentBytes, options.Shards);
    }

    /// <summary>Restores a backup into the directory of each initial member, and returns the first summary.</summary>
    public async Task<BackupSummary> RestoreAsync(byte[] backup) => (await Task.WhenAll(replicas.Select(async id =>
    {
        using var source = new MemoryStream(backup);
        return await CoreEngine.Engine.RestoreAsync(source, OptionsOf(id));
    })))[0];

    /// <summary>Opens an engine on a directory that was formatted or restored before.</summary>
    public async Task<Engine> OpenEngineAsync(uint replica) =>
        _engines[replica] = await CoreEngine.Engine.OpenAsync(OptionsOf(replica));

    /// <summary>Opens an engine. Formats its directory first, if it has no data.</summary>
    public Task<Engine> StartEngineAsync(uint replica)
    {
        if (!File.Exists(Path.Combine(Directory(replica), "superblock")))
        {
            Format(replica);
        }

        return OpenEngineAsync(replica);
    }

    /// <summary>Opens a group on a running engine.</summary>
    public async Task<Group> StartGroupAsync(
        uint replica, IStateMachine machine, GroupOptions options, string name = "test") =>
        _groups[replica] = await Engine(replica).OpenGroupAsync(name, machine, options);

    /// <summary>Stops the replicas at once, so that their waits for a leadership transfer overlap.</summary>
    public virtual Task StopAsync(params uint[] stopping) => Task.WhenAll(stopping.Select(
        id => _engines.TryRemove(id, out Engine? engine) ? engine.DisposeAsync().AsTask() : Task.CompletedTask));

    /// <summary>Repeats a call until its result is accepted, and reports the last result on a timeout.</summary>
    public async Task<T> RetryAsync<T>(Func<ValueTask<T>> call, Func<T, bool> isDone)
    {
        T result;
        while (!isDone(result = await call()))
        {
            BeforeRetry();
            Assert.False(_timeout.IsCancellationRequested, $"{result}; {Describe()}");
            await Ambient.Delay(10);
        }

        return result;
    }

    public virtual async ValueTask DisposeAsync()
    {
        await _timeout.CancelAsync();
        await StopAsync([.. Running]);
        _timeout.Dispose();
        Root.Dispose();
        GC.SuppressFinalize(this);
    }

    /// <summary>Sets a derived cluster's defaults, which <see cref="Options"/> can change.</summary>
    protected virtual EngineOptions Configure(EngineOptions options) => options;

    /// <summary>Lets a derived cluster fail a retry loop early.</summary>
    protected virtual void BeforeRetry()
    {
    }

    private string Describe() => string.Join('\n', Running.Select(_groups.GetValueOrDefault).OfType<Group>()
        .Select(static group => $"{group.Fault} {group.Status} {group.HotStuffStatus}"));
}
