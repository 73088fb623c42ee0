using System;
using System.Runtime.InteropServices;
using CoreEngine.Model;

namespace CoreEngine.IO.Ring;

/// <summary>Changes an entry before submission; tests use it to shorten sends and fail receives.</summary>
internal delegate void EntryRewriter(ref UringEntry entry);

/// <summary>Socket I/O on an io_uring, with registered files and multishot receives into provided buffers.</summary>
/// <remarks>
/// Owner's thread only. A slot has a generation and is reused only after all its entries complete, so a late completion
/// cannot affect another socket. Entries are submitted in the same system call as disk I/O.
/// </remarks>
internal sealed class UringNetwork
{
    /// <summary>The limit on attached sockets.</summary>
    internal const int SlotsMax = 256;

    private const ulong Mark = 1ul << 31;
    private const int KindShift = 16;
    private const int GenerationShift = 32;
    private const uint Receiving = 1;
    private const uint Sending = 2;
    private const uint Cancelling = 3;

    private readonly UringIoRing _ring;
    private readonly UringBuffers[] _groups;
    private readonly int[] _starved;
    private readonly Slot[] _slots = new Slot[SlotsMax];

    /// <summary>A stack of free slots.</summary>
    private readonly int[] _free = new int[SlotsMax];
    private int _freeCount;
    private UringQueues? _bound;

    /// <summary>Keeps the buffers alive while the kernel may write to them; held from binding to closing.</summary>
    private GCHandle _root;

    internal UringNetwork(UringIoRing ring, UringBuffers[] groups)
    {
        _ring = ring;
        _groups = groups;
        _starved = new int[groups.Length];
        for (int i = SlotsMax - 1; i >= 0; i--)
        {
            _free[_freeCount++] = i;
        }
    }

    /// <summary>Sockets that are attached or still detaching.</summary>
    internal int Attached => SlotsMax - _freeCount;

    /// <summary>Completions that matched no socket. Nonzero indicates a bug.</summary>
    internal long Strays { get; private set; }

    internal EntryRewriter? Rewriter { get; set; }

    /// <summary>Whether a completion belongs to a socket.</summary>
    internal static bool Owns(ulong userData) => (userData & Mark) != 0;

    /// <summary>Registers a socket. The caller keeps its descriptor open until <see cref="Detach"/>.</summary>
    /// <param name="file">A connected stream socket in blocking mode.</param>
    /// <param name="group">The buffer group that it receives into.</param>
    /// <param name="slotId">The socket's slot, for later calls.</param>
    /// <returns>False if no slot is free or the kernel refuses the file.</returns>
    internal bool TryAttach(int file, int group, IUringSocket socket, out int slotId)
    {
        Bind();
        slotId = -1;
        if (_freeCount == 0 || _bound!.SetFile(_free[_freeCount - 1], file) != 1)
        {
            return false;
        }

        slotId = _free[--_freeCount];
        ref Slot slot = ref _slots[slotId];
        Invariant.Holds(slot.Socket is null);
        Invariant.Holds(slot.InFlight == 0);
        slot = new Slot { Socket = socket, Group = group, Generation = unchecked(slot.Generation + 1) };
        return true;
    }

    /// <summary>Starts or resumes receiving.</summary>
    internal void Receive(int slotId)
    {
        _slots[slotId].IsWanted = true;
        Arm(slotId);
    }

    /// <summary>Cancels the receive. Data that the kernel has already received is still delivered.</summary>
    internal void StopReceiving(int slotId)
    {
        ref Slot slot = ref _slots[slotId];
        slot.IsWanted = false;
        if (!slot.IsReceiving || slot.IsStopping)
        {
            return;
        }

        slot.IsStopping = true;
        Push(slotId, Cancelling, new UringEntry { Op = UringOp.Cancel, Address = MarkOf(slotId, Receiving) });
    }

