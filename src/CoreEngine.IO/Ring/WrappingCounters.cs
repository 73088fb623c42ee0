using System;

namespace CoreEngine.IO.Ring;

/// <summary>Where 32-bit counters start. Tests start them just below the wrap, which otherwise takes days.</summary>
internal static class WrappingCounters
{
    /// <summary>Set to 1, this environment variable selects <see cref="NearWrap"/> for the whole process.</summary>
    internal const string Variable = "COREENGINE_TEST_COUNTERS_NEAR_WRAP";

    /// <summary>A counter that starts here wraps after 100 steps.</summary>
    internal const uint NearWrap = uint.MaxValue - 99;

    /// <summary>The initial value that the environment selects.</summary>
    internal static uint DefaultStart { get; } = Environment.GetEnvironmentVariable(Variable) == "1" ? NearWrap : 0;
}
