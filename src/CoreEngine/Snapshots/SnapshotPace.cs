namespace CoreEngine.Snapshots;

/// <summary>Makes a large snapshot pause, so that the shard's writes keep most of the disk and the processors.
/// </summary>
/// <remarks>It keeps a quarter of its speed, and does not pause for a log that is idle or grows as fast as it does.
/// </remarks>
internal sealed class SnapshotPace(ulong logAtStart)
{
    /// <summary>A smaller snapshot disturbs for about a second.</summary>
    internal const long UnpacedBytes = 256 * 1024 * 1024;

    private const long SliceBytes = 4 * 1024 * 1024;
    private const int PausePerWork = 3;

    /// <summary>A slow slice has waited for the application or the disk, and that is no reason to wait more.</summary>
    private const long PauseNsMax = 200_000_000;

    private long _bytes;
    private ulong _log;

    /// <summary>When the current slice begins or began.</summary>
    internal long ResumesNs { get; private set; }

    /// <param name="bytes">Encoded so far.</param>
    /// <param name="log">The log's durable position.</param>
    internal bool MayContinue(long bytes, ulong log, long nowNs)
    {
        if (bytes - _bytes >= SliceBytes && nowNs >= ResumesNs)
        {
            bool yields = bytes > UnpacedBytes && log != _log && log - logAtStart < (ulong)bytes;
            ResumesNs = nowNs + (yields ? long.Min(PausePerWork * (nowNs - ResumesNs), PauseNsMax) : 0);
            (_bytes, _log) = (bytes, log);
        }

        return nowNs >= ResumesNs;
    }
}
