using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Crdt.Custom;
using CoreEngine.Settings;

namespace CoreEngine;

/// <summary>Options for opening a document.</summary>
public sealed record DocumentOptions : IConfigurable
{
    /// <summary>The document's ID, from 1. It must be the same on every replica and differ from all group
    /// IDs.</summary>
    public required uint Number { get; init; }

    /// <summary>How many replicas, including this one, must have a change on disk before it is acknowledged, unless the
    /// call gives its own number. The default, null, is a majority.</summary>
    /// <remarks>1 suits an offline-first application: a replica acknowledges changes without its peers, and they are
    /// lost if its disk fails before they replicate. A number above that of the members means all of them.</remarks>
    public int? Copies { get; init; }

    /// <summary>How far a change's timestamp may be ahead of this replica's clock. The default is 500 ms.</summary>
    /// <remarks>A change beyond that, and the changes that follow it, are held back and their writer is logged. They
    /// are accepted once the sender's clock is within this bound again.</remarks>
    public TimeSpan ClockDrift { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>How many bytes of events are kept for disconnected replicas. One that has missed more compares its
    /// whole state instead. The default is 16 MiB.</summary>
    /// <remarks>The same amount, at least 1 MiB, of this replica's own changes is kept until all members have them, so
    /// that they can be reapplied if it is removed and added again.</remarks>
    public long EventBytes { get; init; } = 16 * 1024 * 1024;

    /// <summary>How often a replica reports new durable changes to the control group. Tombstones are freed once all
    /// members have reported them. The default is one second.</summary>
    public TimeSpan ReportEvery { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>Whether to discard this replica's copy on opening and download the document from the other replicas.
    /// Changes stored only here are lost. It applies again only after a start without it. The default is false.
    /// </summary>
    public bool BeginsAnew { get; init; }

    /// <summary>The custom object types, each with a unique kind. The default is none.</summary>
    /// <remarks>Opening fails if this replica's log has operations of a missing type. A replica that never uses a type
    /// can omit it and still stores and replicates its objects.</remarks>
    public IReadOnlyList<IObjectType> Types { get; init; } = [];

    /// <summary>How long opening waits for other replicas or disk space without making progress. The default is ten
    /// seconds; <see cref="System.Threading.Timeout.InfiniteTimeSpan"/> waits until cancelled.</summary>
    /// <remarks>The call then throws an <see cref="EngineOpenException"/> that names what is missing and has an inner
    /// <see cref="TimeoutException"/>. It can be retried.</remarks>
    public TimeSpan OpenTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Snapshots of the document's own log.</summary>
    public SnapshotOptions Snapshots { get; init; } = new() { LogBytes = 64 * 1024 * 1024, KeptLogBytes = 0 };

    /// <summary>How long a replica that reaches no majority may take from bounded counters, and how long the rights of
    /// a removed replica stay locked. The default is ten minutes.</summary>
    /// <remarks>To allow for renewal and clock drift, taking may end about a third earlier and the lock lasts about 9%
    /// longer. Each replica measures the lock from when it learns of the removal or restarts. Use the same value on
    /// every replica, and do not change it during a removal.</remarks>
    public TimeSpan RightsLease { get; init; } = TimeSpan.FromMinutes(10);

    bool IConfigurable.IsFromHost { get; set; }
}
