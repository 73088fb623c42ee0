using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Resp;
using CoreEngine.Model;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Cluster;

/// <summary>Replicas in processes of their own, and what an observer may ask of them.</summary>
internal sealed class NemesisCluster : IDisposable
{
    /// <summary>The port on which each replica in a namespace listens for its peers.</summary>
    internal const int PeerPort = 7100;

    private const int ClientPort = 7200;

    /// <summary>How long a state is waited for before the test fails and names it.</summary>
    internal static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);

    private static readonly TimeSpan LookEvery = TimeSpan.FromMilliseconds(20);

    private readonly ServerCluster _servers;

    /// <summary>Formats the data directories and writes the configurations.</summary>
    internal NemesisCluster(Scratch scratch, ClusterShape shape)
    {
        Shape = shape;
        bool needsTls = shape.IsTls || shape.IsHotStuff || (shape.Network is not null && !shape.IsPlaintext);
        _servers = new ServerCluster(scratch.Path, new()
        {
            Replicas = shape.Replicas,
            SegmentBytes = shape.SegmentBytes,
            CertificateLifetime = needsTls ? TimeSpan.FromDays(100) : null,
            IsHotStuff = shape.IsHotStuff,
            Zone = shape.Zones is null ? null : ZonePlan.ZoneOf,
            Settings = Settings(needsTls),
            CreateReplica = id => CreateReplica(scratch, id),
            OpenSocket = OpenSocket,

            // A replica that is stopped or cut off must not delay the status of the others for long.
            StatusTimeout = TimeSpan.FromMilliseconds(400),
        });
    }

    internal ClusterShape Shape { get; }

    internal ClusterId Id => _servers.Id;

    internal IReadOnlyList<ServerProcess> Replicas => _servers.Replicas;

    internal IReadOnlyList<IPEndPoint> Endpoints => _servers.Endpoints;

    /// <summary>Creates sockets in the replicas' network; null on loopback.</summary>
    internal Func<Socket>? OpenSocket => Shape.Network is null ? null : Shape.Network.OpenSocket;

    /// <summary>Where a replica writes its protocol trace, if the cluster is traced.</summary>
    internal static string TraceFile(Scratch scratch, uint replica) => scratch.Sub($"trace-{replica}.ndjson");

    /// <summary>Formats a replica's directory, which must be empty or missing.</summary>
    internal void Format(ServerProcess replica) => _servers.Format(replica);

    /// <summary>Opens a client connection to a replica.</summary>
    internal Task<RespConnection> ConnectAsync(ServerProcess replica, TimeSpan? timeout = null) =>
        RespConnection.ConnectAsync(replica.Client, timeout ?? Patience, default, OpenSocket);

    /// <summary>Repeats a command that is safe to repeat until its reply is as wanted; by default, no error.</summary>
    internal async Task<RespReply> CallAsync(
        ServerProcess replica, string[] command, Predicate<RespReply>? wanted = null)
    {
        using RespConnection connection = await ConnectAsync(replica);
        return await CallAsync(replica, connection, command, wanted);
    }

    /// <summary>The same on an open connection.</summary>
    internal static async Task<RespReply> CallAsync(
        ServerProcess replica, RespConnection connection, string[] command, Predicate<RespReply>? wanted = null)
    {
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
                    $"replica {replica.Replica} still replies {text} to {command[0]}:\n{replica.Tail()}");
            }

            await Task.Delay(LookEvery);
        }
    }

    /// <summary>Starts the replicas that do not run.</summary>
    internal Task StartAllAsync() => _servers.StartAsync();

    internal Task KillAllAsync() => _servers.KillAsync();

    internal ServerProcess Replica(uint number) => Replicas[(int)number - 1];

    internal ServerProcess[] Others(ServerProcess one) => [.. Replicas.Where(replica => replica != one)];

    /// <summary>The replica that leads and that a majority knows as the leader of its term.</summary>
    /// <param name="otherThan">One that is not meant, such as the leader before.</param>
    internal async Task<ServerProcess> FindLeaderAsync(ServerProcess? otherThan = null)
    {
        ReplicaView?[] found = await WaitAsync(
            views => ServerCluster.LeaderOf(views) is { } leader && leader.Replica != otherThan?.Replica,
            otherThan is null
                ? "no leader that a majority knows"
                : $"no leader other than replica {otherThan.Replica}");
        return Replica(ServerCluster.LeaderOf(found)!.Replica);
    }

    /// <summary>What one replica says of itself.</summary>
    internal async Task<ReplicaView> ViewAsync(ServerProcess replica)
    {
        ReplicaView?[] views = await WaitAsync(
            views => views[(int)replica.Replica - 1] is not null, $"replica {replica.Replica} does not answer");
        return views[(int)replica.Replica - 1]!;
    }

    /// <summary>Waits until a replica has applied as much as was committed anywhere when this began.</summary>
    internal async Task CaughtUpAsync(ServerProcess replica)
    {
        ReplicaView?[] now = await WaitAsync(static _ => true, string.Empty);
        ulong goal = now.Max(static view => view?.Committed ?? 0);
        await WaitAsync(
            views => views[(int)replica.Replica - 1] is ReplicaView mine && mine.Applied >= goal,
            $"replica {replica.Replica} has not applied index {goal}");
    }

    /// <summary>Waits until these replicas stand still at one index with everything durable and applied.</summary>
    internal async Task<ReplicaView[]> AtRestAsync(IReadOnlyList<ServerProcess> replicas)
    {
        ReplicaView?[] Pick(ReplicaView?[] views) => [.. replicas.Select(replica => views[(int)replica.Replica - 1])];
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
        try
        {
            return await _servers.WaitAsync(wanted, missing, Patience, default);
        }
        catch (ClusterException error)
        {
            string logs = string.Join('\n', Replicas.Select(static one => $"replica {one.Replica}: {one.Tail()}"));
            throw new ClusterException($"{error.Message}{detail?.Invoke()}\n{logs}", error);
        }
    }

    public void Dispose() => _servers.Dispose();

    private ServerProcess CreateReplica(Scratch scratch, uint id)
    {
        IPEndPoint[] addresses = Shape.Network?.AddressOf(id) is IPAddress address
            ? [new(address, PeerPort), new(address, ClientPort)]
            : FreePorts.Addresses(2);
        string[] flags = Shape.IsTraced ? [.. Shape.Flags, "--protocol-trace", TraceFile(scratch, id)] : Shape.Flags;
        return new ServerProcess(scratch.Path, id, addresses[1])
        {
            Listen = addresses[0],
            DataDirectory = Path.Combine(Shape.DataPlace?.Invoke(id) ?? scratch.Path, $"data-{id}"),
            Through = Launcher(id),
            Tool = Shape.Tool,
            Flags = id == Shape.Equivocator ? [.. flags, "--equivocate"] : flags,
            Timeout = TimeSpan.FromSeconds(30),
        };
    }

    private string[] Launcher(uint id) =>
    [
        .. Shape.Network?.Through(id) ?? [],
        .. Shape.IsFabric ? NetworkLab.OwnProcessIds : [],
        "env",
        .. Shape.Environment?.Invoke(id) ?? [],
    ];

    private JsonObject Settings(bool needsTls)
    {
        var settings = new JsonObject
        {
            ["heartbeatMs"] = Shape.HeartbeatMs,
            ["electionMinMs"] = Shape.ElectionMinMs,
            ["electionMaxMs"] = Shape.ElectionMaxMs,
            ["diskRing"] = Shape.AreCallsSeen ? "portable" : "auto",
            ["proposalTimeoutMs"] = Shape.ProposalTimeoutMs,
        };
        foreach ((string key, JsonNode? value) in Shape.Zones?.Settings ?? [])
        {
            settings[key] = value?.DeepClone();
        }

        if (needsTls)
        {
            settings["remoteClientsInPlaintext"] = true;
        }

        if (Shape.IsFabric)
        {
            (settings["peerTransport"], settings["fabricProvider"]) = ("fabric", ClusterShape.FabricProvider);
            (settings["fabricInterface"], settings["trustedNetwork"]) = ("eth0", true);
        }
        else if (Shape.IsPlaintext)
        {
            (settings["remoteClientsInPlaintext"], settings["trustedNetwork"]) = (true, true);
        }

        return settings;
    }
}
