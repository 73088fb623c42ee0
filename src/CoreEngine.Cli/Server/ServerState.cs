using System;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using CoreEngine.Cli.Documents;
using CoreEngine.Cli.Keys;
using CoreEngine.Histories;
using CoreEngine.IO.Transport;
using CoreEngine.Recipes.Locks;

namespace CoreEngine.Cli.Server;

/// <summary>The server's engine and its options.</summary>
/// <param name="Host">The engine.</param>
/// <param name="Options">The options that it was opened with.</param>
internal sealed record ServedEngine(Engine Host, EngineOptions Options);

/// <summary>The state shared by all connections of a server.</summary>
internal sealed class ServerState(
    ServedEngine engine, Group group, MemoryBudget memory, int connectionsMax, Action<string> log)
{
    /// <summary>Backups being downloaded. Changed with <see cref="Interlocked"/>.</summary>
    internal int Backups;

    private readonly LogThrottle _log = new((_, line) => log(line), TimeProvider.System);
    private int _connections;

    /// <summary>The tool's version.</summary>
    internal static string Version { get; } = typeof(ServerState).Assembly.GetName().Version?.ToString(3) ?? "0";

    internal ServedEngine Engine { get; } = engine;

    internal Group Group { get; } = group;

    internal GroupLockTransport Locks { get; } = LockCommands.TransportOf(group);

    /// <summary>The free slots for change feeds.</summary>
    internal SemaphoreSlim Feeds { get; } = new(FeedDownload.ConcurrentMax);

    internal KeyValueMachine Machine => (KeyValueMachine)Group.Runtime.Machine;

    internal MemoryBudget Memory { get; } = memory;

    internal int ConnectionsMax { get; } = int.Min(connectionsMax, memory.ConnectionsMax);

    internal ClientSecurity Security { get; init; } = ClientSecurity.Open;

    internal ReadMarkers Markers { get; } = new((KeyValueMachine)group.Runtime.Machine);

    internal ServerCounters Counters { get; } = new();

    /// <summary>The server's document; null if it serves none.</summary>
    internal ServedDocument? Documents { get; init; }

    /// <summary>Null if the group is unsigned.</summary>
    internal ServedKeys? Keys { get; init; }

    /// <summary>Where clients connect. Set before the first one does.</summary>
    internal IPEndPoint Endpoint { get; set; } = new(IPAddress.Loopback, 0);

    internal long StartedAt { get; } = Stopwatch.GetTimestamp();

    /// <summary>Connections now.</summary>
    internal int Connections => Volatile.Read(ref _connections);

    /// <summary>The unfinished change of machines that this replica coordinates.</summary>
    internal string PendingChange =>
        Engine.Host.PendingReplicaChange is { } change ? $"{change} ({change.Status})" : "none";

    /// <summary>What the replica waits for, and what else needs attention.</summary>
    internal static string ProblemsOf(ReplicaHealth health) =>
        health.Causes is [_, ..] causes ? string.Join("; ", causes) : "none";

    /// <summary>Makes readiness depend on the server's group and document. Call it before clients connect.</summary>
    internal void DeclareHistories()
    {
        var served = new GroupHistory(Group) { Declaration = Group.Name };
        Engine.Host.Host.Histories.Declared = () => Documents is null ? [served] : [served, Documents.History];
        Engine.Host.Findings.Added = () => [new(true, Documents?.Failure)];
    }

    /// <summary>Takes a slot for a connection. False when all are taken.</summary>
    internal bool TryEnter()
    {
        if (Interlocked.Increment(ref _connections) <= ConnectionsMax)
        {
            return true;
        }

        Interlocked.Decrement(ref _connections);
        return false;
    }

    internal void Leave() => Interlocked.Decrement(ref _connections);

    /// <summary>Logs an event that clients can repeat, at a limited rate for each kind.</summary>
    internal void Log(string kind, string line) => _log.Write(default, kind, line);

    /// <summary>Logs an unexpected exception. Never throws.</summary>
    internal void LogFailure(string what, Exception error)
    {
        try
        {
            Log(what, $"{what} failed: {(error is SocketException ? error.Message : error)}");
        }
        catch (Exception logError)
        {
            // This is the last handler, so it must not throw.
            Debug.WriteLine(logError);
        }
    }

    /// <summary>The time since the server started.</summary>
    internal TimeSpan Uptime => Stopwatch.GetElapsedTime(StartedAt);
}
