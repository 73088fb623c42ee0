using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Keys;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;

namespace CoreEngine.Cli.Cluster;

/// <summary>How a <see cref="ServerCluster"/> is formatted and configured.</summary>
internal sealed record ServerClusterOptions
{
    internal int Replicas { get; init; } = 3;

    internal long SegmentBytes { get; init; } = 64 * 1024 * 1024;

    /// <summary>If set, the replicas use TLS with new certificates that are valid for this long.</summary>
    internal TimeSpan? CertificateLifetime { get; init; }

    /// <summary>The replicas run HotStuff with new keys, instead of Raft.</summary>
    internal bool IsHotStuff { get; init; }

    /// <summary>How many of the last replicas <see cref="ServerCluster.Partition"/> separates from the rest.</summary>
    internal int Partitioned { get; init; }

    /// <summary>The zone of the replica with an ID; null for no zones.</summary>
    internal Func<uint, string>? Zone { get; init; }

    /// <summary>The round trip that proxies add between two replicas; null for none.</summary>
    internal Func<uint, uint, TimeSpan>? RoundTrip { get; init; }

    /// <summary>More keys for the configuration file of each replica.</summary>
    internal JsonObject Settings { get; init; } = [];

    /// <summary>Creates the replica with an ID; null for <see cref="ServerProcess.OnLoopback"/>.</summary>
    internal Func<uint, ServerProcess>? CreateReplica { get; init; }

    /// <summary>Creates the sockets that ask replicas for their status; null for ordinary ones.</summary>
    internal Func<Socket>? OpenSocket { get; init; }

    /// <summary>How long a replica may take to report its status; null for the default.</summary>
    internal TimeSpan? StatusTimeout { get; init; }
}

/// <summary>Formats, configures, starts and kills the <c>coreengine run</c> processes of one cluster.</summary>
internal sealed class ServerCluster : IDisposable
{
    internal const string KeyFolder = "keys";
    internal const string CertificateFolder = "certificates";

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(25);
    private static readonly JsonSerializerOptions Indented = new() { WriteIndented = true };

    private readonly string _directory;
    private readonly ServerClusterOptions _options;
    private readonly ViewSource _views;

    /// <summary>One proxy per replica, or none. Either side can connect, so both directions need one.</summary>
    private readonly TcpProxy[] _proxies;
    private readonly List<TcpProxy> _delays = [];

    /// <summary>Formats the data directories and writes the configurations. Starts nothing.</summary>
    /// <param name="directory">An existing directory for the data, configurations, keys and logs.</param>
    /// <param name="options">The size and settings.</param>
    internal ServerCluster(string directory, ServerClusterOptions options)
    {
        (_directory, _options) = (Path.GetFullPath(directory), options);
        Func<uint, ServerProcess> create = options.CreateReplica ?? (id => ServerProcess.OnLoopback(_directory, id));
        Replicas = [.. Enumerable.Range(1, options.Replicas).Select(id => create((uint)id))];
        _views = new ViewSource(Endpoints, options.StatusTimeout, options.OpenSocket);
        _proxies = options.Partitioned > 0 ? [.. Replicas.Select(static replica => new TcpProxy(replica.Listen!))] : [];
        foreach (ServerProcess replica in Replicas)
        {
            Format(replica);
            File.WriteAllText(replica.ConfigFile, Configure(replica).ToJsonString(Indented) + "\n");
        }

        if (options.IsHotStuff)
        {
            _ = KeysCommand.CreateAll(Path.Combine(_directory, KeyFolder), options.Replicas);
        }
    }

    internal ClusterId Id { get; } = ClusterId.Read(RandomNumberGenerator.GetBytes(ClusterId.Bytes));

    internal IReadOnlyList<ServerProcess> Replicas { get; }

    /// <summary>Where clients connect.</summary>
    internal IReadOnlyList<IPEndPoint> Endpoints => [.. Replicas.Select(static replica => replica.Client)];

    /// <summary>The leader that a majority knows in its term, or null.</summary>
    internal static ReplicaView? LeaderOf(ReplicaView?[] views) => views.FirstOrDefault(
        view => view is { IsLeader: true }
            && views.Count(other => other?.Leader == view.Replica && other.Term == view.Term) > views.Length / 2);

    /// <summary>The state of the replicas in one line.</summary>
    internal static string Describe(IEnumerable<ReplicaView?> views) =>
        string.Join("; ", views.Select(static view => view is null
        ? "no answer"
        : $"replica {view.Replica} {view.Role} term {view.Term} E {view.Appended} D {view.Durable} A "
                + $"{view.Applied} C {view.Committed}"));

