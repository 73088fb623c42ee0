using System;
using System.Collections.Generic;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>The kinds of state that a service can have. Each stores numbers.</summary>
[Flags]
public enum Parts
{
    Group = 1,
    Sqlite = 2,
    Store = 4,
    Cache = 8,

    /// <summary>A numbered document or the server's, written with the default copies.</summary>
    Document = 16,

    /// <summary>A named document or the server's, whose writes count once one replica has stored them.</summary>
    Named = 32,
    Rooms = 64,

    /// <summary>The hybrid cache, a rate limit and the SignalR backplane.</summary>
    Farm = 128,

    /// <summary>A group that the application opens and closes itself.</summary>
    Tenant = 256,
    Locks = 512,
    Outbox = 1024,

    /// <summary>A leader service, which stores nothing.</summary>
    Job = 2048,

    /// <summary>All that a replica writes itself.</summary>
    All = 4095,

    /// <summary>A replicated class that is written through a client.</summary>
    Remote = 4096,

    /// <summary>Named documents that are written and deleted with the default copies.</summary>
    Catalog = 8192,

    /// <summary>A transactional class whose commands are not deterministic, and throw after writes.</summary>
    Tables = 16384,
}

/// <summary>How a replica ends. In real time, all are a kill.</summary>
internal enum Ending
{
    Kill,
    PowerCut,
    Stop,
}

/// <summary>The settings of one start.</summary>
internal sealed record Machine(int Id, int Replicas, string Address, IPEndPoint Listen)
{
    internal string? Zone { get; init; }

    internal int? GridFailures { get; init; }

    internal string? RestoreFrom { get; init; }

    /// <summary>The machine has a list of peers in place of a count, so only commands change the members.</summary>
    internal bool IsListed { get; init; }

    /// <summary>Its disk is not the one with which the cluster was formed.</summary>
    internal bool HasNewDisk { get; init; }
}

internal sealed record Health(HealthStatus Status, string Text)
{
    internal bool IsReady => Status != HealthStatus.Unhealthy;
}

/// <summary>Hosts or servers, as an operator and clients see them.</summary>
internal interface IDeployment : IAsyncDisposable
{
    Parts Parts { get; }

    /// <summary>The parts that the application has closed on every replica.</summary>
    Parts Closed => 0;

    int RunningJobs { get; }

    IEnumerable<string> Log { get; }

    string DirectoryOf(int id);

    Task StartAsync(Machine machine);

    Task EndAsync(int id, Ending ending);

    Task<Health> CheckAsync(int id);

    Task<bool> CoordinatesAsync(int id);

    Task<(bool IsDone, string Reply)> AdminAsync(int id, params string[] words);

    Task BackUpAsync(int id, string file);

    /// <returns>Whether the write was acknowledged.</returns>
    Task<bool> WriteAsync(int id, Parts part, int number, CancellationToken token);

    /// <summary>Returns which of the numbers a replica has. Throws if it cannot read.</summary>
    Task<IEnumerable<int>> ReadAsync(int id, Parts part, int[] numbers, CancellationToken token);
}
