namespace CoreEngine.IO.Ring;

/// <summary>Where 32-bit counters start. Tests start them just below the wrap, which otherwise takes days.</summary>
internal static class WrappingCounters
{
    /// <summary>A counter that starts here wraps after 100 steps.</summary>
    internal const uint NearWrap = uint.MaxValue - 99;
}
