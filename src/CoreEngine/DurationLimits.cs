using System;

namespace CoreEngine;

/// <summary>Caps durations in options, so that <see cref="TimeSpan.MaxValue"/> cannot overflow a deadline.</summary>
internal static class DurationLimits
{
    /// <summary>Shared by open groups, to keep them small. Never bind settings to it.</summary>
    private static readonly SnapshotOptions Defaults = new();

    /// <summary>Fits the 32-bit milliseconds of .NET timers.</summary>
    private const int TimeoutDaysMax = 24;
    private const int IntervalDaysMax = 3650;

    /// <remarks>The caps keep the required order of heartbeat, election and disk timeouts.</remarks>
    internal static EngineOptions Apply(EngineOptions options) => options with
    {
        Heartbeat = Cap(options.Heartbeat, days: 1),
        ElectionMin = Cap(options.ElectionMin, days: 3),
        ElectionMax = Cap(options.ElectionMax, days: 6),
        DiskStall = options.DiskStall is { } stall ? Cap(stall, TimeoutDaysMax) : null,
        InSyncTimeout = options.InSyncTimeout is { } lag ? Cap(lag, IntervalDaysMax) : null,
        ProposalTimeout = Cap(options.ProposalTimeout, TimeoutDaysMax),
        CloseTimeout = Cap(options.CloseTimeout, TimeoutDaysMax),
        PeerWarningAfter = Cap(options.PeerWarningAfter, IntervalDaysMax),
        QuiesceAfter = Cap(options.QuiesceAfter, IntervalDaysMax),
        ScrubEvery = Cap(options.ScrubEvery, IntervalDaysMax),
    };

    internal static SnapshotOptions Apply(SnapshotOptions options) =>
        options == Defaults ? Defaults : options with { Age = Cap(options.Age, IntervalDaysMax) };

    internal static TimeSpan Timeout(TimeSpan value) => Cap(value, TimeoutDaysMax);

    private static TimeSpan Cap(TimeSpan value, int days) =>
        TimeSpan.FromTicks(long.Clamp(value.Ticks, -days * TimeSpan.TicksPerDay, days * TimeSpan.TicksPerDay));
}
