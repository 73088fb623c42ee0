using System;
using System.Runtime.InteropServices;
using CoreEngine.Model;

namespace CoreEngine.IO.Ring;

/// <summary>Changes an entry on its way to the kernel: how tests make sends short and receives fail.</summary>
internal delegate void EntryRewriter(ref UringEntry entry);

/// <summary>The sockets of a ring: registered files, receives that go on by themselves into buffers of the ring, sends,
/// and an end after which the kernel touches nothing of theirs.</summary>
/// <remarks>
/// Owner's thread only. A slot is used again only when each of its entries has ended, and carries a generation beside:
/// a late completion can neither reach another socket nor free its memory. Entries are pushed here and leave with the
/// disk's, in one system call.
/// </remarks>
internal sealed class UringNetwork
{
    /// <summary>Sockets at a time.</summary>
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

    /// <summary>Numbers of unused slots: a stack.</summary>
    private readonly int[] _free = new int[SlotsMax];
    private int _freeCount;
    private UringQueues? _bound;

    /// <summary>Keeps what the kernel writes to, should nobody else: set while sockets are here.</summary>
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

    /// <summary>Sockets that are attached, or on their way out.</summary>
    internal int Attached => SlotsMax - _freeCount;

    /// <summary>Completions that meant no socket. Zero, or something is broken.</summary>
    internal long Strays { get; private set; }

    /// <summary>Changes entries before they are pushed; null: nothing does.</summary>
    internal EntryRewriter? Rewriter { get; set; }

    /// <summary>True when a completion is one of these.</summary>
    internal static bool Owns(ulong userData) => (userData & Mark) != 0;

    /// <summary>Takes a socket in; <see cref="Receive"/> begins to receive. The descriptor stays the caller's, who
    /// keeps it open until <see cref="Detach"/>.</summary>
    /// <param name="file">A connected stream socket in blocking mode.</param>
    /// <param name="group">The buffers that it receives into.</param>
    /// <param name="socket">Who is told.</param>
    /// <param name="number">Names the socket here.</param>
    /// <returns>False when there are too many, or the kernel takes no more files.</returns>
    internal bool TryAttach(int file, int group, IUringSocket socket, out int number)
    {
        Bind();
        number = -1;
        if (_freeCount == 0 || _bound!.SetFile(_free[_freeCount - 1], file) != 1)
        {
            return false;
        }

        number = _free[--_freeCount];
        ref Slot slot = ref _slots[number];
        Invariant.Holds(slot.Socket is null);
        Invariant.Holds(slot.UnderWay == 0);
        slot = new Slot { Socket = socket, Group = group, Generation = unchecked(slot.Generation + 1) };
        return true;
    }

    /// <summary>Receives from now on.</summary>
    internal void Receive(int number)
    {
        _slots[number].IsWanted = true;
        Arm(number);
    }

    /// <summary>Receives nothing more, but what the kernel has taken already: a targeted cancel.</summary>
    internal void StopReceiving(int number)
    {
        ref Slot slot = ref _slots[number];
        slot.IsWanted = false;
        if (!slot.IsReceiving || slot.IsStopping)
        {
            return;
        }

        slot.IsStopping = true;
        Push(number, Cancelling, new UringEntry { Op = UringOp.Cancel, Address = MarkOf(number, Receiving) });
    }

    /// <summary>Sends; one at a time. The memory is the kernel's until <see cref="IUringSocket.Sent"/> or
    /// <see cref="IUringSocket.Released"/>.</summary>
    internal void Send(int number, nint address, int length)
    {
        ref Slot slot = ref _slots[number];
        Invariant.Holds(!slot.IsSending);
        Invariant.Holds(!slot.IsDetaching);
        slot.IsSending = true;
        var entry = new UringEntry
        {
            Op = UringOp.Send,
            Flags = UringEntry.FixedFile,
            File = number,
            Address = (ulong)address,
            Length = (uint)length,
            OpFlags = UringEntry.NoSignal,
        };
        Push(number, Sending, entry);
    }

    /// <summary>Ends everything on the socket; the call of <see cref="IUringSocket.Released"/> follows, at once when
    /// nothing is under way.</summary>
    internal void Detach(int number)
    {
        ref Slot slot = ref _slots[number];
        Invariant.Holds(slot.Socket is not null);
        if (slot.IsDetaching)
        {
            return;
        }

        slot.IsDetaching = true;
        slot.IsWanted = false;
        if (slot.UnderWay == 0)
        {
            Release(number);
            return;
        }

        var entry = new UringEntry { Op = UringOp.Cancel, File = number, OpFlags = UringEntry.CancelFile };
        Push(number, Cancelling, entry);
    }

