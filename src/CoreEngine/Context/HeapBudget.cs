using System;
using System.Collections.Concurrent;
using System.Runtime;
using System.Threading;
using CoreEngine.IO;
using CoreEngine.IO.Pools;
using CoreEngine.IO.Ring;

namespace CoreEngine.Context;

/// <summary>Compares the process's live heap with an engine's memory budget. Thread-safe.</summary>
/// <remarks>Only proposers consult it. Heaps differ between replicas and restarts, so applying never does.
/// Only a full collection tells live objects from garbage. One is requested only if something has been written since
/// the last, and runs in the background. A process without background collections gets one only instead of a refusal.
/// </remarks>
internal sealed class HeapBudget(long? configuredBytes)
{
    /// <summary>Up to here garbage counts as live, so measuring needs no collection. Above, caches evict.</summary>
    internal const int AmplePercent = 75;
    internal const int FullPercent = 100;

    /// <summary>The heap is measured whenever so much has been written.</summary>
    internal const int SampleBytes = 256 * 1024;

    private const int WarningPercent = 85;
    private const double SnapshotShare = 0.8;
    private const long MiB = 1024 * 1024;
    private const int WriteOverheadBytes = 128;
    private const int ForecastMs = 30_000;
    private const int EvictionWarningMs = 60_000;

    /// <summary>A shorter queue of commands counts as this long, because a burst may follow.</summary>
    private const int QueueLengthMin = 1024;

    /// <summary>The data may use one such part of the default budget, however large the application's heap.</summary>
    private const int DataParts = 8;

    /// <summary>A small heap could fill during a background collection, so its writers wait for the result.</summary>
    private const long AwaitedBytesMax = 256 * MiB;
    private const int AwaitedMsMax = 5000;

    /// <summary>Collections that look for deleted data are a second apart for each 64 MiB. While they find none, that
    /// time doubles up to a minute.</summary>
    private const long CollectedBytesPerMs = 64 * 1024;
    private const int RetryMsMax = 60_000;
    private const int WritersMs = 3000;

    /// <summary>A larger live heap leaves the collector too little space.</summary>
    private static readonly long CeilingBytes = HeapLimit.Bytes / 10 * 9;

    /// <summary>The data's share ends at this live heap. Writes continue until the next measurement, and new large
    /// arrays need whole regions of the heap.</summary>
    private static readonly long ShareCeilingBytes = CeilingBytes - (24 * MiB);

    private readonly Lock _gate = new();
    private readonly bool _isDefault = configuredBytes is null;
    private long _used;
    private long _reserved;

    /// <summary>What the typed commands that are admitted, and not yet applied, are expected to add.</summary>
    private long _inFlight;
    private long _unmeasured = SampleBytes;

    /// <summary>The smallest heap since the last full collection that this class started.</summary>
    private long _lowest;
    private long _collectedMs;
    private long _retryMs;

    /// <summary>The largest <see cref="DataBytes"/> that was seen since that collection.</summary>
    private long _mostData;

    /// <summary>The index of the full collection before that one.</summary>
    private long _previousIndex = -1;

    /// <summary>Something was written since that collection, or a writer was refused.</summary>
    private bool _isActive;

    /// <summary>A refusal for the sake of snapshots waits for that collection.</summary>
    private bool _isConfirming;
    private long _writersUntilMs;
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

    /// <summary>Whether a local caller has recently written, or tried to.</summary>
    internal bool HasWriters => NowMs < Volatile.Read(ref _writersUntilMs);

    internal string? Problem => PercentOf(Volatile.Read(ref _used) + Expected) is >= WarningPercent and var percent
        ? $"memory is at {percent}% of its budget of {Bytes / MiB} MiB, and writes that add data are refused from "
            + "100%. Delete data, or raise the heap limit or MemoryBudgetBytes. A StateMachine or OutboxStateMachine "
            + "then refuses its deletions too, unless it overrides FreesMemory"
        : null;

    internal string? EvictionProblem => NowMs < Volatile.Read(ref _evictsUntilMs)
        ? "a cache evicts entries below its SizeLimit, because a replica's memory is short. Raise the heap limit or "
            + "MemoryBudgetBytes, or lower SizeLimit"
        : null;

