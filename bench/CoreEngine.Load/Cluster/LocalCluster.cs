using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Security.Cryptography;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Model;

namespace CoreEngine.Load.Cluster;

/// <summary>Three engines in this process, on loopback, with real durable writes beside the program's own files: what
/// all of them allocate is counted together.</summary>
internal sealed class LocalCluster : IAsyncDisposable
{
    private const int Replicas = 3;
    private const long LeaderPatienceMs = 30_000;

    private readonly List<Engine> _engines = [];
    private readonly List<Group> _groups = [];
    private readonly string _directory;

    internal LocalCluster(string? parent = null)
    {
        _directory = Path.Combine(parent ?? AppContext.BaseDirectory, $"cluster-{Guid.NewGuid():n}");
        Directory.CreateDirectory(_directory);
    }

    /// <summary>The group at the replica that leads.</summary>
    internal Group Leader { get; private set; } = null!;

    /// <summary>The group at a replica that follows.</summary>
    internal Group Follower => _groups.Find(group => group != Leader)!;

    /// <summary>The group on each replica.</summary>
    internal IReadOnlyList<Group> Groups => _groups;

    /// <summary>In the order of <see cref="Groups"/>.</summary>
    internal IReadOnlyList<Engine> Engines => _engines;

    /// <summary>Changes the group's options.</summary>
    internal Func<GroupOptions, GroupOptions> Configure { get; init; } = static options => options;

    /// <summary>Formats replicas on loopback, and returns their options, which are otherwise the defaults.</summary>
    internal static EngineOptions[] Format(string home, int replicas = Replicas)
    {
        ClusterId cluster = ClusterId.Read(RandomNumberGenerator.GetBytes(ClusterId.Bytes));
        IPEndPoint[] addresses = FreePorts.Addresses(replicas);
        Peer[] all = [.. addresses.Select(static (address, index) => new Peer((uint)index + 1, address))];
        return Array.ConvertAll(all, self =>
        {
            string directory = Path.Combine(home, $"replica-{self.Replica}");
            Engine.Format(directory, cluster, self.Replica);
            return new EngineOptions
            {
                Replica = self.Replica,
                Directory = directory,
                Listen = addresses[self.Replica - 1],
                Peers = [.. all.Where(peer => peer != self)],
            };
        });
    }

    /// <summary>Opens the engines and waits for a leader.</summary>
    internal async Task OpenAsync(Func<IStateMachine> newMachine)
    {
        await OpenEnginesAsync(newMachine);
        await FindLeaderAsync();
    }

    public async ValueTask DisposeAsync()
    {
        foreach (Engine engine in _engines)
        {
            await engine.DisposeAsync();
        }

        Directory.Delete(_directory, recursive: true);
    }

    /// <summary>Opens the engines without proposing anything, and leaves <see cref="Leader"/> unset.</summary>
    internal async Task OpenEnginesAsync(Func<IStateMachine> newMachine)
    {
        var cluster = new ClusterId(0x616c6c6f63, 1);
        int[] ports = FreePorts.Find(Replicas);
        for (uint replica = 1; replica <= Replicas; replica++)
        {
            string home = Path.Combine(_directory, $"replica-{replica}");
            Engine.Format(home, cluster, replica);
            var settings = new ReplicaSettings(replica, home, ports, 4 * 1024 * 1024);
            EngineOptions options = settings.ToOptions(log: null);
            _engines.Add(await Engine.OpenAsync(options));
            _groups.Add(await _engines[^1].OpenGroupAsync(
                ReplicaSettings.Group, newMachine(), Configure(settings.ToGroupOptions())));
        }

        if (Medium.Of(_directory).IsMemory)
        {
            throw new IOException($"{_directory} is in memory: a disk is needed");
        }
    }

    /// <summary>
    /// A committed proposal tells the term; whoever leads it is the leader. The call itself waits for an election.
    /// </summary>
    private async Task FindLeaderAsync()
    {
        long deadline = Environment.TickCount64 + LeaderPatienceMs;
        Receipt receipt;
        do
        {
            receipt = await _groups[0].ProposeAsync(new byte[16]);
        }
        while (receipt.Outcome != Outcome.Committed && Environment.TickCount64 < deadline);

        ulong term = receipt.Coordinate.LeaderEpoch;
        Leader = _groups.Find(group => group.Status is { Role: "Leader" } status && status.Term >= term)
            ?? throw new IOException($"no leader: {receipt}");
    }
}
