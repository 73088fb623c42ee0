using System.Numerics;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Sessions;

/// <summary>The size of the key table is encoded as a scale: how often the smallest size is doubled.</summary>
internal static class KeyCapacity
{
    internal const int ScaleMax = 10;
    internal const int Max = Limits.IdempotencyKeysMax << ScaleMax;

    /// <summary>A Raft group's default until it grows, and the most that feature level 4 allows.</summary>
    internal const int DefaultScale = 7;

    internal static int Of(int scale) => Limits.IdempotencyKeysMax << scale;

    /// <summary>The smallest scale that holds this many keys.</summary>
    internal static int ScaleFor(int keys) =>
        32 - BitOperations.LeadingZeroCount((uint)(keys - 1) / Limits.IdempotencyKeysMax);
}
