using System;
using System.Text;
using CoreEngine.Model;

namespace CoreEngine.IO.Ring;

/// <summary>Tracks the file operations in flight on an io_uring, and builds their submission entries.</summary>
/// <remarks>Owner's thread only. Each slot has at most one entry with the kernel at a time.</remarks>
internal sealed class UringSlots : IDisposable
{
    internal const int Count = 256;

    private const int PathBytes = 256;
    private const int ZeroChunkBytes = 256 * 1024;
    private const int GenerationShift = 32;

    private readonly RingDirectory _directory;
    private readonly AlignedSlab _zeroes = new(ZeroChunkBytes);

    /// <summary>Two zero-terminated paths per slot.</summary>
    private readonly AlignedSlab _paths = new(Count * 2 * PathBytes);
    private readonly Slot[] _slots = new Slot[Count];

    /// <summary>A stack of free slots.</summary>
    private readonly int[] _free = new int[Count];

    /// <summary>A circular queue of slots that are not yet submitted.</summary>
    private readonly int[] _pending = new int[Count];
    private int _freeCount = Count;
    private int _pendingHead;
    private int _pendingCount;

    internal UringSlots(RingDirectory directory)
    {
        _directory = directory;
        for (int i = 0; i < Count; i++)
        {
            _free[i] = i;
        }
    }

    /// <summary>Sets the initial generation of every slot, before any is in use.</summary>
    internal void StartGenerationsAt(uint start) => Array.Fill(_slots, new Slot { Generation = start });

    /// <summary>Takes a slot; false if none is free.</summary>
    internal bool TryTake(in IoOp op, ulong token)
    {
        if (_freeCount == 0)
        {
            return false;
        }

        int slotId = _free[--_freeCount];
        ref Slot slot = ref _slots[slotId];
        slot.Op = op;
        slot.Token = token;
        slot.Done = 0;
        slot.Generation = unchecked(slot.Generation + 1);
        slot.IsBuffered = false;
        _pending[(_pendingHead + _pendingCount) % Count] = slotId;
        _pendingCount++;
        return true;
    }

    /// <summary>The next operation to start.</summary>
    internal bool TryNext(out UringEntry entry)
    {
        if (_pendingCount == 0)
        {
            entry = default;
            return false;
        }

        int slotId = _pending[_pendingHead];
        _pendingHead = (_pendingHead + 1) % Count;
        _pendingCount--;
        entry = EntryOf(slotId);
        return true;
    }

    /// <summary>Finds a completion's slot; false if its generation is stale.</summary>
    internal bool TryFind(ulong userData, out int slotId)
    {
        slotId = unchecked((int)userData);
        return slotId is >= 0 and < Count && _slots[slotId].Generation == (uint)(userData >> GenerationShift);
    }

    internal IoOp OpOf(int slotId) => _slots[slotId].Op;

    /// <summary>Frees a slot; returns its token.</summary>
    internal ulong Release(int slotId)
    {
        ref Slot slot = ref _slots[slotId];
        slot.Op = default;
        slot.Generation = unchecked(slot.Generation + 1);
        _free[_freeCount++] = slotId;
        return slot.Token;
    }

    /// <summary>
    /// Handles a completion. Returns true if the operation needs another entry; otherwise <paramref name="result"/> is
    /// its final result. A short or failed durable write is never continued.
    /// </summary>
    internal bool TryContinue(int slotId, ref int result, out UringEntry entry)
    {
        ref Slot slot = ref _slots[slotId];
        bool continues = slot.Op.Kind switch
        {
            IoKind.Open => MustOpenAgain(ref slot, result),
            IoKind.Read => Advance(ref slot, ref result, mayEnd: true),
            IoKind.Write when (slot.Op.Flags & IoFlags.Durable) != 0 => MustSync(ref slot, ref result),
            IoKind.Sync when slot.Done > 0 => EndWrite(in slot, ref result),
            IoKind.Zero when (slot.Op.Flags & IoFlags.MayAllocate) != 0 => MustWriteZeroes(ref slot, ref result),
            IoKind.Write or IoKind.Zero => Advance(ref slot, ref result, mayEnd: false),
            _ => false,
        };
        entry = continues ? EntryOf(slotId) : default;
        return continues;
    }

    public void Dispose()
    {
        _paths.Free();
        _zeroes.Free();
    }

    private static bool EndWrite(in Slot slot, ref int result)
    {
        if (result == 0)
        {
            result = slot.Done;
        }

        return false;
    }

    private static bool MustWriteZeroes(ref Slot slot, ref int result)
    {
        slot.Op = slot.Op with { Flags = slot.Op.Flags & ~IoFlags.MayAllocate };
        result = result == 0 ? slot.Op.Length : result;
        return IoExecutor.CannotAllocate(-result);
    }

