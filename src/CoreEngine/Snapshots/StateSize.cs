using System.Threading;
using CoreEngine.Apply;
using CoreEngine.Context;

namespace CoreEngine.Snapshots;

/// <summary>Estimates the size of a state's next snapshot. Any thread reads it.</summary>
/// <param name="machine">Null unless it is typed.</param>
internal sealed class StateSize(ITypedMachine? machine)
{
    private long _capturedCommandBytes;
    private long _announcedBytes;
    private long _capturedAllocatedBytes;
    private long _capturedHeapBytes = machine is null ? 0 : HeapBudget.LiveBytes();

    /// <summary>The size in the newest snapshot; an upper bound while one is taken, and after one has failed.</summary>
    internal long Bytes { get; set; }

    /// <summary>What may have been added since. The log is no measure of it, because it is compressed.</summary>
    internal long Growth => long.Max(CommandBytes - _capturedCommandBytes, Volatile.Read(ref _announcedBytes));

    private long CommandBytes => machine?.CommandBytes ?? 0;

    private long AllocatedBytes => machine?.AllocatedBytes ?? 0;

    /// <summary>Like <see cref="Growth"/>, but also for commands that add more than they carry. The state has gained no
    /// more than they allocated, nor than the heap has gained. Its strings take twice their JSON.</summary>
    internal long GrowthIn(long heap) =>
        long.Max(Growth, long.Min(AllocatedBytes - _capturedAllocatedBytes, heap - _capturedHeapBytes) / 2);

    /// <summary>Any thread: the application says what its next command adds, which can exceed the command.</summary>
    internal void Announce(int bytes) => Interlocked.Add(ref _announcedBytes, bytes);

    /// <summary>The state is being captured, or has been replaced.</summary>
    internal void Cover()
    {
        long heap = machine is null ? 0 : HeapBudget.LiveBytes();
        Bytes += GrowthIn(heap);
        (_capturedCommandBytes, _capturedAllocatedBytes, _capturedHeapBytes) = (CommandBytes, AllocatedBytes, heap);
        ForgetAnnounced();
    }

    internal void ForgetAnnounced() => Volatile.Write(ref _announcedBytes, 0);
}
