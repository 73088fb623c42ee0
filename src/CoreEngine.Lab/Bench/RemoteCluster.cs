using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using CoreEngine.Cli.Resp;

namespace CoreEngine.Cli.Bench;

/// <summary>A replica's self-reported status.</summary>
/// <param name="Address">Where it serves clients.</param>
/// <param name="Lines">The INFO fields, by name.</param>
internal sealed record RemoteReplica(IPEndPoint Address, IReadOnlyDictionary<string, string> Lines)
{
    internal bool IsLeader => this["role"] == "leader";

    /// <summary>A line of INFO; empty when it is not there.</summary>
    internal string this[string name] => Lines.GetValueOrDefault(name, "");

    /// <exception cref="IOException">The server is unreachable or is not CoreEngine.</exception>
    internal static RemoteReplica Ask(IPEndPoint address, IPAddress? local)
    {
        try
        {
            using var link = RespConnection.Connect(address, local);
            link.Send("INFO");
            Dictionary<string, string> lines = RespReply.FieldsOf(link.Read().String ?? "");
            return lines.ContainsKey("coreengine_version")
                ? new RemoteReplica(address, lines)
                : throw new IOException($"{address} replies to INFO but is not a CoreEngine replica");
        }
        catch (SocketException error)
        {
            throw new IOException(
                $"{address} cannot be reached: {error.Message}; is 'coreengine run' serving clients there?", error);
        }
    }
}

/// <summary>A cluster of remote replicas.</summary>
internal sealed class RemoteCluster(IReadOnlyList<IPEndPoint> peers, IPAddress? local)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(100);

    /// <summary>Queries every replica.</summary>
    /// <exception cref="IOException">A replica does not reply.</exception>
    internal IReadOnlyList<RemoteReplica> AskAll() => [.. peers.Select(peer => RemoteReplica.Ask(peer, local))];

    /// <summary>Waits until one of the named replicas leads.</summary>
    /// <exception cref="IOException">No leader was found.</exception>
    internal RemoteReplica Leader(CancellationToken cancellationToken)
    {
        IReadOnlyList<RemoteReplica> all = AskUntil(static all => all.Any(static it => it.IsLeader), cancellationToken);
        string seen = string.Join("; ", all.Select(static replica =>
            $"{replica.Address} is {replica["role"]}, knows leader {replica["leader"]}, mode {replica["mode"]}"));
        return all.FirstOrDefault(static replica => replica.IsLeader)
            ?? throw new IOException($"none of these replicas is the leader: {seen}. List all replicas in --peers");
    }

    /// <summary>Waits until the replicas hold the same index, and compares their states there.</summary>
    /// <returns>What differs; null when nothing does.</returns>
    internal string? Compare(CancellationToken cancellationToken)
    {
        IReadOnlyList<RemoteReplica> all = AskUntil(static all => Agree(all, "state_index"), cancellationToken);
        if (!Agree(all, "state_index"))
        {
            return $"the replicas did not reach the same index within {Timeout.TotalSeconds} s: {States(all)}";
        }

        return Agree(all, "state_digest") ? null : $"the replicas differ: {States(all)}";
    }

    private static bool Agree(IReadOnlyList<RemoteReplica> all, string field) =>
        all.DistinctBy(replica => replica[field]).Count() == 1;

    private static string States(IReadOnlyList<RemoteReplica> all) => string.Join("; ", all.Select(static replica =>
        $"{replica.Address} at {replica["state_index"]} {replica["state_digest"]}"));

    /// <summary>The first answers that satisfy the condition, or the last ones before the timeout.</summary>
    private IReadOnlyList<RemoteReplica> AskUntil(Predicate<IReadOnlyList<RemoteReplica>> holds, CancellationToken stop)
    {
        long started = Stopwatch.GetTimestamp();
        IReadOnlyList<RemoteReplica> all;
        while (!holds(all = AskAll()) && Stopwatch.GetElapsedTime(started) < Timeout)
        {
            Stretch.Pass(Pace.TotalSeconds, stop);
        }

        return all;
    }
}
