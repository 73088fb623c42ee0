using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Crdt.Custom;

namespace CoreEngine;

/// <summary>What a document is, and how much it keeps.</summary>
public sealed record DocumentOptions
{
    /// <summary>The document's number in the cluster, from 1; the same on every replica, and no group's.</summary>
    public required uint Number { get; init; }

    /// <summary>
    /// Changes whose hybrid clock is further in the future than this are refused, and their writer is named: one wrong
    /// clock must not win every register for years. Default 500 ms.
    /// </summary>
    public TimeSpan ClockDrift { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>Bytes of events kept for replicas that were away; one that was away for longer compares its whole
    /// state. As many, 1 MiB at least, of this replica's own changes are kept until all have them: those that nobody
    /// had when the replica was removed are made again when it comes back. Default 16 MiB.</summary>
    public long EventBytes { get; init; } = 16 * 1024 * 1024;

    /// <summary>
    /// How often a replica tells the others what it has on its medium, when that has changed: by that they know what
    /// all have, and may forget what is kept for those who lack it. Default one second.
    /// </summary>
    public TimeSpan ReportEvery { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>True gives up what this replica has of the document, and takes it from the others: for one that stopped
    /// since its last changes are on no other replica. Default false.</summary>
    public bool BeginsAnew { get; init; }

    /// <summary>The host's own types of objects, each with a kind of its own; the same whenever the document is opened.
    /// It stops where it finds operations of a type that is missing. Replicas that never use a type may do without it:
    /// they keep its entries all the same. Default none.</summary>
    public IReadOnlyList<IObjectType> Types { get; init; } = [];

    /// <summary>x</summary>
    public TimeSpan OpenTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Snapshots of the document's own log.</summary>
    public SnapshotOptions Snapshots { get; init; } = new() { LogBytes = 64 * 1024 * 1024, KeptLogBytes = 0 };

    /// <summary>
    /// How long a replica that reaches no majority goes on taking from bounded counters, a quarter less at worst; and
    /// how long the rights of one that was removed are given to nobody, counted by each of the others from when it has
    /// heard of that, anew after a restart. The same on every replica; it is changed while none is being removed.
    /// Default ten minutes.
    /// </summary>
    public TimeSpan RightsLease { get; init; } = TimeSpan.FromMinutes(10);
}