    /// <summary>
    /// Starts a send; only one may be in flight. The kernel owns the memory until <see cref="IUringSocket.Sent"/> or
    /// <see cref="IUringSocket.Released"/>.
    /// </summary>
    internal void Send(int slotId, nint address, int length)
    {
        ref Slot slot = ref _slots[slotId];
        Invariant.Holds(!slot.IsSending);
        Invariant.Holds(!slot.IsDetaching);
        slot.IsSending = true;
        var entry = new UringEntry
        {
            Op = UringOp.Send,
            Flags = UringEntry.FixedFile,
            File = slotId,
            Address = (ulong)address,
            Length = (uint)length,
            OpFlags = UringEntry.NoSignal,
        };
        Push(slotId, Sending, entry);
    }

    /// <summary>Cancels the socket's I/O and then calls <see cref="IUringSocket.Released"/>, at once if idle.</summary>
    internal void Detach(int slotId)
    {
        ref Slot slot = ref _slots[slotId];
        Invariant.Holds(slot.Socket is not null);
        if (slot.IsDetaching)
        {
            return;
        }

        slot.IsDetaching = true;
        slot.IsWanted = false;
        if (slot.InFlight == 0)
        {
            Release(slotId);
            return;
        }

        var entry = new UringEntry { Op = UringOp.Cancel, File = slotId, OpFlags = UringEntry.CancelFile };
        Push(slotId, Cancelling, entry);
    }

    /// <summary>Received bytes, valid until <see cref="Return"/>.</summary>
    internal ReadOnlySpan<byte> Bytes(int group, int buffer, int start, int length) =>
        _groups[group].Bytes(buffer, start, length);

    internal int BuffersOf(int group) => _groups[group].Count;

    /// <summary>Returns a buffer. Starved sockets resume once a quarter of the group is free.</summary>
    internal void Return(int group, int buffer)
    {
        UringBuffers buffers = _groups[group];
        buffers.Return(buffer);
        if (_starved[group] == 0 || !HasEnough(buffers))
        {
            return;
        }

        for (int i = 0; i < SlotsMax && _starved[group] > 0; i++)
        {
            ref Slot slot = ref _slots[i];
            if (slot.IsStarved && slot.Group == group)
            {
                slot.IsStarved = false;
                _starved[group]--;
                Arm(i);
            }
        }
    }

    /// <summary>Handles a completion, which may be one of many for a multishot receive.</summary>
    internal void Complete(ulong userData, int result, uint flags)
    {
        int slotId = (int)(userData & ushort.MaxValue);
        uint generation = (uint)(userData >> GenerationShift);
        if (slotId >= SlotsMax || _slots[slotId].Socket is null || _slots[slotId].Generation != generation)
        {
            Strays++;
            return;
        }

        bool continues = (flags & UringEntry.HasMore) != 0;
        ref Slot slot = ref _slots[slotId];
        slot.InFlight -= continues ? 0 : 1;
        switch ((uint)(userData & ~Mark & uint.MaxValue) >> KindShift)
        {
            case Receiving:
                TakeReceived(slotId, result, flags);
                break;
            case Sending:
                slot.IsSending = false;
                if (!slot.IsDetaching)
                {
                    slot.Socket!.Sent(result);
                }

                break;
            default:
                break;
        }

        // The callback may have detached the socket, and the slot may have been reused.
        if (slot.Generation == generation && slot.IsDetaching && slot.InFlight == 0)
        {
            Release(slotId);
        }
    }

    /// <summary>Detaches all sockets and waits for the kernel to release them. Owner's thread only.</summary>
    internal void Close()
    {
        for (int i = 0; i < SlotsMax; i++)
        {
            if (_slots[i].Socket is not null)
            {
                Detach(i);
            }
        }

        if (Attached > 0)
        {
            _ring.DrainNetwork();
        }

        Invariant.Holds(Attached == 0);
        if (_root.IsAllocated)
        {
            _root.Free();
        }
    }

    /// <summary>Call only after the io_uring has been destroyed.</summary>
    internal void FreeBuffers()
    {
        Invariant.Holds(Attached == 0);
        foreach (UringBuffers buffers in _groups)
        {
            buffers.Dispose();
        }
    }

    private static bool HasEnough(UringBuffers buffers) => 4 * buffers.Free >= buffers.Count;

