using System;
using System.Threading;
using CoreEngine.Cli.KeyValue;

namespace CoreEngine.Cli.Server;

/// <summary>Divides the heap among data and connections, and refuses writes that would not fit.</summary>
/// <remarks>
/// Writes are checked before they are proposed, never when they are applied: heaps differ between replicas and between
/// restarts, and applying must give the same result everywhere. Thread-safe.
/// </remarks>
internal sealed class MemoryBudget
{
    private const long MiB = 1024 * 1024;

    /// <summary>For the engine's queues, caches and snapshot buffers.</summary>
    private const long EngineBytes = 48 * MiB;
    private const long LinkBytes = 12 * MiB;

    /// <summary>Slabs hold up to 1.5 times the data, and a snapshot in progress may copy all of them.</summary>
    private const int HeapPerDataByte = 3;
    private const long HeapPerConnection = MiB / 2;

    /// <summary>For commands and for replies each. Growing and copying buffers takes up to three times that.</summary>
    private const int HeapPerTransferByte = 32;

    private readonly KeyValueStore _store;
    private readonly long _heapBytes;

    /// <summary>False if the store's own replicated limit is reached first.</summary>
    private readonly bool _isBinding;

    /// <summary>Bytes of admitted writes that are still in flight.</summary>
    private long _reserved;
    private long _inputBytes;
    private long _refusals;

    /// <summary>The store may grow to this size before the heap is measured again.</summary>
    private long _measuredUpTo;

    /// <param name="heapBytes">The most that the managed heap can hold.</param>
    /// <param name="dataBytesMax">The operator's limit on keys and values; null derives it from the heap.</param>
    /// <param name="links">Peers times shards.</param>
    internal MemoryBudget(KeyValueStore store, long heapBytes, long? dataBytesMax, int links = 0)
    {
        _store = store;
        _heapBytes = heapBytes;
        long free = heapBytes - EngineBytes - (links * LinkBytes);
        DataBytesMax = long.Clamp(dataBytesMax ?? free / HeapPerDataByte, MiB, store.BytesMax);
        _isBinding = DataBytesMax < store.BytesMax;
        ConnectionsMax = int.CreateSaturating(heapBytes / HeapPerConnection);
        LargeCommands = new TransferBudget(heapBytes / HeapPerTransferByte);
        LargeReplies = new TransferBudget(heapBytes / HeapPerTransferByte);
    }

    /// <summary>The limit on keys and values, counted as in <see cref="KeyValueStore.ChargedBytes"/>.</summary>
    internal long DataBytesMax { get; }

    /// <summary>What this replica can hold now. It is less than the limit if something else fills the heap.</summary>
    internal long Capacity =>
        _isBinding && !CanGrowStore() ? long.Min(_store.ChargedBytes, DataBytesMax) : DataBytesMax;

    /// <summary>The other member with the least capacity, or null.</summary>
    internal PeerCapacity? Smallest { get; set; }

    /// <summary>The limit that writes must meet.</summary>
    internal long ClusterBytesMax => long.Min(DataBytesMax, Smallest?.Bytes ?? long.MaxValue);

    /// <summary>How many writes did not fit.</summary>
    internal long Refusals => Volatile.Read(ref _refusals);

    /// <summary>Measures the heap in use. Tests replace it, because they share their heap with other tests.</summary>
    internal required Func<long> HeapInUse { get; init; }

    /// <summary>How many connections' buffers fit.</summary>
    internal int ConnectionsMax { get; }

    internal TransferBudget LargeCommands { get; }

    internal TransferBudget LargeReplies { get; }

    /// <summary>The input that all connections together may read ahead.</summary>
    internal long InputBytesMax => long.Min(_heapBytes / 16, 256 * MiB);

    internal bool IsInputFull => Volatile.Read(ref _inputBytes) >= InputBytesMax;

    /// <summary>Whether a connection that holds this much may read further ahead. If others have used up the limit,
    /// it still gets a small share, from a reserve of a quarter of the limit.</summary>
    internal bool MayReadAhead(long held) =>
        !IsInputFull || (held < InputBytesMax / 16 && Volatile.Read(ref _inputBytes) < InputBytesMax / 4 * 5);

    /// <summary>Sets how many bytes a connection has read ahead.</summary>
    internal void HoldInput(long bytes, ref long held)
    {
        if (bytes != held)
        {
            Interlocked.Add(ref _inputBytes, bytes - held);
            held = bytes;
        }
    }

    /// <summary>Also checks the store's own limit, which would otherwise refuse only some of the writes.</summary>
    internal bool TryReserveTransaction(int bytes, ref long held) =>
        bytes == 0 || (_store.HasRoom(bytes) && TryReserve(bytes, ref held));

    /// <summary>Reserves space for a write, if there is any.</summary>
    /// <param name="bytes">The size of the command's arguments.</param>
    /// <param name="held">The caller's total, to <see cref="Release"/> when its writes have completed.</param>
    internal bool TryReserve(int bytes, ref long held)
    {
        long limit = ClusterBytesMax;
        if (limit >= _store.BytesMax)
        {
            return true;
        }

        int charge = KeyValueStore.ChargeOf(bytes);
        if (Interlocked.Add(ref _reserved, charge) + _store.ChargedBytes > limit || (_isBinding && !CanGrowStore()))
        {
            Interlocked.Increment(ref _refusals);
            Interlocked.Add(ref _reserved, -charge);
            return false;
        }

        held += charge;
        return true;
    }

    /// <summary>Ends a caller's reservations.</summary>
    internal void Release(ref long held)
    {
        if (held > 0)
        {
            Interlocked.Add(ref _reserved, -held);
            held = 0;
        }
    }

    /// <summary>The document shares the heap, so the store's own size is not enough to go by.</summary>
    private bool CanGrowStore()
    {
        long size = _store.ChargedBytes;
        long measured = Volatile.Read(ref _measuredUpTo);
        if (size > measured && HeapInUse() > _heapBytes / 4 * 3)
        {
            return false;
        }

        if (size > measured || size + (2 * MiB) < measured)
        {
            Volatile.Write(ref _measuredUpTo, size + MiB);
        }

        return true;
    }
}
