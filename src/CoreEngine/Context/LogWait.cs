using System.Threading;
using CoreEngine.IO;

namespace CoreEngine.Context;

/// <summary>Times the log writes of a shard, because one that hangs blocks every group and document.</summary>
internal sealed class LogWait(ShardContext shard)
{
    private long _sinceNs;
    private ulong _durableEnd;
    private bool _isReported;

    /// <summary>Any thread. Since when writes have been in flight with none completing; 0 if there are none.</summary>
    internal long SinceNs => Volatile.Read(ref _sinceNs);

    /// <summary>
    /// Proposals no longer wait for the write in flight. A leader notices a stall only by its own writes.
    /// </summary>
    internal bool IsOverdue { get; private set; }

    /// <summary>Call it after the turn's completions. Returns true if the writes have just become overdue.</summary>
    internal bool Update()
    {
        bool waits = shard.Log.InFlight > 0;
        if (!waits || _sinceNs == 0 || _durableEnd != shard.Log.DurableEnd)
        {
            Volatile.Write(ref _sinceNs, waits ? shard.Now : 0);
            (_durableEnd, IsOverdue, _isReported) = (shard.Log.DurableEnd, false, false);
            return false;
        }

        long waitedNs = shard.Now - _sinceNs;
        if (!_isReported && waitedNs >= shard.CommitStallNs && !shard.Log.IsWriteBlocked)
        {
            _isReported = true;
            shard.Options.Report(
                LogEvent.DiskStalled,
                $"disk: no log write has completed for {waitedNs / 1_000_000} ms; check the disk");
        }

        bool wasOverdue = IsOverdue;
        IsOverdue = waitedNs >= ShardContext.Nanoseconds(shard.Options.ElectionMax);
        return IsOverdue && !wasOverdue;
    }
}