    /// <summary>Registers the file table and buffers, if the io_uring is new.</summary>
    internal void Bind()
    {
        UringQueues queues = _ring.Own();
        if (ReferenceEquals(queues, _bound))
        {
            return;
        }

        Invariant.Holds(Attached == 0);
        int result = queues.RegisterFiles(SlotsMax);
        foreach (UringBuffers buffers in _groups)
        {
            result = result < 0 ? result : buffers.Register(queues);
        }

        if (result < 0)
        {
            throw new UringUnavailableException(
                $"The io_uring cannot register files or buffers ({Errno.Text(-result)}); the probe succeeded.");
        }

        _bound = queues;
        if (!_root.IsAllocated)
        {
            _root = GCHandle.Alloc(this);
        }
    }

    private void Arm(int slotId)
    {
        ref Slot slot = ref _slots[slotId];
        if (!slot.IsWanted || slot.IsReceiving || slot.IsStarved || slot.IsDetaching)
        {
            return;
        }

        slot.IsReceiving = true;
        var entry = new UringEntry
        {
            Op = UringOp.Receive,
            Flags = UringEntry.FixedFile | UringEntry.SelectBuffer,
            Priority = UringEntry.ReceiveMany,
            File = slotId,
            BufferGroup = _groups[slot.Group].Group,
        };
        Push(slotId, Receiving, entry);
    }

    private void TakeReceived(int slotId, int result, uint flags)
    {
        ref Slot slot = ref _slots[slotId];
        IUringSocket socket = slot.Socket!;
        bool hasEnded = (flags & UringEntry.HasMore) == 0;
        slot.IsReceiving = !hasEnded;
        slot.IsStopping &= !hasEnded;
        if ((flags & UringEntry.HasBuffer) != 0)
        {
            TakeBuffer(ref slot, (int)(flags >> UringEntry.BufferShift), result);
        }

        if (!hasEnded || slot.IsDetaching)
        {
            return;
        }

        switch (result)
        {
            case > 0 or -Errno.Cancelled or -Errno.WouldBlock or -Errno.Interrupted:
                Arm(slotId);
                break;
            case -Errno.NoBuffers:
                socket.Starved();
                Starve(slotId);
                break;
            default:
                slot.IsWanted = false;
                socket.ReceiveEnded(result);
                break;
        }
    }

    private void TakeBuffer(ref Slot slot, int buffer, int length)
    {
        _groups[slot.Group].Take(buffer);
        if (length > 0 && !slot.IsDetaching)
        {
            slot.Socket!.Received(buffer, length);
        }
        else
        {
            Return(slot.Group, buffer);
        }
    }

    private void Starve(int slotId)
    {
        ref Slot slot = ref _slots[slotId];
        if (HasEnough(_groups[slot.Group]))
        {
            Arm(slotId);
            return;
        }

        slot.IsStarved = true;
        _starved[slot.Group]++;
    }

    private void Release(int slotId)
    {
        ref Slot slot = ref _slots[slotId];
        IUringSocket socket = slot.Socket!;
        Invariant.Holds(slot.InFlight == 0);
        _starved[slot.Group] -= slot.IsStarved ? 1 : 0;
        int result = _bound!.SetFile(slotId, -1);
        Invariant.Holds(result == 1);
        slot = new Slot { Generation = unchecked(slot.Generation + 1) };
        _free[_freeCount++] = slotId;
        socket.Released();
    }

    private void Push(int slotId, uint kind, UringEntry entry)
    {
        entry.UserData = MarkOf(slotId, kind);
        Rewriter?.Invoke(ref entry);
        _slots[slotId].InFlight++;
        _ring.PushNetwork(in entry);
    }

    private ulong MarkOf(int slotId, uint kind) =>
        ((ulong)_slots[slotId].Generation << GenerationShift) | Mark | (kind << KindShift) | (uint)slotId;

    private struct Slot
    {
        internal IUringSocket? Socket;
        internal uint Generation;
        internal int Group;

        /// <summary>Entries in flight.</summary>
        internal int InFlight;

        /// <summary>The owner wants to receive.</summary>
        internal bool IsWanted;

        /// <summary>A multishot receive is active.</summary>
        internal bool IsReceiving;

        /// <summary>That receive is being cancelled.</summary>
        internal bool IsStopping;

        /// <summary>The last receive found no free buffer.</summary>
        internal bool IsStarved;
        internal bool IsSending;
        internal bool IsDetaching;
    }
}
