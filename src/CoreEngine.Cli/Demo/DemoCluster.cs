using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Keys;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;

namespace CoreEngine.Cli.Demo;

/// <summary>The size of a <see cref="DemoCluster"/>.</summary>
/// <param name="Partitioned">How many of the last replicas the proxies separate from the others.</param>
internal sealed record DemoShape(int Replicas, int Partitioned = 1, int SegmentBytes = 16 * 1024 * 1024)
{
    internal bool IsPartitioned(long replica) => replica > Replicas - Partitioned;
}

/// <summary>Replicas in separate processes on loopback, each with its own data directory.</summary>
internal sealed class DemoCluster : IDisposable
{
    internal const int ReplicaCount = 3;

    /// <summary>The faulty replica of the Byzantine demo. It is the first leader.</summary>
    internal const uint Equivocator = 1;

    internal const string KeyFolder = "keys";

    /// <summary>Longest silence of a leader before a replica campaigns: the measure of a failover.</summary>
    internal const int ElectionMaxMs = 600;

    /// <summary>Where authority and certificates stand, beside the data directories.</summary>
    internal const string CertificateFolder = "certificates";

    private static readonly TimeSpan CertificateLife = TimeSpan.FromDays(30);

    /// <summary>Between two looks at the replicas.</summary>
    private static readonly TimeSpan LookEvery = TimeSpan.FromMilliseconds(25);

    private readonly ViewSource _views;

    private DemoCluster(ReplicaProcess[] replicas, TcpProxy[] proxies)
    {
        Replicas = replicas;
        Proxies = proxies;
        _views = new ViewSource(Endpoints);
    }

    internal IReadOnlyList<ReplicaProcess> Replicas { get; }

    /// <summary>One per replica, or none. They carry all connections across the partition.</summary>
    internal TcpProxy[] Proxies { get; }

    internal IReadOnlyList<IPEndPoint> Endpoints => [.. Replicas.Select(static replica => replica.Client)];

    /// <summary>Formats the data directories and writes the configurations.</summary>
    /// <param name="directory">Where.</param>
    /// <param name="withTls">Links by TLS, with certificates of a new authority.</param>
    /// <param name="withDoor">Routes the connections between two sides through proxies, to partition them.</param>
    /// <param name="hotStuff">Four HotStuff replicas with new keys, instead of three Raft replicas.</param>
    /// <param name="shape">Null for the usual number of replicas.</param>
    internal static DemoCluster Format(
        DemoDirectory directory,
        bool withTls = false,
        bool withDoor = false,
        bool hotStuff = false,
        DemoShape? shape = null)
    {
        shape ??= new DemoShape(hotStuff ? 4 : ReplicaCount);
        int count = shape.Replicas;
        string protocol = hotStuff ? $"  \"protocol\": \"hotstuff\",\n  \"keys\": \"{KeyFolder}\",\n" : string.Empty;
        int[] ports = FreePorts.Find(2 * count);
        TcpProxy[] proxies = withDoor
            ? [.. ports[..count].Select(static port => TcpProxy.Build(new IPEndPoint(IPAddress.Loopback, port)))]
            : [];
        ClusterId cluster = ClusterId.Read(RandomNumberGenerator.GetBytes(ClusterId.Bytes));
        var replicas = new ReplicaProcess[count];
        for (int i = 0; i < count; i++)
        {
            var client = new IPEndPoint(IPAddress.Loopback, ports[count + i]);
            replicas[i] = new ReplicaProcess(directory, (uint)(i + 1), client);
            Engine.Format(replicas[i].DataDirectory, cluster, replicas[i].Replica, shape.SegmentBytes);
            string tls = withTls ? Certify(replicas[i], directory, cluster) : string.Empty;
            File.WriteAllText(
                replicas[i].ConfigFile, Config(replicas[i], cluster, shape, ports, proxies, tls + protocol));
        }

        if (hotStuff)
        {
            _ = KeysCommand.CreateAll(directory.File(KeyFolder), count);
        }

        return new DemoCluster(replicas, proxies);
    }

    /// <summary>Starts the replicas that do not run.</summary>
    internal Task StartAsync() =>
        Task.WhenAll(
            Replicas.Where(static replica => !replica.IsRunning).Select(static replica => replica.StartAsync()));

