using System;

namespace CoreEngine.Cli.Demo;

/// <summary>The demo's options.</summary>
/// <param name="Seconds">How long the clients work, all phases together, waits for elections and restarts not
/// counted.</param>
/// <param name="History">Where the merged history goes; null keeps it in the demonstration's directory.</param>
/// <param name="Keep">A working directory to keep; null creates a temporary one and removes it on success.</param>
/// <param name="Tls">Whether links use TLS, with certificates made for the demonstration.</param>
/// <param name="Byzantine">Four HotStuff replicas, one of which equivocates.</param>
internal sealed record DemoOptions(int Seconds, string? History, string? Keep, bool Tls = false, bool Byzantine = false)
{
    /// <summary>Each replica is in a region of its own, behind delayed links.</summary>
    internal bool HasRegions { get; init; }

    /// <summary>Also shows rates, latencies, log indexes and I/O backends.</summary>
    internal bool IsVerbose { get; init; }

    /// <summary>A part of the clients' time.</summary>
    internal TimeSpan Part(double fraction) => TimeSpan.FromSeconds(Seconds * fraction);
}
