using System;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Simulation.Byzantine;

/// <summary>Seeded choices.</summary>
internal static class RandomChoice
{
    internal static T Pick<T>(this Prng random, IReadOnlyList<T> items) => items[random.Below(items.Count)];

    internal static T Pick<T>(this Prng random)
        where T : struct, Enum => random.Pick(Enum.GetValues<T>());

    internal static int Below(this Prng random, int limit) => (int)random.Between(0, limit);

    /// <summary>A value that is small, at a numeric limit, or arbitrary.</summary>
    internal static ulong EdgeValue(this Prng random) => random.Pick<ulong>(
        [0, 1, (ulong)random.Below(8), (ulong)random.Below(2000), int.MaxValue, uint.MaxValue, long.MaxValue,
            ulong.MaxValue, random.Next()]);
}
