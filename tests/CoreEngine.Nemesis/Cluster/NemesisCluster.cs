using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Demo;
using CoreEngine.Cli.Keys;
using CoreEngine.Cli.Workload;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Cluster;

/// <summary>Replicas in processes of their own, and what an observer may ask of them.</summary>
internal sealed class NemesisCluster : IDisposable
{
    /// <summary>The port on which each replica in a namespace listens for its peers.</summary>
    internal const int PeerPort = 7100;

    /// <summary>How long a state is waited for before the test fails and names it.</summary>
    internal static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);

    private static readonly TimeSpan LookEvery = TimeSpan.FromMilliseconds(20);

    private readonly ClusterShape _shape;
    private readonly ClusterId _cluster = ClusterId.Read(RandomNumberGenerator.GetBytes(ClusterId.Bytes));
    private readonly ReplicaViews _views;

    private NemesisCluster(ClusterShape shape, NemesisReplica[] replicas)
    {
        _shape = shape;
        Replicas = replicas;
        _views = new ReplicaViews(Endpoints, shape.Network is null ? null : shape.Network.OpenSocket);
    }

    internal ClusterShape Shape => _shape;

    internal ClusterId Id => _cluster;

    internal IReadOnlyList<NemesisReplica> Replicas { get; }

    internal IReadOnlyList<IPEndPoint> Endpoints => [.. Replicas.Select(static replica => replica.Client)];

    /// <summary>Formats the data directories and writes the configurations.</summary>
    internal static NemesisCluster Format(Scratch scratch, ClusterShape shape)
    {
        int[] ports = shape.Network is null
            ? FreePorts.Find(2 * shape.Replicas)
            : [.. Enumerable.Repeat(PeerPort, shape.Replicas), .. Enumerable.Repeat(7200, shape.Replicas)];
        var replicas = new NemesisReplica[shape.Replicas];
        for (int i = 0; i < replicas.Length; i++)
        {
            uint number = (uint)(i + 1);
            IPAddress address = AddressOf(shape, number);
            string place = shape.DataPlace?.Invoke(number) ?? scratch.Path;
            var client = new IPEndPoint(address, ports[shape.Replicas + i]);
            replicas[i] = new NemesisReplica(number, Path.Combine(place, $"data-{number}"), scratch.Path, client)
            {
                Through = Launcher(shape, number),
                IsForked = shape.IsFabric,
                Tool = shape.Tool,
                Flags = number == shape.Equivocator ? ["--equivocate"] : [],
                TraceFile = shape.IsTraced ? Path.Combine(scratch.Path, $"trace-{number}.ndjson") : null,
            };
        }

        var cluster = new NemesisCluster(shape, replicas);
        foreach (NemesisReplica replica in replicas)
        {
            cluster.Format(replica);
            bool needsTls = shape.IsTls || shape.IsHotStuff
                || (shape.Network is { IsPlain: true } && !shape.IsPlaintext);
            string remote = needsTls ? cluster.OffLoopback(replica, scratch) : string.Empty;
            remote += NetworkSettings(shape);
            File.WriteAllText(replica.ConfigFile, cluster.Configuration(replica, ports, remote));
        }

        if (shape.IsHotStuff)
        {
            _ = KeysCommand.CreateAll(scratch.Sub(DemoCluster.KeyFolder), shape.Replicas);
        }

        return cluster;
    }

    /// <summary>Formats a replica's directory, which must be empty or missing.</summary>
    internal void Format(NemesisReplica replica)
    {
        if (replica.Tool is null)
        {
            Engine.Format(replica.DataDirectory, _cluster, replica.Number, _shape.SegmentBytes);
            return;
        }

        string flags = $"--cluster {_cluster} --replica {replica.Number} --segment-bytes {_shape.SegmentBytes}";
        Shell.Run(replica.Tool, ["format", replica.DataDirectory, .. flags.Split(' ')]);
    }

    /// <summary>Opens a client connection to a replica.</summary>
    internal Task<RespConnection> ConnectAsync(NemesisReplica replica, TimeSpan? timeout = null) =>
        RespConnection.ConnectAsync(
            replica.Client, timeout ?? Patience, default, _shape.Network is null ? null : _shape.Network.OpenSocket);

    /// <summary>Repeats a command that is safe to repeat until its reply is as wanted; by default, no error.</summary>
    internal async Task<RespReply> CallAsync(
        NemesisReplica replica, string[] command, Predicate<RespReply>? wanted = null)
    {
        using RespConnection connection = await ConnectAsync(replica);
        long deadline = Environment.TickCount64 + (long)Patience.TotalMilliseconds;
        while (true)
        {
            RespReply reply = await connection.CallAsync(command);
            if (reply.Type != RespReplyType.Error && wanted?.Invoke(reply) != false)
            {
                return reply;
            }

            if (Environment.TickCount64 > deadline)
            {
                string text = reply.Type == RespReplyType.Integer ? $"{reply.Integer}" : reply.String ?? "nil";
                throw new ClusterException(
                    $"replica {replica.Number} still replies {text} to {command[0]}:\n{replica.Tail()}");
            }

            await Task.Delay(LookEvery);
        }
    }

    /// <summary>Starts the replicas that do not run.</summary>
    internal Task StartAllAsync() => Task.WhenAll(
        Replicas.Where(static replica => !replica.IsRunning).Select(static replica => replica.StartAsync()));

    internal Task KillAllAsync() => Task.WhenAll(Replicas.Select(static replica => replica.KillAsync()));

    internal NemesisReplica Replica(uint number) => Replicas[(int)number - 1];

    internal NemesisReplica[] Others(NemesisReplica one) => [.. Replicas.Where(replica => replica != one)];

    /// <summary>The replica that leads and that a majority knows as the leader of its term.</summary>
    /// <param name="otherThan">One that is not meant, such as the leader before.</param>
    internal async Task<NemesisReplica> FindLeaderAsync(NemesisReplica? otherThan = null)
    {
        ReplicaView? found = null;
        await WaitAsync(
            views =>
            {
                found = views.FirstOrDefault(view => view is { IsLeader: true } && view.Replica != otherThan?.Number
                    && views.Count(other => other?.Leader == view.Replica && other.Term == view.Term)
                        > views.Length / 2);
                return found is not null;
            },
            otherThan is null ? "no leader that a majority knows" : $"no leader other than replica {otherThan.Number}");
        return Replica(found!.Replica);
    }

    /// <summary>What one replica says of itself.</summary>
    internal async Task<ReplicaView> ViewAsync(NemesisReplica replica)
    {
        ReplicaView?[] views = await WaitAsync(
            views => views[(int)replica.Number - 1] is not null, $"replica {replica.Number} does not answer");
        return views[(int)replica.Number - 1]!;
    }

    /// <summary>Waits until a replica has applied as much as was committed anywhere when this began.</summary>
    internal async Task CaughtUpAsync(NemesisReplica replica)
    {
        ReplicaView?[] now = await WaitAsync(static _ => true, string.Empty);
        ulong goal = now.Max(static view => view?.Committed ?? 0);
        await WaitAsync(
            views => views[(int)replica.Number - 1] is ReplicaView mine && mine.Applied >= goal,
            $"replica {replica.Number} has not applied index {goal}");
    }

    /// <summary>Waits until these replicas stand still at one index with everything durable and applied.</summary>
    internal async Task<ReplicaView[]> AtRestAsync(IReadOnlyList<NemesisReplica> replicas)
    {
        ReplicaView?[] Pick(ReplicaView?[] views) => [.. replicas.Select(replica => views[(int)replica.Number - 1])];
        ReplicaView?[] found = await WaitAsync(
            all =>
            {
                ReplicaView?[] views = Pick(all);
                return views.Any(static view => view is { IsLeader: true }) && views.All(
                    view => view is not null && view.Applied == views[0]?.Applied && view.Committed == view.Applied
                        && view.Durable == view.Appended && view.Appended == view.Committed
                        && view.StateIndex == views[0]?.StateIndex);
            },
            "the replicas did not converge on one index");
        return [.. Pick(found).Select(static view => view!)];
    }

    /// <summary>Looks at the replicas until they are as wanted.</summary>
    /// <param name="wanted">True when they are.</param>
    /// <param name="missing">What the failure says when they are not in time.</param>
    /// <param name="detail">What it says besides, as of then.</param>
    /// <exception cref="ClusterException">They were not in time; says what was missing and what there was.</exception>
    internal async Task<ReplicaView?[]> WaitAsync(
        Predicate<ReplicaView?[]> wanted, string missing, Func<string>? detail = null)
    {
        long deadline = Environment.TickCount64 + (long)Patience.TotalMilliseconds;
        while (true)
        {
            ReplicaView?[] views = await _views.LookAsync();
            if (wanted(views))
            {
                return views;
            }

            if (Environment.TickCount64 > deadline)
            {
                string said = string.Join('\n', Replicas.Select(one => $"replica {one.Number}: {one.Tail()}"));
                throw new ClusterException(
                    $"{missing} within {Patience.TotalSeconds:0} s: {DemoCluster.Describe(views)}"
                    + $"{detail?.Invoke()}\n{said}");
            }

            await Task.Delay(LookEvery);
        }
    }

    public void Dispose()
    {
        _views.Dispose();
        foreach (NemesisReplica replica in Replicas)
        {
            replica.Dispose();
        }
    }

    private static string[] Launcher(ClusterShape shape, uint number) =>
    [
        .. shape.Network?.Through(number) ?? [],
        .. shape.IsFabric ? NetworkLab.OwnProcessIds : [],
        "env",
        .. shape.Environment?.Invoke(number) ?? [],
    ];

    private static string NetworkSettings(ClusterShape shape) => shape switch
    {
        { IsFabric: true } =>
            $"  \"peerTransport\": \"fabric\", \"fabricProvider\": \"{ClusterShape.FabricProvider}\",\n"
            + "  \"fabricInterface\": \"eth0\", \"trustedNetwork\": true,\n",
        { IsPlaintext: true } => "  \"remoteClientsInPlaintext\": true, \"trustedNetwork\": true,\n",
        _ => string.Empty,
    };

    private static IPAddress AddressOf(ClusterShape shape, uint number) =>
        shape.Network?.AddressOf(number) ?? IPAddress.Loopback;

    /// <summary>What a replica needs besides where its addresses are no loopback addresses: a certificate for its
    /// links, and the word that clients come without one.</summary>
    private string OffLoopback(NemesisReplica replica, Scratch scratch)
    {
        var files = new TrialFiles(scratch.Sub("certificates"));
        files.EnsureAuthority(_cluster);
        files.Issue(_cluster, replica.Number, TimeSpan.FromDays(100));
        CredentialFiles own = files.Of(replica.Number);
        return $"  \"remoteClientsInPlaintext\": true, \"tlsCertificate\": \"{own.Certificate}\",\n"
            + $"  \"tlsKey\": \"{own.Key}\", \"tlsTrust\": \"{own.Trust}\",\n";
    }

    private string Configuration(NemesisReplica replica, int[] ports, string remote)
    {
        var text = new StringBuilder();
        IFormatProvider invariant = CultureInfo.InvariantCulture;
        IPEndPoint Listen(uint number) => new(AddressOf(_shape, number), ports[number - 1]);
        text.Append(invariant, $"{{ \"replica\": {replica.Number}, \"directory\": \"{replica.DataDirectory}\",\n");
        text.Append(invariant, $"  \"cluster\": \"{_cluster}\", \"listen\": \"{Listen(replica.Number)}\",\n");
        text.Append(invariant, $"  \"client\": \"{replica.Client}\", \"segmentBytes\": {_shape.SegmentBytes},\n");
        text.Append(invariant, $"  \"heartbeatMs\": {_shape.HeartbeatMs}, ");
        text.Append(invariant, $"\"electionMinMs\": {_shape.ElectionMinMs}, ");
        text.Append(invariant, $"\"electionMaxMs\": {_shape.ElectionMaxMs},\n");
        text.Append(remote);
        text.Append(_shape.IsHotStuff ? $"  \"protocol\": \"hotstuff\", \"keys\": \"{DemoCluster.KeyFolder}\",\n" : "");
        text.Append(invariant, $"  \"diskRing\": \"{(_shape.AreCallsSeen ? "portable" : "auto")}\",\n");
        text.Append(invariant, $"  \"proposalTimeoutMs\": {_shape.ProposalTimeoutMs}, \"peers\": [\n");
        foreach (NemesisReplica other in Others(replica))
        {
            text.Append(
                invariant, $"    {{ \"replica\": {other.Number}, \"address\": \"{Listen(other.Number)}\" }},\n");
        }

        return text.Append("  ] }\n").ToString();
    }
}
