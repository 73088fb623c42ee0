using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.Simulation;

/// <summary>How a replica's disk behaves.</summary>
internal sealed record DiskTiming(long WriteMinNs = 70_000, long WriteMaxNs = 250_000, long ReadNs = 40_000)
{
    /// <summary>If not 0, writes share this throughput, and only durable ones take the time of an fsync.</summary>
    internal long BytesPerSecond { get; init; }
}

/// <summary>A ring over a simulated disk: operations end in virtual time, in any order, with seeded latency.</summary>
/// <remarks>
/// Unsafe: an operation's buffer is native memory that its owner keeps alive until the event was reaped, as with any
/// ring; it is only
/// read or written within the operation's length.
/// </remarks>
internal sealed unsafe class SimulatedRing(SimulatedDisk disk, Prng random, Func<long> clock, DiskTiming timing)
    : IIoRing
{
    /// <summary>Operations that may be in flight at once: as many as in the rings of real disks.</summary>
    private const int SlotsMax = PortableIoRing.SlotsMax;

    /// <summary>Indexed by file handle; null if closed. Handles are not reused.</summary>
    private readonly List<OpenFile?> _files = [];
    private readonly PriorityQueue<Operation, (long EndsAt, long Sequence)> _operations = new();
    private readonly Queue<Operation> _ended = new();
    private long _sequence;

    /// <summary>When a disk with a limited throughput has written what it was given.</summary>
    private long _busyUntil;

    /// <summary>Fails the write or sync that comes when the count has run down to zero. Negative: never.</summary>
    internal int FailAfter { get; set; } = -1;

    /// <summary>A write or sync has failed: nothing more may be acknowledged.</summary>
    internal bool HasFailed { get; private set; }

    /// <summary>Syncs and durable writes started.</summary>
    internal long DurableOperations { get; private set; }

    public string Description => "simulated disk; durability class power";

    /// <summary>When the next operation ends; <see cref="long.MaxValue"/> when none is in flight.</summary>
    internal long NextEnd => _ended.Count > 0 ? clock()
        : IsHeld ? long.MaxValue
        : _operations.TryPeek(out _, out (long EndsAt, long Sequence) next) ? next.EndsAt
        : long.MaxValue;

    /// <summary>Whether the disk is stalled: operations start but do not complete.</summary>
    internal bool IsHeld { get; set; }

    /// <summary>Operations in flight.</summary>
    internal int UnderWay => _operations.Count;

    /// <summary>The timing of operations that start from now on.</summary>
    internal DiskTiming Timing { get; set; } = timing;

    /// <summary>Called for every completed operation.</summary>
    internal Action<ulong, int>? Ended { get; set; }

    public IReadOnlyList<string> ListFiles() => [.. disk.Names];

    public bool TryEnqueue(in IoOp op, ulong token)
    {
        // Check before using the RNG, so that a rejected operation does not affect the run.
        if (_operations.Count + _ended.Count >= SlotsMax)
        {
            return false;
        }

        bool slow = op.Kind is IoKind.Write or IoKind.Sync or IoKind.SyncDirectory;
        long latency = slow ? random.Between(Timing.WriteMinNs, Timing.WriteMaxNs) : Timing.ReadNs;
        if (slow && Timing.BytesPerSecond > 0)
        {
            _busyUntil = long.Max(_busyUntil, clock()) + (op.Length * 1_000_000_000L / Timing.BytesPerSecond);
            bool isCached = op.Kind == IoKind.Write && (op.Flags & IoFlags.Durable) == 0;
            latency = _busyUntil - clock() + (isCached ? 0 : latency);
        }

        DurableOperations += slow ? 1 : 0;
        long sequence = _sequence++;
        _operations.Enqueue(new Operation(op, token, sequence), (clock() + latency, sequence));
        return true;
    }

    public int SubmitAndReap(Span<IoEvent> events, long timeoutNs)
    {
        int count = 0;
        while (count < events.Length && TryTakeEnded(timeoutNs != 0 && count == 0, out Operation operation))
        {
            int result = Perform(operation.Op);
            events[count++] = new IoEvent(operation.Token, result);
            Ended?.Invoke(operation.Token, result);
        }

        return count;
    }

    public void Wake()
    {
        // The simulator runs every loop that has work, so no loop needs waking.
    }

    /// <summary>Some write is in flight.</summary>
    internal bool IsWriting => _operations.UnorderedItems.Any(static item => item.Element.Op.Kind == IoKind.Write);

    /// <summary>The power fails: durable writes in flight are torn, everything else about them is forgotten.</summary>
    internal void PowerCut()
    {
        foreach (Operation operation in InOrder())
        {
            IoOp op = operation.Op;
            if (op.Kind == IoKind.Write && Find(op) is { IsReadOnly: false } file)
            {
                file.File.Tear(op.Offset, new ReadOnlySpan<byte>((void*)op.Buffer, op.Length), random);
            }
        }

        _operations.Clear();
        disk.PowerCut(random);
    }

    /// <summary>Simulates a process crash: some in-flight operations complete, in submission order.</summary>
    internal void Kill()
    {
        foreach (Operation operation in InOrder())
        {
            if (operation.Op.Kind == IoKind.Write && random.Chance(1, 2))
            {
                _ = Perform(operation.Op);
            }
        }

        _operations.Clear();
    }

    /// <summary>Discards all in-flight operations without completing any.</summary>
    internal void Abandon()
    {
        _operations.Clear();
        _ended.Clear();
    }

    /// <summary>Completes in-flight operations, as any ring does, without reporting them.</summary>
    /// <remarks>Reads are skipped, because nothing would use their results.</remarks>
    public void Dispose()
    {
        foreach (Operation operation in (List<Operation>)[.. _ended, .. InOrder()])
        {
            if (operation.Op.Kind != IoKind.Read)
            {
                _ = Perform(operation.Op);
            }
        }

        Abandon();
    }

    private List<Operation> InOrder() =>
        [.. _operations.UnorderedItems.Select(static item => item.Element).OrderBy(static item => item.Sequence)];

    /// <summary>Completes one write although the disk is stalled. It is reported first in the next turn.</summary>
    /// <param name="place">Its index among the in-flight writes, in submission order.</param>
    internal void EndWrite(int place)
    {
        Invariant.Holds(IsHeld);
        List<Operation> writes = InOrder().FindAll(static operation => operation.Op.Kind == IoKind.Write);
        Operation chosen = writes[place];
        _ = _operations.Remove(chosen, out _, out _);
        _ended.Enqueue(chosen);
    }

    private bool TryTakeEnded(bool blocking, out Operation taken)
    {
        if (_ended.TryDequeue(out taken))
        {
            return true;
        }

        // Recovery blocks on the ring while nothing else runs, so its operations complete immediately.
        if (_operations.Count == 0 || (!blocking && NextEnd > clock()))
        {
            taken = default;
            return false;
        }

        taken = _operations.Dequeue();
        return true;
    }

    private int Perform(in IoOp op)
    {
        bool writes = op.Kind is IoKind.Write or IoKind.Sync or IoKind.Zero or IoKind.SyncDirectory;
        if (writes && FailAfter >= 0 && FailAfter-- == 0)
        {
            HasFailed = true;
            return -Errno.Io;
        }

        return op.Kind switch
        {
            IoKind.Open => Open(op),
            IoKind.Rename => disk.Rename(op.Path!, op.TargetPath!) ? 0 : -Errno.NoEntry,
            IoKind.Delete => disk.Delete(op.Path!) ? 0 : -Errno.NoEntry,
            IoKind.SyncDirectory => SyncNames(),
            _ => Find(op) is not { } file || (file.IsReadOnly && op.Kind is IoKind.Write or IoKind.Zero)
                ? -Errno.BadFile
                : OnFile(op, file.File),
        };
    }

    /// <summary>The file that an operation names; null when there is none.</summary>
    private OpenFile? Find(in IoOp op) => op.File >= 0 && op.File < _files.Count ? _files[op.File] : null;

    private int OnFile(in IoOp op, SimulatedFile file)
    {
        switch (op.Kind)
        {
            case IoKind.Close:
                _files[op.File] = null;
                return 0;
            case IoKind.Read:
                return disk.Faults.TakeReadFailure()
                    ? -Errno.Io
                    : file.Read(op.Offset, new Span<byte>((void*)op.Buffer, op.Length));
            case IoKind.Write or IoKind.Zero when !disk.TryGrow(file, op.Offset + op.Length):
                return -Errno.NoSpace;
            case IoKind.Write:
                return Write(op, file);
            case IoKind.Sync:
                file.Sync();
                return 0;
            case IoKind.Zero:
                return Zero(op, file);
            default:
                return -Errno.Invalid;
        }
    }

    private int Write(in IoOp op, SimulatedFile file)
    {
        var source = new ReadOnlySpan<byte>((void*)op.Buffer, op.Length);
        if ((op.Flags & IoFlags.Durable) != 0 && disk.IsLying)
        {
            file.PretendDurably(op.Offset, source);
        }
        else if ((op.Flags & IoFlags.Durable) != 0)
        {
            WriteByFate(op.Offset, source, file);
        }
        else
        {
            file.Write(op.Offset, source);
        }

        return op.Length;
    }

    private void WriteByFate(long offset, ReadOnlySpan<byte> source, SimulatedFile file)
    {
        switch (disk.Faults.TakeFate())
        {
            case WriteFate.Lost:
                disk.Faults.Lost = (disk.SegmentOf(file), offset, source.Length);
                break;
            case WriteFate.Misdirected:
                disk.Faults.Lost = (disk.SegmentOf(file), offset, source.Length);
                long pages = long.Max(1, offset / SimulatedFile.PageBytes);
                file.WriteDurably(disk.Faults.Amount % pages * SimulatedFile.PageBytes, source);
                break;
            default:
                file.WriteDurably(offset, source);
                break;
        }
    }

    private int Zero(in IoOp op, SimulatedFile file)
    {
        long grown = long.Max(0, op.Offset + op.Length - file.Length);
        if ((disk.RecyclesWhenFull ? grown : op.Length) > disk.BytesFree)
        {
            return -Errno.NoSpace;
        }

        disk.BytesFree -= disk.BytesFree == long.MaxValue ? 0 : grown;
        file.Zero(op.Offset, op.Length);
        return op.Length;
    }

    private int SyncNames()
    {
        disk.SyncNames();
        return 0;
    }

    private int Open(in IoOp op)
    {
        SimulatedFile? file = disk.Find(op.Path!);
        if (file is null && (op.Flags & IoFlags.Create) == 0)
        {
            return -Errno.NoEntry;
        }

        _files.Add(new OpenFile(file ?? disk.Create(op.Path!), (op.Flags & IoFlags.ReadOnly) != 0));
        return _files.Count - 1;
    }

    private sealed record OpenFile(SimulatedFile File, bool IsReadOnly);

    private readonly record struct Operation(IoOp Op, ulong Token, long Sequence);
}
