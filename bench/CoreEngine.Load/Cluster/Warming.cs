using System.Threading.Tasks;
using CoreEngine.Cli.Bench;

namespace CoreEngine.Load.Cluster;

/// <summary>
/// Heavy load on a fresh cluster before its first row: the JIT compiles anew what has become hot, and what a replica
/// keeps comes round: its cache of recent entries, then the files of its log.
/// </summary>
internal static class Warming
{
    /// <summary>Many, so that everything has been seen.</summary>
    internal const int Outstanding = 1024;

    /// <summary>
    /// Bytes of records that a replica keeps in memory before it uses them again, and bytes of a record beside its
    /// payload.
    /// </summary>
    private const long CachedBytes = 32 * 1024 * 1024;
    private const int RecordOverheadBytes = 40;
    private const int RoundsMax = 10;

    /// <summary>Part of a round that the leader's JIT may still take when it counts as done.</summary>
    private const double CompiledMax = 0.01;

    /// <summary>
    /// A log that grows writes every byte twice, the first time as a zero. It does so until the first snapshot lets it
    /// use its files again, once in a replica's life.
    /// </summary>
    private const ulong SegmentsSettled = 8;
    private const int GrowthOutstanding = 16 * 1024;
    private const int GrowthPayload = 1024;
    private const int GrowthRoundsMax = 8;

    /// <param name="cluster">Idle.</param>
    /// <param name="payload">Of the rows to come.</param>
    /// <param name="seconds">Of each round; there are more while the caches have not come round, and while much is
    /// compiled.</param>
    internal static async Task WarmAsync(this LoadCluster cluster, int payload, double seconds)
    {
        long wanted = CachedBytes / (payload + RecordOverheadBytes);
        double done = 0;
        bool isCompiled = false;
        for (int i = 0; i < RoundsMax && (done < wanted || !isCompiled); i++)
        {
            double before = (await cluster.LeaderAsync()).Status.CompiledMs;
            Measurement round = await cluster.MeasureAsync(ClusterRows.KeyOf(payload, Outstanding), 0, seconds);
            done += round.Rate * seconds;
            double compiled = (await cluster.LeaderAsync()).Status.CompiledMs - before;
            isCompiled = compiled < CompiledMax * seconds * 1000;
        }
    }

    /// <summary>Goes on until the logs grow no more. Where they still do, the rows say so.</summary>
    /// <param name="cluster">Idle, its caches have come round.</param>
    /// <param name="seconds">Of each round.</param>
    internal static async Task OutgrowAsync(this LoadCluster cluster, double seconds)
    {
        ulong zeroed = 0;
        for (int i = 0; i < GrowthRoundsMax; i++)
        {
            (_, ProcessStatus status) = await cluster.LeaderAsync();
            if (status.SegmentsRecycled >= SegmentsSettled && status.SegmentsZeroed == zeroed)
            {
                return;
            }

            zeroed = status.SegmentsZeroed;
            _ = await cluster.MeasureAsync(ClusterRows.KeyOf(GrowthPayload, GrowthOutstanding), 0, seconds);
        }
    }
}