    internal long InFlightBytes => Volatile.Read(ref _inFlight);

    private long Expected => NowMs < _expected.UntilMs ? _expected.Bytes : 0;

    private long Coming => Expected + InFlightBytes;

    private bool IsCollecting => LastFullCollection().Index == _previousIndex;

    internal int PercentOf(long bytes) => int.CreateSaturating(100.0 * bytes / Bytes);

    /// <summary>A peer refuses its writers because this budget is full.</summary>
    internal void RecordRefusal() => Volatile.Write(ref _isActive, true);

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
            _isActive = true;
            long live = SurelyFits(bytes) ? 0 : MeasureLive(bytes);
            percent = PercentOf(live + _reserved + long.Min(bytes, long.MaxValue / 2));
            return Fits(live, bytes);
        }
    }

    /// <summary>Counts a write towards the next measurement, and returns the percentage in use.</summary>
    internal int Charge(long bytes) => PercentOf(
        Interlocked.Add(ref _unmeasured, bytes + WriteOverheadBytes) < SampleBytes
            ? Volatile.Read(ref _used)
            : Measure());

    /// <summary>What to reserve for a command until it is applied. It is 0 if the group's queue, filled with such
    /// commands, would take at most a sixteenth of the free budget.</summary>
    /// <remarks>Text doubles in memory, and the default budget also holds a snapshot's copies. Every member may admit
    /// as much as this one at the same time.</remarks>
    internal long ReservationFor(int commandBytes, int members, int queueLength)
    {
        long bytes = (long)commandBytes * (_isDefault ? 5 : 2) * int.Max(members, 1);
        return bytes * int.Max(queueLength, QueueLengthMin) <= (Bytes - Volatile.Read(ref _used)) / 16 ? 0 : bytes;
    }

    /// <summary>Counts a command as in flight, and returns the percentage that the earlier ones take.</summary>
    internal int Admit(long bytes) => PercentOf(Interlocked.Add(ref _inFlight, bytes) - bytes);

    /// <summary>Ends <see cref="Admit"/>. What was applied is first counted towards the next measurement.</summary>
    internal void Release(long bytes, bool mayBeApplied)
    {
        _ = Interlocked.Add(ref _unmeasured, mayBeApplied ? bytes : 0);
        _ = Interlocked.Add(ref _inFlight, -bytes);
    }

    /// <summary>Returns the percentage in use after an allocation that is near, and includes it in warnings.</summary>
    internal int Forecast(long bytes)
    {
        if (PercentOf(Volatile.Read(ref _used) + bytes) >= WarningPercent && bytes >= Expected)
        {
            _expected = (bytes, NowMs + ForecastMs);
        }

        return PercentOf(Volatile.Read(ref _used) + bytes);
    }

    /// <summary>Returns the bytes in use. At the budget, it is at most a sixteenth of the budget too low.</summary>
    internal long Measure() => Measure(isActive: true);

    /// <param name="isActive">Whether a write was applied or refused. Local callers count in any case.</param>
    internal long Measure(bool isActive)
    {
        lock (_gate)
        {
            bool hasWriters = Volatile.Read(ref _unmeasured) > 0;
            Volatile.Write(ref _writersUntilMs, hasWriters ? NowMs + WritersMs : _writersUntilMs);
            _isActive |= isActive || hasWriters;
            long used = Ambient.HeapBytes;
            _lowest = long.Min(_lowest, used);
            if (PercentOf(WithCopies(used) + Coming) >= AmplePercent)
            {
                bool mayBeShort = used > ShareCeilingBytes || Reaches(AmplePercent, used);
                used = mayBeShort ? long.Min(used, MeasureLive(0)) : used;
                used = ShareOf(used, used);
            }

            long needed = WithCopies(used);
            bool wasRefusing = IsLimitedByCopies && PercentOf(_used) >= FullPercent;
            bool mayRefuse = needed > used && PercentOf(needed) >= FullPercent && !wasRefusing;
            if (mayRefuse && _isActive && !_isConfirming)
            {
                // The last collection may have seen a snapshot's copies, which would then count twice.
                Collect(isUrgent: true);
                used = SurvivedBytes();
                needed = WithCopies(used);
            }

            _isConfirming = mayRefuse && IsCollecting;
            if (!_isConfirming)
            {
                IsLimitedByCopies = needed > used;
                Volatile.Write(ref _used, needed);
            }

            Volatile.Write(ref _unmeasured, 0);
            return _used;
        }
    }

    /// <summary>The live heap at the last full collection.</summary>
    internal static long SurvivedBytes() => LastFullCollection().PromotedBytes;

    /// <summary>The same, unless the heap has shrunk since.</summary>
    internal static long LiveBytes() => long.Min(Ambient.HeapBytes, SurvivedBytes());

    private static GCMemoryInfo LastFullCollection()
    {
        GCMemoryInfo blocking = GC.GetGCMemoryInfo(GCKind.FullBlocking);
        GCMemoryInfo background = GC.GetGCMemoryInfo(GCKind.Background);
        return blocking.Index > background.Index ? blocking : background;
    }

    /// <summary>Whether a heap of this size would use so much of the budget if all of it were live.</summary>
    private bool Reaches(int percent, long heap) => PercentOf(ShareOf(heap, WithCopies(heap)) + Coming) >= percent;

    /// <summary>Leaves out what the application's own objects add to the bytes that a heap needs.</summary>
    private long ShareOf(long heap, long needed) => heap > ShareCeilingBytes || CountsWholeHeap || DataBytes is null
        ? needed
        : long.Min(needed, DataParts * DataBytes());

    /// <summary>Scales the heap to fill the budget when a snapshot would reach its share of the limit.</summary>
    private long WithCopies(long heap)
    {
        long copies = _isDefault ? CopyBytes?.Invoke(heap) ?? 0 : 0;
        double peak = heap + copies;
        return copies == 0 ? heap : long.Max(heap, (long)(Bytes * peak / (SnapshotShare * HeapLimit.Bytes)));
    }

    private bool Fits(long heap, long bytes) =>
        bytes < MiB || heap + Volatile.Read(ref _reserved) <= long.Max(CeilingBytes, Bytes) - bytes;

    /// <param name="bytes">A temporary allocation that has to fit.</param>
    private long MeasureLive(long bytes)
    {
        // The runtime's own full collections serve as well as ours.
        long grown = long.Max(_lowest, SurvivedBytes()) + long.Max(Bytes / 16, MiB);
        if (Ambient.HeapBytes > grown && MayCollect(bytes))
        {
            // Most growth is young garbage, which is cheap to rule out.
            GC.Collect(1);
        }

        long heap = Ambient.HeapBytes;
        long data = DataBytes?.Invoke() ?? 0;
        _mostData = long.Max(_mostData, data);
        int percent = PercentOf(_used + Expected);
        bool hasShrunk = percent >= WarningPercent && data < _mostData - (Bytes / 128);

        // Nothing but a collection shows what the application or a state of unknown size has released.
        bool isRefusing = percent >= FullPercent || !Fits(long.Min(heap, SurvivedBytes()), bytes);
        long gapMs = long.Max(1000, heap / CollectedBytesPerMs);
        bool isOutdated = (hasShrunk || isRefusing) && NowMs - _collectedMs > long.Max(gapMs, hasShrunk ? 0 : _retryMs);
        if ((heap > grown || isOutdated) && MayCollect(bytes))
        {
            _retryMs = heap > grown || hasShrunk ? 0 : long.Min(2 * long.Max(gapMs, _retryMs), RetryMsMax);
            _mostData = data;
            Collect(isUrgent: heap > grown);
        }

        return long.Min(heap, SurvivedBytes());
    }

    /// <summary>The batch mode has no background collections, so each would stop all threads.</summary>
    private bool MayCollect(long bytes) => _isActive && (GCSettings.LatencyMode != GCLatencyMode.Batch
        || !SurelyFits(bytes) || Reaches(FullPercent, Ambient.HeapBytes));

    private void Collect(bool isUrgent)
    {
        _previousIndex = LastFullCollection().Index;
        GC.Collect(2, GCCollectionMode.Forced, blocking: false);
        if (isUrgent && Bytes <= AwaitedBytesMax)
        {
            _ = Ambient.SpinUntil(() => !IsCollecting, AwaitedMsMax);
        }

        (_lowest, _collectedMs, _isActive) = (Ambient.HeapBytes, NowMs, false);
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
