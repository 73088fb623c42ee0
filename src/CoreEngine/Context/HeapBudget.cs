using System;
using System.Collections.Concurrent;
using System.Threading;
using CoreEngine.IO;
using CoreEngine.IO.Pools;
using CoreEngine.IO.Ring;

namespace CoreEngine.Context;

/// <summary>Compares the process's live heap with an engine's memory budget. Thread-safe.</summary>
/// <remarks>Only proposers consult it. Heaps differ between replicas and restarts, so applying never does.</remarks>
internal sealed class HeapBudget(long? configuredBytes)
{
    /// <summary>Up to here garbage counts as live, so measuring needs no collection. Above, caches evict.</summary>
    internal const int AmplePercent = 75;
    internal const int FullPercent = 100;

    private const int WarningPercent = 85;
    private const double SnapshotShare = 0.8;
    private const long MiB = 1024 * 1024;
    private const long SampleBytes = 256 * 1024;
    private const int WriteOverheadBytes = 128;
    private const int ForecastMs = 30_000;
    private const int EvictionWarningMs = 60_000;

    /// <summary>The data may use one such part of the default budget, however large the application's heap.</summary>
    private const int DataParts = 8;

    /// <summary>A small heap could fill during a background collection; a large one would pause for too long.</summary>
    private const long BlockingBytesMax = 256 * MiB;

    /// <summary>While memory is short, a collection looks for deleted data: once a second for each 64 MiB.</summary>
    private const long CollectedBytesPerMs = 64 * 1024;

    /// <summary>A larger live heap leaves the collector too little space.</summary>
    private static readonly long CeilingBytes = HeapLimit.Bytes / 10 * 9;

    /// <summary>The data's share ends at this live heap. Writes continue until the next measurement, and new large
    /// arrays need whole regions of the heap.</summary>
    private static readonly long ShareCeilingBytes = CeilingBytes - (24 * MiB);

    private readonly Lock _gate = new();
    private readonly bool _isDefault = configuredBytes is null;
    private long _used;
    private long _reserved;
    private long _unmeasured = SampleBytes;

    /// <summary>The smallest heap since the last full collection that this class started.</summary>
    private long _lowest;
    private long _collectedMs;
    private long _evictsUntilMs;

    /// <summary>The largest recent forecast. No refusal reads it, so a torn read is harmless.</summary>
    private (long Bytes, long UntilMs) _expected;

    internal static long NowMs => MonotonicClock.Now() / 1_000_000;

    /// <summary>The default leaves space for tables that double, snapshots, recovery and the collector.</summary>
    internal long Bytes { get; } =
        configuredBytes ?? (HeapLimit.Bytes / 2) + long.Min(HeapLimit.Bytes / 8, 32 * MiB);

    /// <summary>Estimates the heap that the engine's data takes.</summary>
    internal Func<long>? DataBytes { get; set; }

    /// <summary>Estimates the further heap that snapshots will take, given the present one.</summary>
    internal Func<long, long>? CopyBytes { get; set; }

    /// <summary>The last measurement was raised to leave space for snapshots.</summary>
    internal bool IsLimitedByCopies { get; private set; }

    /// <summary>The operator chose the budget, or it also guards data that <see cref="DataBytes"/> omits.</summary>
    internal bool CountsWholeHeap { get; set; } = configuredBytes is not null;

    /// <summary>The peers that recently reported a full budget, and when.</summary>
    internal ConcurrentDictionary<uint, (int Percent, long AtMs)> FullPeers { get; } = new();

    /// <summary>Saves writers from enumerating <see cref="FullPeers"/>.</summary>
    internal bool HasFullPeers { get; set; }

    internal string? Problem => PercentOf(Volatile.Read(ref _used) + Expected) is >= WarningPercent and var percent
        ? $"memory is at {percent}% of its budget of {Bytes / MiB} MiB, and writes that add data are refused from "
            + "100%. Delete data, or raise the heap limit or MemoryBudgetBytes"
        : null;

    internal string? EvictionProblem => NowMs < Volatile.Read(ref _evictsUntilMs)
        ? "a cache evicts entries below its SizeLimit, because a replica's memory is short. Raise the heap limit or "
            + "MemoryBudgetBytes, or lower SizeLimit"
        : null;

    private long Expected => NowMs < _expected.UntilMs ? _expected.Bytes : 0;

    internal int PercentOf(long bytes) => int.CreateSaturating(100.0 * bytes / Bytes);

    internal void RecordEviction() => Volatile.Write(ref _evictsUntilMs, NowMs + EvictionWarningMs);

    /// <summary>Whether a temporary allocation fits even if nothing is garbage.</summary>
    internal bool SurelyFits(long bytes) => Fits(Ambient.HeapBytes, bytes);

    /// <summary>Whether a temporary allocation fits. It may exceed the budget, so that a full replica serves reads.
    /// </summary>
    /// <param name="percent">If not, the percentage that would be in use.</param>
    internal bool Fits(long bytes, out int percent)
    {
        lock (_gate)
        {
            long live = SurelyFits(bytes) ? 0 : MeasureLive(isShort: true);
            percent = PercentOf(live + _reserved + long.Min(bytes, long.MaxValue / 2));
            return Fits(live, bytes);
        }
    }

