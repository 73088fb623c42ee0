using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Numerics;
using System.Security.Cryptography;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;

namespace CoreEngine.Load.Cluster;

/// <summary>Replicas, as a rule three: a process and a directory each, all on one disk.</summary>
internal sealed class LoadCluster : IAsyncDisposable
{
    internal const int Replicas = 3;
    private const int QueueBytesMin = 4 * 1024 * 1024;

    private static readonly TimeSpan LeaderPatience = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan CertificateLife = TimeSpan.FromDays(30);
    private static readonly TimeSpan PollPace = TimeSpan.FromMilliseconds(20);

    private readonly List<ReplicaProcess> _replicas;
    private readonly ClusterId _cluster;
    private readonly string _directory;
    private readonly CancellationToken _stop;

    internal LoadCluster(string directory, ClusterId cluster, List<ReplicaProcess> replicas, CancellationToken stop)
    {
        _stop = stop;
        _cluster = cluster;
        _directory = directory;
        _replicas = replicas;
        Device = MachineCosts.DeviceUnder(directory);
    }

    /// <summary>The block device under the directories, as the kernel counts it; null when there is none.</summary>
    internal string? Device { get; }

    /// <summary>The replicas by number, the first is 1.</summary>
    internal IReadOnlyList<ReplicaProcess> Members => _replicas;

    internal ReplicaShape Shape => _replicas[0].Settings.Shape;

    /// <summary>Formats the directories, starts the processes, and waits until their engines are open.</summary>
    /// <param name="directory">Belongs to this cluster alone; removed at the end.</param>
    /// <param name="shape">How the replicas are configured.</param>
    /// <param name="pendingBytesMax">Bytes of commands that may wait at a time.</param>
    /// <param name="replicas">The number of replicas.</param>
    /// <param name="stop">Ends every later wait for the cluster too.</param>
    internal static async Task<LoadCluster> StartAsync(
        string directory, ReplicaShape shape, long pendingBytesMax, int replicas, CancellationToken stop)
    {
        ClusterId cluster = ClusterId.Read(RandomNumberGenerator.GetBytes(ClusterId.Bytes));
        int[] ports = FreePorts.Find(replicas);
        int queueBytes = QueueBytesFor(pendingBytesMax);
        var settings = new List<ReplicaSettings>(replicas);
        for (uint replica = 1; replica <= replicas; replica++)
        {
            string home = Path.Combine(directory, $"replica-{replica}");
            Engine.Format(home, cluster, replica, shards: shape.Shards);
            settings.Add(new ReplicaSettings(replica, home, ports, queueBytes) { Shape = shape });
        }

        WriteCredentials(settings[0], cluster);
        List<ReplicaProcess> processes = [.. settings.Select(one => ReplicaProcess.Start(one, stop))];
        LoadCluster? started = new(directory, cluster, processes, stop);
        try
        {
            await started.ReadyAsync();
            (LoadCluster ready, started) = (started, null);
            return ready;
        }
        finally
        {
            await (started?.DisposeAsync() ?? default);
        }
    }

    internal static int QueueBytesFor(long pendingBytesMax) =>
        (int)BitOperations.RoundUpToPowerOf2((uint)long.Max(QueueBytesMin, 2 * pendingBytesMax));

    /// <summary>Creates the certificates and keys that the replicas need, beside the directory of one.</summary>
    internal static void WriteCredentials(ReplicaSettings settings, ClusterId cluster)
    {
        uint[] replicas = [.. Enumerable.Range(1, settings.Ports.Length).Select(static id => (uint)id)];
        if (settings.Shape.IsTls)
        {
            TestCertificateFiles files = ReplicaSettings.FilesBeside(settings.Directory);
            files.EnsureAuthority(cluster);
            Array.ForEach(replicas, replica => files.Issue(cluster, replica, CertificateLife));
        }

        if (settings.Shape.Protocol != GroupProtocol.Raft)
        {
            ClusterKeys.Create(Path.GetDirectoryName(settings.Directory)!, replicas);
        }
    }

    /// <summary>Waits until every replica has opened its engine.</summary>
    internal Task ReadyAsync() => Task.WhenAll(_replicas.Select(static replica => replica.ReadyAsync()));

    /// <summary>Sends a command to all running replicas at once.</summary>
    internal Task<ReplicaReply[]> AskAllAsync(ReplicaCommand command) => Task.WhenAll(
        _replicas.Where(static replica => replica.IsRunning).Select(replica => replica.AskAsync(command)));