    /// <summary>Formats an empty or missing data directory, with the build that will run on it.</summary>
    internal void Format(ServerProcess replica)
    {
        if (replica.Tool is null)
        {
            Engine.Format(replica.DataDirectory, Id, replica.Replica, _options.SegmentBytes);
            return;
        }

        string flags = $"--cluster {Id} --replica {replica.Replica} --segment-bytes {_options.SegmentBytes}";
        _ = ChildProcess.Run([replica.Tool, "format", replica.DataDirectory, .. flags.Split(' ')]).RequireSuccess();
    }

    /// <summary>Starts the replicas that are not running, and waits until they serve clients.</summary>
    internal Task StartAsync() => Task.WhenAll(
        Replicas.Where(static replica => !replica.IsRunning).Select(static replica => replica.StartAsync()));

    /// <summary>Sends SIGKILL to all replicas, and waits until they have exited.</summary>
    internal Task KillAsync() => Task.WhenAll(Replicas.Select(static replica => replica.KillAsync()));

    internal void Partition() => Array.ForEach(_proxies, static proxy => proxy.Block());

    internal void Heal() => Array.ForEach(_proxies, static proxy => proxy.Unblock());

    internal async Task<ServerProcess> FindLeaderAsync(TimeSpan timeout, CancellationToken stop)
    {
        ReplicaView?[] found = await WaitAsync(
            static views => LeaderOf(views) is not null, "no leader is known to a majority", timeout, stop);
        return Replicas[(int)LeaderOf(found)!.Replica - 1];
    }

    /// <summary>Polls the status of the replicas until a condition holds.</summary>
    /// <exception cref="ClusterException">It did not hold in time.</exception>
    internal async Task<ReplicaView?[]> WaitAsync(
        Predicate<ReplicaView?[]> wanted, string otherwise, TimeSpan timeout, CancellationToken stop)
    {
        long deadline = Environment.TickCount64 + (long)timeout.TotalMilliseconds;
        while (true)
        {
            ReplicaView?[] views = await _views.LookAsync();
            if (wanted(views))
            {
                return views;
            }

            if (Environment.TickCount64 > deadline)
            {
                throw new ClusterException($"{otherwise} within {timeout.TotalSeconds:0} s: {Describe(views)}");
            }

            await Task.Delay(PollInterval, stop);
        }
    }

    public void Dispose()
    {
        _views.Dispose();
        foreach (ServerProcess replica in Replicas)
        {
            replica.Dispose();
        }

        Array.ForEach(_proxies, static proxy => proxy.Dispose());
        _delays.ForEach(static proxy => proxy.Dispose());
    }

    private JsonObject Configure(ServerProcess replica)
    {
        var config = new JsonObject
        {
            ["replica"] = replica.Replica,
            ["directory"] = Path.GetRelativePath(_directory, replica.DataDirectory),
            ["cluster"] = $"{Id}",
            ["listen"] = $"{replica.Listen}",
            ["client"] = $"{replica.Client}",
            ["segmentBytes"] = _options.SegmentBytes,
        };
        if (_options.CertificateLifetime is TimeSpan lifetime)
        {
            var files = new TestCertificateFiles(Path.Combine(_directory, CertificateFolder));
            files.EnsureAuthority(Id);
            files.Issue(Id, replica.Replica, lifetime);
            CredentialFiles own = files.Of(replica.Replica);
            (config["tlsCertificate"], config["tlsKey"], config["tlsTrust"]) = (own.Certificate, own.Key, own.Trust);
        }

        if (_options.IsHotStuff)
        {
            (config["protocol"], config["keys"]) = ("hotstuff", KeyFolder);
        }

        if (_options.Zone is { } zoneOf)
        {
            config["zone"] = zoneOf(replica.Replica);
        }

        foreach ((string key, JsonNode? value) in _options.Settings)
        {
            config[key] = value?.DeepClone();
        }

        config["peers"] = new JsonArray([.. Replicas.Where(peer => peer != replica).Select(
            peer => new JsonObject { ["replica"] = peer.Replica, ["address"] = $"{Route(replica, peer)}" })]);
        return config;
    }

    private IPEndPoint? Route(ServerProcess from, ServerProcess to)
    {
        IPEndPoint? target = IsPartitioned(from) == IsPartitioned(to) ? to.Listen : _proxies[to.Replica - 1].Endpoint;
        if (_options.RoundTrip is not { } roundTrip)
        {
            return target;
        }

        _delays.Add(new TcpProxy(target!) { Delay = roundTrip(from.Replica, to.Replica) / 2 });
        return _delays[^1].Endpoint;
    }

    private bool IsPartitioned(ServerProcess replica) => replica.Replica > Replicas.Count - _options.Partitioned;
}
