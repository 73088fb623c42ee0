using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using CoreEngine.Cli.Workload;

namespace CoreEngine.Cli.Bench;

/// <summary>What a replica says of itself.</summary>
/// <param name="Address">Where it serves clients.</param>
/// <param name="Lines">Of INFO, by name.</param>
internal sealed record RemoteReplica(IPEndPoint Address, IReadOnlyDictionary<string, string> Lines)
{
    internal bool IsLeader => this["role"] == "leader";

    /// <summary>A line of INFO; empty when it is not there.</summary>
    internal string this[string name] => Lines.GetValueOrDefault(name, "");

    /// <exception cref="IOException">It cannot be reached, or is no CoreEngine.</exception>
    internal static RemoteReplica Ask(IPEndPoint address, IPAddress? local)
    {
        try
        {
            using var link = RespConnection.Connect(address, local);
            link.Send("INFO");
            var lines = new Dictionary<string, string>(StringComparer.Ordinal);
            foreach (string line in (link.Read().String ?? "").Split('\n', StringSplitOptions.TrimEntries))
            {
                int colon = line.IndexOf(':', StringComparison.Ordinal);
                if (colon > 0)
                {
                    lines[line[..colon]] = line[(colon + 1)..];
                }
            }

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

/// <summary>Replicas that run somewhere.</summary>
internal sealed class RemoteCluster(IReadOnlyList<IPEndPoint> peers, IPAddress? local)
{
    private static readonly TimeSpan LeaderPatience = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan AgreePatience = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(100);

    /// <summary>Asks all; every one must answer.</summary>
    /// <exception cref="IOException">One does not.</exception>
    internal IReadOnlyList<RemoteReplica> AskAll() => [.. peers.Select(peer => RemoteReplica.Ask(peer, local))];

    /// <summary>Waits until one of the named replicas leads.</summary>
    /// <exception cref="IOException">None does.</exception>
    internal RemoteReplica Leader(CancellationToken cancellationToken)
    {
        long started = Stopwatch.GetTimestamp();
        IReadOnlyList<RemoteReplica> all;
        do
        {
            all = AskAll();
            if (all.FirstOrDefault(static replica => replica.IsLeader) is { } leader)
            {
                return leader;
            }
        }
        while (!cancellationToken.WaitHandle.WaitOne(Pace) && Stopwatch.GetElapsedTime(started) < LeaderPatience);

        cancellationToken.ThrowIfCancellationRequested();
        string seen = string.Join("; ", all.Select(static replica =>
            $"{replica.Address} is {replica["role"]}, knows leader {replica["leader"]}, mode {replica["mode"]}"));
        throw new IOException($"none of these replicas is the leader: {seen}. List all replicas in --peers");
    }

    /// <summary>Waits until the replicas hold the same index, and compares their states there.</summary>
    /// <returns>What differs; null when nothing does.</returns>
    internal string? Compare(CancellationToken cancellationToken)
    {
        long started = Stopwatch.GetTimestamp();
        IReadOnlyList<RemoteReplica> all;
        do
        {
            all = AskAll();
            if (all.Select(static replica => replica["state_index"]).Distinct().Count() == 1)
            {
                return all.Select(static replica => replica["state_digest"]).Distinct().Count() == 1
                    ? null
                    : $"the replicas differ: {States(all)}";
            }
        }
        while (!cancellationToken.WaitHandle.WaitOne(Pace) && Stopwatch.GetElapsedTime(started) < AgreePatience);

        cancellationToken.ThrowIfCancellationRequested();
        return $"the replicas did not reach the same index within {AgreePatience.TotalSeconds} s: {States(all)}";
    }

    private static string States(IReadOnlyList<RemoteReplica> all) => string.Join("; ", all.Select(static replica =>
        $"{replica.Address} at {replica["state_index"]} {replica["state_digest"]}"));
}
