using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;

namespace CoreEngine;

/// <summary>The replication engine inside a host's process: one directory, one shard or more, any number of
/// groups.</summary>
/// <remarks>
/// All members may be called from any thread. A fault stops a group or a shard (<see cref="Fault"/>), never the
/// host's process.
/// </remarks>
public sealed class Engine : IAsyncDisposable
{
    /// <summary>The name of the meter whose instruments show every engine of the process, tagged by
    /// <c>replica</c> and <c>shard</c>.</summary>
    /// <remarks>Listeners never run on a shard's thread. One that throws or blocks while a measurement is recorded
    /// only loses samples. Instruments are published inside <see cref="OpenAsync"/>, which fails if a listener throws
    /// there.</remarks>
    public const string MeterName = "CoreEngine";

    private readonly EngineHost _host;

    private Engine(EngineHost host) => _host = host;

    /// <summary>The shard behind it, for tests and measurements.</summary>
    internal EngineHost Host => _host;

    /// <summary>The cluster that the directory belongs to.</summary>
    public ClusterId Cluster => _host.Cluster;

    /// <summary>This replica's number.</summary>
    public uint Replica => _host.Options.Replica;

    /// <summary>
    /// This life of the data directory: random at format, so that a wiped directory is never taken for the old one.
    /// </summary>
    public ulong Incarnation => _host.Incarnation;

    /// <summary>What recovery found: segments, records, bytes, whether a torn tail was cut. For people.</summary>
    public string Recovery => _host.RecoveryText;

    /// <summary>What the search for rot has read, found and made good since the start
    /// (<see cref="EngineOptions.ScrubBytesPerSecond"/>). For people.</summary>
    public string Scrub => _host.ScrubText;

    /// <summary>How the engine reaches disk and network, and why not better. For people.</summary>
    public string Backends => _host.Backends;

    /// <summary>Why a shard stopped, with all its groups; null while all run. The others go on.</summary>
    public EngineFault? Fault => _host.Fault;

    /// <summary>
    /// Prepares an empty or missing directory for one replica of a cluster. Refuses one that holds anything of an
    /// engine.
    /// </summary>
    /// <param name="directory">Created when missing.</param>
    /// <param name="cluster">The same for all replicas of the cluster.</param>
    /// <param name="replica">From 1, unique in the cluster.</param>
    /// <param name="segmentBytes">Bytes of a log segment; must match <see cref="EngineOptions.SegmentBytes"/>.</param>
    /// <param name="shards">Logs, each with a thread of its own; must match <see cref="EngineOptions.Shards"/>, and
    /// does not change.</param>
    /// <exception cref="EngineOpenException">The directory cannot be used; the message says why and what to
    /// do.</exception>
    public static void Format(
        string directory, ClusterId cluster, uint replica, long segmentBytes = 64L * 1024 * 1024, int shards = 1) =>
        EngineHost.Format(directory, cluster, replica, segmentBytes, shards);

    /// <summary>Locks and recovers the directory, listens for the other replicas, and starts the shards.</summary>
    /// <exception cref="ArgumentException">A setting makes no sense; the message names it and the remedy.</exception>
    /// <exception cref="EngineOpenException">
    /// The directory is unformatted, foreign, locked or damaged, or the port is in use; the message says which and
    /// what to do.
    /// </exception>
    public static async ValueTask<Engine> OpenAsync(
        EngineOptions options, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        Limits.Verify();
        options = DurationLimits.Apply(options);
        OptionsCheck.Verify(options);
        EngineHost host = await EngineStartup.OpenAsync(options, cancellationToken).ConfigureAwait(false);
        return new Engine(host);
    }

    /// <summary>Opens a Line history: recovers its log, then takes part in its elections and replication.</summary>
    /// <param name="name">The group's name; its first record holds it, another name is refused.</param>
    /// <param name="machine">A fresh machine: it is brought up to date by the committed log.</param>
    /// <param name="options">What the group is. Each group of an engine needs its own
    /// <see cref="GroupOptions.Group"/>, and stays open until the engine is disposed.</param>
    /// <param name="cancellationToken">If the call ends as cancelled, the group was not opened, the state machine was
    /// not called, and the call can be retried.</param>
    /// <exception cref="ArgumentException">A setting makes no sense, or the group is open already.</exception>
    /// <exception cref="EngineOpenException">The log holds this group under another name or other members.</exception>
    public ValueTask<Group> OpenGroupAsync(
        string name, IStateMachine machine, GroupOptions options, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(machine);
        ArgumentNullException.ThrowIfNull(options);
        OptionsCheck.Verify(name, options);
        options = options with { Snapshots = DurationLimits.Apply(options.Snapshots) };
        return _host.OpenGroupAsync(name, machine, options, cancellationToken);
    }

    /// <summary>Opens a document: recovers this replica's copy and starts replicating it.</summary>
    /// <remarks>The cluster's first document needs every initial member to open one. After that, a document's first
    /// opening at a replica needs a majority of the engines, and later openings need no other replica. A call that was
    /// cancelled, timed out or refused for its name or ID can be retried.</remarks>
    /// <param name="name">The document's name. Names and IDs correspond one to one across the cluster.</param>
    /// <param name="options">The document's ID and settings.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="ArgumentException">A setting is invalid, or the document is already open.</exception>
    /// <exception cref="EngineOpenException">The name or ID is used otherwise, the cluster already has 16,384
    /// documents, or <see cref="DocumentOptions.OpenTimeout"/> has passed.</exception>
    public ValueTask<Document> OpenDocumentAsync(
        string name, DocumentOptions options, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        OptionsCheck.Verify(name, options);
        options = options with { Snapshots = DurationLimits.Apply(options.Snapshots) };
        return _host.OpenDocumentAsync(name, options, cancellationToken);
    }

    /// <summary>
    /// Looks at the files of <see cref="EngineOptions.TransportSecurity"/> now, not at the next of their turns. New
    /// links use what is new from here on; standing ones are made anew, one after the other, after this has returned.
    /// </summary>
    /// <returns>True when something was new; false when all is as it was.</returns>
    /// <exception cref="EngineOpenException">
    /// The files cannot be used; the message says why and what to do. What was in use stays in use.
    /// </exception>
    /// <exception cref="InvalidOperationException">The engine was opened without them.</exception>
    public bool ReloadCredentials() => _host.ReloadCredentials();

    /// <summary>
    /// Refuses new work, hands over the groups that this replica leads, waits up to
    /// <see cref="EngineOptions.CloseTimeout"/> for what is pending (the rest ends as Unknown), seals the log, stops
    /// the threads and releases the directory.
    /// </summary>
    /// <remarks>Once it has returned, no state machine, snapshot or query is running or will be called again.</remarks>
    /// <exception cref="TimeoutException">Application code was still running three seconds after the close timeout, or
    /// disk I/O thirty seconds after it; the message says which. No committed data is lost. Unless the shard's own
    /// thread is blocked, pending calls have completed and the directory is free. Call again to wait longer.
    /// </exception>
    /// <exception cref="InvalidOperationException">Called from inside <see cref="IStateMachine.Apply"/>.</exception>
    public ValueTask DisposeAsync() => _host.DisposeAsync();
}