    /// <summary>Counts a write towards the next measurement, and returns the percentage in use.</summary>
    internal int Charge(long bytes) => PercentOf(
        Interlocked.Add(ref _unmeasured, bytes + WriteOverheadBytes) < SampleBytes
            ? Volatile.Read(ref _used)
            : Measure());

    /// <summary>Returns the percentage in use after an allocation that is near, and includes it in warnings.</summary>
    internal int Forecast(long bytes)
    {
        if (PercentOf(Volatile.Read(ref _used) + bytes) >= WarningPercent && bytes >= Expected)
        {
            _expected = (bytes, NowMs + ForecastMs);
        }

        return PercentOf(Volatile.Read(ref _used) + bytes);
    }

    /// <summary>Returns the bytes in use. Near the budget, it is at most a sixteenth of the budget too low.</summary>
    internal long Measure()
    {
        lock (_gate)
        {
            long used = Ambient.HeapBytes;
            _lowest = long.Min(_lowest, used);
            long needed = WithCopies(used);
            if (PercentOf(needed + Expected) >= AmplePercent)
            {
                long share = CountsWholeHeap || DataBytes is null ? needed : DataParts * DataBytes();
                if (used > ShareCeilingBytes || PercentOf(share + Expected) >= AmplePercent)
                {
                    used = long.Min(used, MeasureLive(isShort: PercentOf(_used + Expected) >= WarningPercent));
                }

                used = used > ShareCeilingBytes ? used : long.Min(used, share);
            }

            needed = WithCopies(used);
            bool wasRefusing = IsLimitedByCopies && PercentOf(_used) >= FullPercent;
            if (needed > used && PercentOf(needed) >= FullPercent && !wasRefusing)
            {
                // The last collection may have seen a snapshot's copies, which would then count twice.
                GC.Collect();
                used = SurvivedBytes();
                needed = WithCopies(used);
            }

            IsLimitedByCopies = needed > used;
            Volatile.Write(ref _used, needed);
            Volatile.Write(ref _unmeasured, 0);
            return needed;
        }
    }

    /// <summary>The live heap at the last full collection.</summary>
    internal static long SurvivedBytes()
    {
        GCMemoryInfo blocking = GC.GetGCMemoryInfo(GCKind.FullBlocking);
        GCMemoryInfo background = GC.GetGCMemoryInfo(GCKind.Background);
        return (blocking.Index > background.Index ? blocking : background).PromotedBytes;
    }

    /// <summary>Scales the heap to fill the budget when a snapshot would reach its share of the limit.</summary>
    private long WithCopies(long heap)
    {
        long copies = CountsWholeHeap && _isDefault ? CopyBytes?.Invoke(heap) ?? 0 : 0;
        double peak = heap + copies;
        return copies == 0 ? heap : long.Max(heap, (long)(Bytes * peak / (SnapshotShare * HeapLimit.Bytes)));
    }

    private bool Fits(long heap, long bytes) =>
        bytes < MiB || heap + Volatile.Read(ref _reserved) <= long.Max(CeilingBytes, Bytes) - bytes;

    private long MeasureLive(bool isShort)
    {
        long grown = _lowest + long.Max(Bytes / 16, MiB);
        if (Ambient.HeapBytes > grown)
        {
            // Most growth is young garbage, which is cheap to rule out.
            GC.Collect(1);
        }

        long heap = Ambient.HeapBytes;
        bool isOutdated = isShort && NowMs - _collectedMs > long.Max(1000, heap / CollectedBytesPerMs);
        if (heap > grown || isOutdated)
        {
            GC.Collect(2, GCCollectionMode.Forced, blocking: heap > grown && Bytes <= BlockingBytesMax);
            (_lowest, _collectedMs) = (Ambient.HeapBytes, NowMs);
        }

        return long.Min(heap, SurvivedBytes());
    }

    /// <summary>Keeps concurrent calls from counting on the same free memory. Thread-safe.</summary>
    /// <param name="budget">Null if anything fits.</param>
    internal sealed class Reservation(HeapBudget? budget) : IDisposable
    {
        private const long Disposed = -1;

        private long _bytes;
        private int _percent;

        /// <summary>The percentage that a refused allocation would have used.</summary>
        internal int Percent => _percent;

        public void Dispose()
        {
            if (Interlocked.Exchange(ref _bytes, Disposed) is > 0 and long held)
            {
                _ = Interlocked.Add(ref budget!._reserved, -held);
            }
        }

        /// <summary>Call it once. It fails after disposal, which a cancelled read can outlive.</summary>
        internal bool TryTake(long bytes)
        {
            if (budget is null)
            {
                return true;
            }

            lock (budget._gate)
            {
                bool fits = budget.Fits(bytes, out _percent) && Interlocked.CompareExchange(ref _bytes, bytes, 0) == 0;
                _ = Interlocked.Add(ref budget._reserved, fits ? bytes : 0);
                return fits;
            }
        }
    }
}