    /// <summary>The replica that leads, when a majority agrees about it.</summary>
    internal async Task<ReplicaProcess> FindLeaderAsync(TimeSpan patience, CancellationToken stop)
    {
        ReplicaView? found = null;
        await WaitAsync(
            views =>
            {
                found = views.FirstOrDefault(view => view is { IsLeader: true }
                    && views.Count(
                        other => other?.Leader == view.Replica && other.Term == view.Term) > views.Length / 2);
                return found is not null;
            },
            "no leader is known to a majority",
            patience,
            stop);
        return Replicas.First(replica => replica.Replica == found!.Replica);
    }

    /// <summary>Looks at the replicas until they are as wanted.</summary>
    /// <exception cref="ClusterException">They were not within the time.</exception>
    internal async Task<ReplicaView?[]> WaitAsync(
        Predicate<ReplicaView?[]> wanted, string otherwise, TimeSpan patience, CancellationToken stop)
    {
        long deadline = Environment.TickCount64 + (long)patience.TotalMilliseconds;
        while (true)
        {
            ReplicaView?[] views = await _views.LookAsync();
            if (wanted(views))
            {
                return views;
            }

            if (Environment.TickCount64 > deadline)
            {
                throw new ClusterException(string.Create(
                    CultureInfo.InvariantCulture,
                    $"{otherwise} within {patience.TotalSeconds:0} s: {Describe(views)}"));
            }

            await Task.Delay(LookEvery, stop);
        }
    }

    /// <summary>Replicas in a few words.</summary>
    internal static string Describe(IEnumerable<ReplicaView?> views) =>
        string.Join("; ", views.Select(static view => view is null
        ? "no answer"
        : string.Create(
            CultureInfo.InvariantCulture,
            $"replica {view.Replica} {view.Role} term {view.Term} E {view.Appended} D {view.Durable} A "
                + $"{view.Applied} C {view.Committed}")));

    public void Dispose()
    {
        _views.Dispose();
        foreach (ReplicaProcess replica in Replicas)
        {
            replica.Dispose();
        }

        Array.ForEach(Proxies, static proxy => proxy.Dispose());
    }

    /// <summary>Certificates of a demonstration are looked at every second.</summary>
    private static string Certify(ReplicaProcess replica, DemoDirectory directory, ClusterId cluster)
    {
        var files = new TrialFiles(directory.File(CertificateFolder));
        files.EnsureAuthority(cluster);
        files.Issue(cluster, replica.Replica, CertificateLife);
        CredentialFiles own = files.Of(replica.Replica);
        return $"  \"tlsCertificate\": \"{own.Certificate}\",\n  \"tlsKey\": \"{own.Key}\",\n"
            + $"  \"tlsTrust\": \"{own.Trust}\",\n  \"tlsReloadSeconds\": 1,\n";
    }

    private static string Config(
        ReplicaProcess replica, ClusterId cluster, DemoShape shape, int[] ports, TcpProxy[] proxies, string extra)
    {
        var text = new StringBuilder();
        IFormatProvider invariant = CultureInfo.InvariantCulture;
        text.Append(invariant, $"{{\n  \"replica\": {replica.Replica},\n  \"directory\": "
            + $"\"{Path.GetFileName(replica.DataDirectory)}\",\n");
        text.Append(
            invariant, $"  \"cluster\": \"{cluster}\",\n  \"listen\": \"127.0.0.1:{ports[replica.Replica - 1]}\",\n");
        text.Append(invariant, $"  \"client\": \"{replica.Client}\",\n  \"segmentBytes\": {shape.SegmentBytes},\n");
        text.Append(invariant, $"  \"electionMinMs\": {ElectionMaxMs / 2},\n  \"electionMaxMs\": {ElectionMaxMs},\n");
        text.Append(extra).Append(invariant, $"  \"proposalTimeoutMs\": 2000,\n  \"peers\": [\n");
        for (int other = 1; other <= ports.Length / 2; other++)
        {
            if (other != replica.Replica)
            {
                bool isProxied = proxies.Length > 0
                    && shape.IsPartitioned(other) != shape.IsPartitioned(replica.Replica);
                int port = isProxied ? proxies[other - 1].Port : ports[other - 1];
                text.Append(invariant, $"    {{ \"replica\": {other}, \"address\": \"127.0.0.1:{port}\" }},\n");
            }
        }

        return text.Append("  ],\n}\n").ToString();
    }
}
