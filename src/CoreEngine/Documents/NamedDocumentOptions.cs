using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Crdt.Custom;

namespace CoreEngine;

/// <summary>Settings that all documents of <see cref="Engine.Documents"/> share. Sizes apply to each shard.</summary>
public sealed record NamedDocumentOptions
{
    private static readonly DocumentOptions Defaults = new() { Number = 1 };

    /// <inheritdoc cref="DocumentOptions.Copies"/>
    public int? Copies { get; init; }

    /// <inheritdoc cref="DocumentOptions.ClockDrift"/>
    public TimeSpan ClockDrift { get; init; } = Defaults.ClockDrift;

    /// <inheritdoc cref="DocumentOptions.EventBytes"/>
    public long EventBytes { get; init; } = Defaults.EventBytes;

    /// <inheritdoc cref="DocumentOptions.ReportEvery"/>
    public TimeSpan ReportEvery { get; init; } = Defaults.ReportEvery;

    /// <summary>Whether to discard this replica's copy of all named documents and download them from the other
    /// replicas. Changes stored only here are lost. The default is false.</summary>
    public bool BeginsAnew { get; init; }

    /// <inheritdoc cref="DocumentOptions.Types"/>
    public IReadOnlyList<IObjectType> Types { get; init; } = [];

    /// <inheritdoc cref="DocumentOptions.OpenTimeout"/>
    public TimeSpan OpenTimeout { get; init; } = Defaults.OpenTimeout;

    /// <summary>Snapshots of the log that a shard's named documents share.</summary>
    public SnapshotOptions Snapshots { get; init; } = Defaults.Snapshots;

    /// <inheritdoc cref="DocumentOptions.RightsLease"/>
    public TimeSpan RightsLease { get; init; } = Defaults.RightsLease;

    internal DocumentOptions ToOptions(uint number) => new()
    {
        Number = number,
        Copies = Copies,
        ClockDrift = ClockDrift,
        EventBytes = EventBytes,
        ReportEvery = ReportEvery,
        BeginsAnew = BeginsAnew,
        Types = Types,
        OpenTimeout = OpenTimeout,
        Snapshots = Snapshots,
        RightsLease = RightsLease,
    };
}
