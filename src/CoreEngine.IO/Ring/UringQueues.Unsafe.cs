using System;
using System.Runtime.CompilerServices;
using System.Threading;
using CoreEngine.Model;

namespace CoreEngine.IO.Ring;

/// <summary>The submission and completion queues of an io_uring, in memory shared with the kernel.</summary>
/// <remarks>
/// Only the creating thread may use them (SINGLE_ISSUER), except for <see cref="Dispose"/>. The kernel writes the
/// completion tail and submission head, and this class the other two counters, all with release ordering.
/// </remarks>
internal sealed unsafe class UringQueues : IDisposable
{
    private const uint SetupDeferTaskRun = 1 << 13;
    private const uint FlagOverflow = 1 << 1;
    private const uint FlagTaskRun = 1 << 2;
    private const int CompletionBytes = 16;
    private const uint UpdateFiles = 6;
    private const uint RegisterFilesSparse = 13;
    private const uint RegisterBufferRing = 22;
    private const uint SparseFiles = 1;

    private readonly uint _submissionMask;
    private readonly uint _completionMask;

    /// <summary>Added to the kernel's head and tail counters, which always start at zero. All of them count modulo
    /// 2^32. Zero except in tests.</summary>
    private readonly uint _offset;
    private NativeMethods.MappedRing _ring;
    private uint _tail;

    private UringQueues(in NativeMethods.MappedRing ring, uint counterStart)
    {
        _ring = ring;
        _offset = counterStart;
        _submissionMask = ring.SubmissionEntries - 1;
        _completionMask = ring.CompletionEntries - 1;
        _tail = ReadCounter(ring.SubmissionTail);
    }

    /// <summary>Describes the task-run mode, for logs.</summary>
    internal string Method => (_ring.Flags & SetupDeferTaskRun) != 0
        ? "single issuer, deferred task run"
        : "cooperative task run, no single issuer before Linux 6.1";

    /// <summary>True while an entry can be pushed.</summary>
    internal bool HasSpace => Unsubmitted <= _submissionMask;

    /// <summary>Entries that the kernel has not taken yet.</summary>
    internal uint Unsubmitted => unchecked(_tail - ReadCounter(_ring.SubmissionHead));

    /// <summary>The counters that this side advances.</summary>
    internal (uint SubmissionTail, uint CompletionHead) Counters => (_tail, ReadCounter(_ring.CompletionHead));

    /// <summary>True when the kernel has work to run on this thread before completions can be seen.</summary>
    internal bool HasPendingTasks =>
        (Volatile.Read(ref Word(_ring.SubmissionFlags)) & (FlagOverflow | FlagTaskRun)) != 0;

    /// <summary>Creates and maps the queues; null, with a negative errno, if the kernel or a sandbox refuses.</summary>
    internal static UringQueues? TryCreate(uint entries, out int result, uint counterStart = 0)
    {
        result = NativeMethods.RingCreate(entries, out NativeMethods.MappedRing ring);
        return result < 0 ? null : new UringQueues(in ring, counterStart);
    }

    /// <summary>Queues an entry; the caller must ensure that there is space.</summary>
    internal void Push(in UringEntry entry)
    {
        Invariant.Holds(HasSpace);

        // In bounds by the mask. The kernel reads the entry only after the new tail is published.
        ((UringEntry*)_ring.Submissions)[KernelValue(_tail) & _submissionMask] = entry;
        _tail = unchecked(_tail + 1);
        Volatile.Write(ref Word(_ring.SubmissionTail), KernelValue(_tail));
    }

    /// <summary>Submits the queued entries, and optionally waits for completions.</summary>
    /// <returns>Entries taken, or a negative errno.</returns>
    internal int Enter(uint wait, bool runTasks, long timeoutNs) =>
        NativeMethods.RingEnter(_ring.File, Unsubmitted, wait, runTasks, timeoutNs);

    /// <summary>Registers an empty file table.</summary>
    /// <returns>Zero, or a negative errno.</returns>
    internal int RegisterFiles(uint count)
    {
        // struct io_uring_rsrc_register: count, flags, and three words that stay zero. Read before the call returns.
        ulong* table = stackalloc ulong[4];
        new Span<ulong>(table, 4).Clear();
        table[0] = ((ulong)SparseFiles << 32) | count;
        return NativeMethods.RingRegister(_ring.File, RegisterFilesSparse, (nint)table, 4 * sizeof(ulong));
    }

    /// <summary>Sets an entry of the file table; -1 clears it.</summary>
    /// <returns>1, or a negative errno.</returns>
    internal int SetFile(int index, int file)
    {
        // struct io_uring_rsrc_update: the index, and the descriptor's address. Read before the call returns.
        ulong* update = stackalloc ulong[2];
        update[0] = (uint)index;
        update[1] = (ulong)(nint)(&file);
        return NativeMethods.RingRegister(_ring.File, UpdateFiles, (nint)update, 1);
    }

    /// <summary>Registers a provided-buffer ring.</summary>
    /// <param name="ring">Entries of 16 bytes, at an address that is aligned to a page.</param>
    /// <returns>Zero, or a negative errno.</returns>
    internal int RegisterBuffers(ushort group, nint ring, uint entries)
    {
        // struct io_uring_buf_reg: address, entries, group, and zero words. Read before the call returns.
        ulong* registration = stackalloc ulong[5];
        new Span<ulong>(registration, 5).Clear();
        registration[0] = (ulong)ring;
        registration[1] = entries | ((ulong)group << 32);
        return NativeMethods.RingRegister(_ring.File, RegisterBufferRing, (nint)registration, 1);
    }

    /// <summary>Takes the oldest completion.</summary>
    internal bool TryPop(out ulong userData, out int result, out uint flags)
    {
        uint head = ReadCounter(_ring.CompletionHead);
        if (head == ReadCounter(_ring.CompletionTail))
        {
            userData = 0;
            result = 0;
            flags = 0;
            return false;
        }

        // In bounds by the mask. The kernel does not reuse the entry until the head has passed it.
        byte* completion = (byte*)_ring.Completions + ((KernelValue(head) & _completionMask) * CompletionBytes);
        userData = Unsafe.ReadUnaligned<ulong>(completion);
        result = Unsafe.ReadUnaligned<int>(completion + sizeof(ulong));
        flags = Unsafe.ReadUnaligned<uint>(completion + sizeof(ulong) + sizeof(int));
        Volatile.Write(ref Word(_ring.CompletionHead), KernelValue(unchecked(head + 1)));
        return true;
    }

    public void Dispose() => NativeMethods.RingDestroy(ref _ring);

    private uint ReadCounter(nint address) => unchecked(Volatile.Read(ref Word(address)) + _offset);

    private uint KernelValue(uint counter) => unchecked(counter - _offset);

    // The words stay mapped until the ring is destroyed.
    private static ref uint Word(nint address) => ref Unsafe.AsRef<uint>((void*)address);
}
