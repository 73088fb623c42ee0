namespace CoreEngine.Simulation.Efficiency;

/// <summary>What the monitors grant the engine beyond the bound of the hardware. The properties are choices of its
/// design, and the constants are margins.</summary>
/// <remarks>No value is read from the engine, so a change there cannot move a limit. The manual's page on benchmarking
/// gives the reason for each. Relax one only in a commit of its own.</remarks>
internal sealed record Allowances
{
    internal const double LinkShare = 0.7;
    internal const double LatencyFactor = 1.25;
    internal const double LatencySeconds = 0.005;
    internal const double WasteFactor = 1.2;
    internal const double WasteBytes = 64 * 1024;
    internal const double CheckpointVoteBytes = 400;
    internal const double ProbeBytes = 1024 * 1024;
    internal const double ResentBytes = 2 * 1024 * 1024;
    internal const double ConnectSeconds = 1;
    internal const double ConnectSteps = 6;
    internal const double OverloadBytes = 2 * 1024 * 1024;
    internal const double OverloadSeconds = 5;
    internal const double SlowDiskShare = 0.9;
    internal const double TimerSeconds = 0.5;
    internal const double CrashSeconds = 1.5;
    internal const double SilentFaultSeconds = 8;
    internal const double ElectionSteps = 8;
    internal const double PromptSeconds = 0.5;
    internal const double PromptSteps = 5;
    internal const double ThrottledSeconds = 3;
    internal const double ResetSeconds = 2;
    internal const double ResetSteps = 10;
    internal const double ReportSeconds = 5;
    internal const double ReportSteps = 4;

    /// <summary>Only the links, the disks and the rounds that the protocol needs.</summary>
    internal static readonly Allowances None = new();

    internal static readonly Allowances Granted = new()
    {
        HeaderBytes = 250,
        BlockHeaderBytes = 1500,
        BytesPerFsync = 4 * 256 * 1024,
        SharedBytesPerFsync = 2 * 256 * 1024,
        BlockBytes = 480 * 1024,
        CatchUpBytesPerSecond = 64 * 1024 * 1024,
        BatchesAhead = 1,
        LockstepBytes = 128 * 1024,
        RestartsSlowStart = true,
        WaitsForWriteInFlight = true,
        WaitsForOwnDisk = true,
        WritesBeforeSending = true,
        ReadsThroughBlocks = true,
    };

    internal double HeaderBytes { get; private init; }

    internal double BlockHeaderBytes { get; private init; }

    internal double? BytesPerFsync { get; private init; }

    internal double? SharedBytesPerFsync { get; private init; }

    internal int? BlockBytes { get; private init; }

    internal double CatchUpBytesPerSecond { get; private init; } = double.PositiveInfinity;

    internal int BatchesAhead { get; private init; }

    internal double LockstepBytes { get; private init; }

    internal bool RestartsSlowStart { get; private init; }

    internal bool WaitsForWriteInFlight { get; private init; }

    internal bool WaitsForOwnDisk { get; private init; }

    internal bool WritesBeforeSending { get; private init; }

    internal bool ReadsThroughBlocks { get; private init; }
}
