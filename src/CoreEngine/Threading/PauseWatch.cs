using System;
using System.Threading;

namespace CoreEngine.Threading;

/// <summary>Notices that the process stood still, so that requests may have waited in its sockets. Thread-safe.
/// </summary>
/// <remarks>Its owner also checks it while idle, so a long gap between two checks is a pause.</remarks>
/// <param name="startMs">The owner's clock, which all times here come from.</param>
/// <param name="isPause">Takes the length of a gap.</param>
/// <param name="onPause">Takes the time when a pause began. The thread that notices the pause calls it.</param>
internal sealed class PauseWatch(long startMs, Func<long, bool> isPause, Action<long> onPause)
{
    /// <summary>Checks that are closer together take no lock.</summary>
    private const int ResolutionMs = 50;

    private readonly Lock _lock = new();
    private long _ranAtMs = startMs;
    private long _endedAtMs;

    /// <summary>Records that the process runs. After a pause, any thread may be the first to continue.</summary>
    /// <returns>When the last pause ended, or 0.</returns>
    internal long Check(long nowMs)
    {
        if (nowMs - Volatile.Read(ref _ranAtMs) >= ResolutionMs && Advance(nowMs) is { } beganAtMs)
        {
            onPause(beganAtMs);
        }

        return Volatile.Read(ref _endedAtMs);
    }

    private long? Advance(long nowMs)
    {
        lock (_lock)
        {
            long? beganAtMs = isPause(nowMs - _ranAtMs) ? _ranAtMs : null;
            Volatile.Write(ref _endedAtMs, beganAtMs is null ? _endedAtMs : nowMs);
            Volatile.Write(ref _ranAtMs, long.Max(_ranAtMs, nowMs));
            return beganAtMs;
        }
    }
}
