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

    /// <summary>When a write last completed.</summary>
    internal long ProgressNs { get; private set; }

    /// <summary>Call it after the turn's completions. Logs each stall once.</summary>
    internal void Update()
    {
        bool waits = shard.Log.InFlight > 0;
        ProgressNs = _durableEnd == shard.Log.DurableEnd ? ProgressNs : shard.Now;
        if (!waits || _sinceNs == 0 || _durableEnd != shard.Log.DurableEnd)
        {
            Volatile.Write(ref _sinceNs, waits ? shard.Now : 0);
            (_durableEnd, _isReported) = (shard.Log.DurableEnd, false);
            return;
        }

        long waitedNs = shard.Now - _sinceNs;
        if (!_isReported && waitedNs >= shard.CommitStallNs && !shard.Log.IsWriteBlocked)
        {
            _isReported = true;
            shard.Options.Report(
                LogEvent.DiskStalled,
                $"disk: no log write has completed for {waitedNs / 1_000_000} ms; check the disk");
        }
    }
}