    /// <summary>What was received; readable until <see cref="Return"/>.</summary>
    internal ReadOnlySpan<byte> Bytes(int group, int buffer, int start, int length) =>
        _groups[group].Bytes(buffer, start, length);

    /// <summary>Buffers of a group.</summary>
    internal int BuffersOf(int group) => _groups[group].Count;

    /// <summary>Gives a buffer back; who found none receives again when a quarter is there.</summary>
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

    /// <summary>An entry has come to an end, or has yielded something and goes on.</summary>
    internal void Complete(ulong userData, int result, uint flags)
    {
        int number = (int)(userData & ushort.MaxValue);
        uint generation = (uint)(userData >> GenerationShift);
        if (number >= SlotsMax || _slots[number].Socket is null || _slots[number].Generation != generation)
        {
            Strays++;
            return;
        }

        bool goesOn = (flags & UringEntry.HasMore) != 0;
        ref Slot slot = ref _slots[number];
        slot.UnderWay -= goesOn ? 0 : 1;
        switch ((uint)(userData & ~Mark & uint.MaxValue) >> KindShift)
        {
            case Receiving:
                TakeReceived(number, result, flags);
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

        // Whoever was told may have ended the socket meanwhile, and the slot may be another's.
        if (slot.Generation == generation && slot.IsDetaching && slot.UnderWay == 0)
        {
            Release(number);
        }
    }

    /// <summary>Ends all sockets and waits for the kernel to be through with them. On the thread that attached
    /// them.</summary>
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

    /// <summary>The ring is gone.</summary>
    internal void FreeBuffers()
    {
        Invariant.Holds(Attached == 0);
        foreach (UringBuffers buffers in _groups)
        {
            buffers.Dispose();
        }
    }

    private static bool HasEnough(UringBuffers buffers) => 4 * buffers.Free >= buffers.Count;

    /// <summary>Registers the table of files and the buffers with a ring that was set up since.</summary>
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

    private void Arm(int number)
    {
        ref Slot slot = ref _slots[number];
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
            File = number,
            BufferGroup = _groups[slot.Group].Group,
        };
        Push(number, Receiving, entry);
    }

    private void TakeReceived(int number, int result, uint flags)
    {
        ref Slot slot = ref _slots[number];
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
                Arm(number);
                break;
            case -Errno.NoBuffers:
                socket.Starved();
                Starve(number);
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

    private void Starve(int number)
    {
        ref Slot slot = ref _slots[number];
        if (HasEnough(_groups[slot.Group]))
        {
            Arm(number);
            return;
        }

        slot.IsStarved = true;
        _starved[slot.Group]++;
    }

    private void Release(int number)
    {
        ref Slot slot = ref _slots[number];
        IUringSocket socket = slot.Socket!;
        Invariant.Holds(slot.UnderWay == 0);
        _starved[slot.Group] -= slot.IsStarved ? 1 : 0;
        int result = _bound!.SetFile(number, -1);
        Invariant.Holds(result == 1);
        slot = new Slot { Generation = unchecked(slot.Generation + 1) };
        _free[_freeCount++] = number;
        socket.Released();
    }

    private void Push(int number, uint kind, UringEntry entry)
    {
        entry.UserData = MarkOf(number, kind);
        Rewriter?.Invoke(ref entry);
        _slots[number].UnderWay++;
        _ring.PushNetwork(in entry);
    }

    private ulong MarkOf(int number, uint kind) =>
        ((ulong)_slots[number].Generation << GenerationShift) | Mark | (kind << KindShift) | (uint)number;

    private struct Slot
    {
        internal IUringSocket? Socket;
        internal uint Generation;
        internal int Group;

        /// <summary>Entries that have not ended.</summary>
        internal int UnderWay;

        /// <summary>The owner wants to receive.</summary>
        internal bool IsWanted;

        /// <summary>The kernel receives.</summary>
        internal bool IsReceiving;

        /// <summary>It was asked to stop.</summary>
        internal bool IsStopping;

        /// <summary>It found no buffer.</summary>
        internal bool IsStarved;
        internal bool IsSending;
        internal bool IsDetaching;
    }
}
