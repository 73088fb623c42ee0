using System.Runtime.InteropServices;

namespace CoreEngine.IO.Ring;

/// <summary>The kernel's IORING_OP_* opcodes.</summary>
internal enum UringOp : byte
{
    Nothing = 0,
    Sync = 3,
    PollAdd = 6,
    Cancel = 14,
    Allocate = 17,
    OpenAt = 18,
    Close = 19,
    Read = 22,
    Write = 23,
    Send = 26,
    Receive = 27,
    RenameAt = 35,
    UnlinkAt = 36,
}

/// <summary>One submission entry of io_uring: 64 bytes, little endian, as the kernel reads it.</summary>
[StructLayout(LayoutKind.Explicit, Size = 64)]
internal struct UringEntry
{
    /// <summary>IOSQE_ASYNC: runs on a kernel worker, never on the submitting thread.</summary>
    internal const byte Async = 1 << 4;

    /// <summary>IOSQE_FIXED_FILE: the file is an index into the registered file table.</summary>
    internal const byte FixedFile = 1 << 0;

    /// <summary>IOSQE_BUFFER_SELECT: the kernel takes a buffer of <see cref="BufferGroup"/>.</summary>
    internal const byte SelectBuffer = 1 << 5;

    /// <summary>IORING_RECV_MULTISHOT, in <see cref="Priority"/>: one entry, many completions.</summary>
    internal const ushort ReceiveMany = 1 << 1;

    /// <summary>IORING_ASYNC_CANCEL_ALL | _FD | _FD_FIXED: everything on one registered file.</summary>
    internal const uint CancelFile = (1 << 0) | (1 << 1) | (1 << 3);

    /// <summary>MSG_NOSIGNAL: a broken connection is an error, not a signal.</summary>
    internal const uint NoSignal = 0x4000;

    /// <summary>IORING_NOP_INJECT_RESULT (Linux 6.10), for tests: the result is <see cref="Length"/>.</summary>
    internal const uint InjectResult = 1;

    /// <summary>IORING_CQE_F_BUFFER: the upper half of the flags names a buffer.</summary>
    internal const uint HasBuffer = 1 << 0;

    /// <summary>IORING_CQE_F_MORE: further completions of the same entry will come.</summary>
    internal const uint HasMore = 1 << 1;

    /// <summary>The position of the buffer ID in a completion's flags.</summary>
    internal const int BufferShift = 16;

    /// <summary>IORING_FSYNC_DATASYNC.</summary>
    internal const uint DataSync = 1;

    /// <summary>POLLIN.</summary>
    internal const uint PollIn = 1;

    /// <summary>IORING_POLL_ADD_MULTI, in <see cref="Length"/>: one entry, many completions.</summary>
    internal const uint PollMany = 1;

    [FieldOffset(0)]
    internal UringOp Op;

    [FieldOffset(1)]
    internal byte Flags;

    /// <summary>The ioprio field, which holds the flags of a receive.</summary>
    [FieldOffset(2)]
    internal ushort Priority;

    [FieldOffset(4)]
    internal int File;

    /// <summary>Offset in the file; for renames the address of the new path.</summary>
    [FieldOffset(8)]
    internal ulong Offset;

    /// <summary>Address of the buffer or of the path.</summary>
    [FieldOffset(16)]
    internal ulong Address;

    /// <summary>A byte count, the mode of a new file, or the target directory of a rename.</summary>
    [FieldOffset(24)]
    internal uint Length;

    /// <summary>Flags of the operation, by its kind.</summary>
    [FieldOffset(28)]
    internal uint OpFlags;

    /// <summary>Comes back with the completion.</summary>
    [FieldOffset(32)]
    internal ulong UserData;

    /// <summary>The buffer group that the kernel selects from.</summary>
    [FieldOffset(40)]
    internal ushort BufferGroup;
}
