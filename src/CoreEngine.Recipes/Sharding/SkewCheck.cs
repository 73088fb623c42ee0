using System;
using System.Linq;
using CoreEngine.IO;

namespace CoreEngine.Recipes.Sharding;

/// <summary>Compares <see cref="ShardedStoreOptions.MaxClockError"/> with the skews that the engine has proven.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class SkewCheck(Engine engine, TimeSpan maxError)
{
    /// <summary>Listing the peers is too slow for every commit.</summary>
    private const long LifetimeMs = 100;

    private volatile Verdict? _last;

    /// <summary>Which replica's clock is beyond the bound, or null.</summary>
    internal string? Problem
    {
        get
        {
            long nowMs = Ambient.TickCount;
            if (_last is not { } last || nowMs - last.AtMs > LifetimeMs)
            {
                _last = last = new(nowMs, Describe());
            }

            return last.Problem;
        }
    }

    private string? Describe()
    {
        (TimeSpan Skew, uint Replica)[] clocks =
            [.. engine.Peers.Select(static it => (it.ClockSkew, it.Replica)).Append((default, engine.Replica)).Order()];
        TimeSpan spread = clocks[^1].Skew - clocks[0].Skew;
        if (spread <= 2 * maxError)
        {
            return null;
        }

        // The clock that is further from the median comes first.
        bool isAhead = 2 * (clocks[clocks.Length / 2].Skew - clocks[0].Skew) < spread;
        (uint suspect, uint other) = isAhead
            ? (clocks[^1].Replica, clocks[0].Replica)
            : (clocks[0].Replica, clocks[^1].Replica);
        return $"the clock of replica {suspect} is at least {(long)spread.TotalMilliseconds} ms "
            + $"{(isAhead ? "ahead of" : "behind")} replica {other}'s, which MaxClockError rules out. Results are not "
            + "externally consistent until the clocks are synchronized";
    }

    private sealed record Verdict(long AtMs, string? Problem);
}