    /// <summary>The first replica other than the given one.</summary>
    internal ReplicaProcess Besides(ReplicaProcess leader) => _replicas.First(replica => replica != leader);

    /// <summary>Starts an empty replica that no group knows yet; it is a member of this cluster from here on.</summary>
    internal async Task<ReplicaProcess> JoinAsync()
    {
        ReplicaSettings first = _replicas[0].Settings;
        uint number = (uint)_replicas.Count + 1;
        string home = Path.Combine(_directory, $"replica-{number}");
        Engine.Format(home, _cluster, number, shards: first.Shape.Shards);
        ReplicaSettings settings = first with
        {
            Replica = number,
            Directory = home,
            Ports = [.. first.Ports, .. FreePorts.Find(1)],
            Shape = first.Shape with { IsJoining = true },
        };
        var joiner = ReplicaProcess.Start(settings, _stop);
        _replicas.Add(joiner);
        await joiner.ReadyAsync();
        return joiner;
    }

    /// <summary>Waits until the running replicas agree on a leader.</summary>
    internal async Task<(ReplicaProcess Leader, ProcessStatus Status)> LeaderAsync()
    {
        using var pace = new PeriodicTimer(PollPace);
        long started = Stopwatch.GetTimestamp();
        var seen = new List<ProcessStatus>();
        do
        {
            seen.Clear();
            foreach (ReplicaProcess replica in _replicas.Where(static replica => replica.IsRunning))
            {
                ReplicaReply reply = await replica.AskAsync(ReplicaVerb.Status);
                seen.Add(Checked(replica, reply.Status!));
            }

            ProcessStatus? leader = seen.Find(static status => status.Role == "Leader");
            if (leader is not null
                && seen.TrueForAll(status => status.Term == leader.Term && status.Leader == leader.Leader))
            {
                return (_replicas[(int)leader.Leader - 1], leader);
            }
        }
        while (Stopwatch.GetElapsedTime(started) < LeaderPatience && await pace.WaitForNextTickAsync(_stop));

        throw new IOException($"no leader within {LeaderPatience.TotalSeconds} s: {string.Join("; ", seen)}");
    }

    /// <summary>
    /// Waits until all running replicas have applied what the leader has committed, and compares their machines.
    /// </summary>
    /// <returns>What differs; null when nothing does.</returns>
    internal async Task<string?> CompareAsync()
    {
        (ReplicaProcess leader, _) = await LeaderAsync();
        ulong[] committed = (await leader.AskAsync(ReplicaVerb.Boundaries)).Indexes!;
        while (true)
        {
            ReplicaReply[] replies = await AskAllAsync(new ReplicaCommand(ReplicaVerb.Ledger) { Indexes = committed });
            List<ReplicaLedger> ledgers = [.. replies.Select(static reply => reply.Ledger!)];
            ReplicaLedger first = ledgers[0];
            bool isEqual = ledgers.TrueForAll(ledger =>
                ledger.Count == first.Count && ledger.Digest == first.Digest && ledger.Index == first.Index);
            if (isEqual)
            {
                return null;
            }

            // What was acknowledged below a quorum may be committed only now.
            ulong[] newer = (await leader.AskAsync(ReplicaVerb.Boundaries)).Indexes!;
            if (newer.AsSpan().SequenceEqual(committed))
            {
                return $"the state machines differ: {string.Join("; ", ledgers)}";
            }

            committed = newer;
        }
    }

    /// <exception cref="IOException">The state machines differ.</exception>
    internal async Task VerifyAsync()
    {
        if (await CompareAsync() is { } difference)
        {
            throw new IOException(difference);
        }
    }

    /// <summary>Starts a killed replica again on its directory.</summary>
    internal async Task<ReplicaOpening> RestartAsync(uint replica)
    {
        ReplicaProcess dead = _replicas[(int)replica - 1];
        Invariant.Holds(!dead.IsRunning);
        await dead.DisposeAsync();
        ReplicaProcess restarted = _replicas[(int)replica - 1] = ReplicaProcess.Start(dead.Settings, _stop);
        await restarted.ReadyAsync();
        return restarted.Opening;
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_replicas.Select(static replica => replica.DisposeAsync().AsTask()));
        Directory.Delete(_directory, recursive: true);
    }

    private static ProcessStatus Checked(ReplicaProcess replica, ProcessStatus status) =>
        status.Fault is null ? status : throw new IOException($"replica {replica.Replica} has stopped: {status.Fault}");
}
