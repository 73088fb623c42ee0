using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Crypto;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using static CoreEngine.ReleasedData.Tests.Samples.SampleDirectory;

namespace CoreEngine.ReleasedData.Tests.Samples;

/// <summary>An application whose stored data is kept for each release.</summary>
internal interface ISample
{
    int Replicas => 1;

    /// <summary>The snapshot policy of named documents.</summary>
    SnapshotOptions Snapshots => new() { LogBytes = 1 << 16 };

    long? MemoryBudgetBytes => null;

    void OnLog(string line)
    {
    }

    /// <summary>Opens the sample's groups and leaves them open.</summary>
    Task OpenAsync(IReadOnlyList<Replica> replicas);

    Task WriteAsync(IReadOnlyList<Replica> replicas);

    /// <summary>Prints the state, then changes it. Prints nothing that depends on new log indexes or times.</summary>
    Task CheckAsync(IReadOnlyList<Replica> replicas, int restarts);
}

/// <summary>An engine, and the files and objects of its application.</summary>
internal sealed class Replica(Engine engine, string root) : IAsyncDisposable
{
    internal const string RestoredFile = "restored";

    private readonly List<IDisposable> _machines = [];

    internal Engine Engine => engine;

    internal bool IsRestored => File.Exists(PathOf(RestoredFile));

    public async ValueTask DisposeAsync()
    {
        await engine.DisposeAsync();
        _machines.ForEach(static machine => machine.Dispose());
    }

    internal string PathOf(string file) => Path.Combine(root, file);

    internal string DatabaseOf(string group) => $"Data Source={PathOf($"{group}-{engine.Replica}.db")}";

    internal GroupKeys LoadKeys() => KeyFiles.Load(PathOf("keys"), engine.Replica);

    internal async Task<IGroup<T>> OpenAsync<T>(string name, T machine, GroupOptions options)
        where T : class, IStateMachine
    {
        if (machine is IDisposable disposable)
        {
            _machines.Add(disposable);
        }

        return (await engine.OpenGroupAsync(name, machine, options)).As<T>();
    }
}

/// <summary>Runs a sample's replicas in this process.</summary>
internal static class SampleCluster
{
    internal const string MoreShardsFile = "more-shards";

    private const int SegmentBytes = 1 << 20;

    private static readonly ClusterId Cluster = new(7, 7);

    /// <summary>Ends the process without closing the engines, as in a crash.</summary>
    internal static async Task WriteAsync(ISample sample, string root)
    {
        EngineOptions[] options = OptionsOf(sample, root);
        Array.ForEach(options, static one => Engine.Format(one.Directory, Cluster, one.Replica, SegmentBytes));
        await sample.WriteAsync(await OpenAsync(options, root));
        Environment.Exit(0);
    }

    /// <summary>Opens the release's data, then that data with a new log tail, then new snapshots of it. Restores the
    /// backup if there is no data directory.</summary>
    internal static async Task CheckAsync(ISample sample, string root)
    {
        EngineOptions[] options = OptionsOf(sample, root);
        if (!Directory.Exists(options[0].Directory))
        {
            await using FileStream backup = File.OpenRead(Path.Combine(root, "backup"));
            _ = await Engine.RestoreAsync(backup, options.Single());
            await File.WriteAllTextAsync(Path.Combine(root, Replica.RestoredFile), string.Empty);
        }

        for (int restarts = 0; restarts < 3; restarts++)
        {
            Console.WriteLine($"== after {restarts} restarts");
            Replica[] replicas = await OpenAsync(options, root);
            await sample.CheckAsync(replicas, restarts);
            await Task.WhenAll(replicas.Select(static replica => replica.DisposeAsync().AsTask()));
        }
    }

    /// <summary>A backup takes snapshots, which would leave no log tail. So run this on a copy of the sample.</summary>
    internal static async Task BackUpAsync(ISample sample, string root)
    {
        await using Replica replica = (await OpenAsync(OptionsOf(sample, root), root)).Single();
        await sample.OpenAsync([replica]);
        await using FileStream backup = File.Create(replica.PathOf("backup"));
        _ = await replica.Engine.BackupAsync(backup);
    }

    /// <summary>Waits until the replica has applied everything committed. Fails at once if it has stopped.</summary>
    internal static Task ReadyAsync(Group group) => UntilAsync(async () =>
    {
        Expect(null, group.Fault?.ToString());
        return (await group.ReadAsync(Read.Linearizable)).IsGranted;
    });

    internal static async Task<TResult> QueryAsync<T, TResult>(IGroup<T> group, Func<T, TResult> query)
        where T : IStateMachine
    {
        await ReadyAsync(group.Group);
        QueryResult<TResult> result = await group.QueryAsync(query, Read.Local);
        Expect(true, result.Point.IsGranted);
        return result.Value!;
    }

    internal static async Task SnapshotAsync(Group group)
    {
        await ReadyAsync(group);
        SnapshotResult result = await group.SnapshotAsync();
        Expect(true, result.IsTaken, $"A snapshot of {group.Name} ({result})");
    }

    private static async Task<Replica[]> OpenAsync(EngineOptions[] options, string root) =>
        await Task.WhenAll(options.Select(async one => new Replica(await Engine.OpenAsync(one), root)));

    private static EngineOptions[] OptionsOf(ISample sample, string root)
    {
        Peer[] peers = [.. FreePorts.Find(sample.Replicas)
            .Select(static (port, i) => new Peer((uint)i + 1, new IPEndPoint(IPAddress.Loopback, port)))];
        return Array.ConvertAll(peers, self => new EngineOptions
        {
            Replica = self.Replica,
            Directory = Path.Combine(root, $"replica-{self.Replica}"),
            Listen = self.Address,
            Peers = [.. peers.Where(peer => peer != self)],
            SegmentBytes = SegmentBytes,
            Shards = File.Exists(Path.Combine(root, MoreShardsFile)) ? 3 : 1,
            NamedDocuments = new() { Snapshots = sample.Snapshots },
            MemoryBudgetBytes = sample.MemoryBudgetBytes,
            ProposalTimeout = TimeSpan.FromMinutes(1),
            Log = line =>
            {
                Console.Error.WriteLine($"{self.Replica}: {line}");
                sample.OnLog(line);
            },
        });
    }
}
