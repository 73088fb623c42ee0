using System.Diagnostics;
using CoreEngine.Model;

namespace CoreEngine.Telemetry;

/// <summary>What a sample measures. The first two are calls by the application.</summary>
internal enum Operation : byte
{
    Propose,
    Read,
    Flush,
    Commit,
}

/// <summary>The start of an operation, and whether it gets a span, a latency measurement or both.</summary>
internal readonly record struct SampleStart(long Ns, bool IsTimed, bool IsTraced = false, Activity? Parent = null)
{
    internal bool IsSampled => IsTimed || IsTraced;
}

/// <summary>A completed operation that waits to be published.</summary>
internal readonly record struct Sample(Operation Operation, SampleStart Start, long EndNs)
{
    internal string? Group { get; init; }

    internal ulong Index { get; init; }

    internal RefusalCode Refusal { get; init; }

    /// <summary>Set for proposals only.</summary>
    internal Outcome Outcome { get; init; }

    /// <summary>Set for reads only.</summary>
    internal ReadLevel Level { get; init; }
}