    /// <summary>Continues after a partial transfer. Only a read may end early, at the end of the file.</summary>
    private static bool Advance(ref Slot slot, ref int result, bool mayEnd)
    {
        if (mayEnd && result == -Errno.Interrupted)
        {
            return true;
        }

        if (result <= 0)
        {
            int ended = mayEnd ? slot.Done : -Errno.Io;
            result = result < 0 ? result : slot.Op.Length == 0 ? 0 : ended;
            return false;
        }

        slot.Done += result;
        result = slot.Done;
        return slot.Done < slot.Op.Length;
    }

    /// <summary>Without RWF_DSYNC, a complete durable write continues as an fdatasync.</summary>
    private bool MustSync(ref Slot slot, ref int result)
    {
        if (Advance(ref slot, ref result, mayEnd: false))
        {
            return true;
        }

        if (result < 0 || _directory.Executor.HasWriteSync)
        {
            return false;
        }

        slot.Op = slot.Op with { Kind = IoKind.Sync };
        return true;
    }

    private bool MustOpenAgain(ref Slot slot, int result)
    {
        _ = _directory.Executor.ModeOf(slot.Op.Flags, out bool isDirect);
        if (result == -Errno.Invalid && isDirect && !slot.IsBuffered)
        {
            slot.IsBuffered = true;
            return true;
        }

        return result == -Errno.Interrupted;
    }

    private UringEntry EntryOf(int slotId)
    {
        ref Slot slot = ref _slots[slotId];
        IoOp op = slot.Op;
        var entry = new UringEntry
        {
            UserData = ((ulong)slot.Generation << GenerationShift) | (uint)slotId,
            Flags = (op.Flags & IoFlags.Background) != 0 ? UringEntry.Async : (byte)0,
            File = op.File,
        };
        switch (op.Kind)
        {
            case IoKind.Read or IoKind.Write:
                bool isDurable = op.Kind == IoKind.Write && (op.Flags & IoFlags.Durable) != 0;
                entry.Op = op.Kind == IoKind.Read ? UringOp.Read : UringOp.Write;
                entry.Address = (ulong)(op.Buffer + slot.Done);
                entry.Length = (uint)(op.Length - slot.Done);
                entry.Offset = (ulong)(op.Offset + slot.Done);
                entry.OpFlags = isDurable && _directory.Executor.HasWriteSync ? NativeMethods.WriteDataSync : 0u;
                break;
            case IoKind.Zero when (op.Flags & IoFlags.MayAllocate) != 0:
                // The length goes into the address field, and the mode into the length field.
                entry.Op = UringOp.Allocate;
                entry.Address = (ulong)op.Length;
                entry.Offset = (ulong)op.Offset;
                break;
            case IoKind.Zero:
                // Small chunks, so that a foreground write waits for at most one.
                entry.Op = UringOp.Write;
                entry.Address = (ulong)_zeroes.Address;
                entry.Length = (uint)int.Min(ZeroChunkBytes, op.Length - slot.Done);
                entry.Offset = (ulong)(op.Offset + slot.Done);
                break;
            case IoKind.Sync:
                entry.Op = UringOp.Sync;
                entry.OpFlags = UringEntry.DataSync;
                break;
            case IoKind.SyncDirectory:
                entry.Op = UringOp.Sync;
                entry.File = _directory.File;
                break;
            case IoKind.Close:
                entry.Op = UringOp.Close;
                break;
            default:
                AddPaths(slotId, in op, slot.IsBuffered, ref entry);
                break;
        }

        return entry;
    }

    private void AddPaths(int slotId, in IoOp op, bool isBuffered, ref UringEntry entry)
    {
        entry.File = _directory.File;
        entry.Address = (ulong)PathOf(2 * slotId, op.Path!);
        switch (op.Kind)
        {
            case IoKind.Open:
                int mode = _directory.Executor.ModeOf(op.Flags, out _);
                entry.Op = UringOp.OpenAt;
                entry.Length = IoExecutor.FileMode;
                entry.OpFlags = (uint)(isBuffered ? mode & ~NativeMethods.OpenDirect : mode);
                break;
            case IoKind.Rename:
                entry.Op = UringOp.RenameAt;
                entry.Length = (uint)_directory.File;
                entry.Offset = (ulong)PathOf((2 * slotId) + 1, op.TargetPath!);
                break;
            default:
                Invariant.Holds(op.Kind == IoKind.Delete);
                entry.Op = UringOp.UnlinkAt;
                break;
        }
    }

    /// <summary>Copies a path to memory that the kernel can read.</summary>
    private nint PathOf(int index, string path)
    {
        Span<byte> target = _paths.Slice(index * PathBytes, PathBytes);

        // The engine chooses all file names, so a longer one is a bug, not bad input.
        Invariant.Holds(Encoding.UTF8.GetByteCount(path) < PathBytes);
        int written = Encoding.UTF8.GetBytes(path, target);
        target[written] = 0;
        return _paths.Address + (index * PathBytes);
    }

    private struct Slot
    {
        internal IoOp Op;
        internal ulong Token;
        internal uint Generation;

        /// <summary>Bytes transferred so far by a read, a write or zeroing.</summary>
        internal int Done;

        /// <summary>The file system rejected O_DIRECT, so the open is retried without it.</summary>
        internal bool IsBuffered;
    }
}
