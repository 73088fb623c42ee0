using System;
using System.Runtime.InteropServices;
using CoreEngine.Model;

namespace CoreEngine.IO.Ring;

/// <summary>Executes file operations with blocking Linux system calls, because .NET hides a failed fsync.</summary>
/// <remarks>
/// Thread-safe: its state is fixed before the threads start. Failed writes are never retried, and an interrupted call
/// is repeated only if it cannot have had an effect (open, read).
/// </remarks>
internal sealed class IoExecutor(int directory, bool isReadOnly) : IDisposable
{
    private const int ZeroChunkBytes = 256 * 1024;
    internal const uint FileMode = (uint)PrivateFiles.Mode;
    private const string ProbeFile = "probe.tmp";

    private readonly int _directory = directory;
    private readonly AlignedSlab _zeroes = new(ZeroChunkBytes);
    private readonly bool _isReadOnly = isReadOnly;

    /// <summary>Without RWF_DSYNC, a durable write is a write and an fdatasync.</summary>
    private bool _hasWriteSync = DataVolume.TrustsWriteSync(directory);

    /// <summary>
    /// False if the file system rejects O_DIRECT. Durable writes are then buffered, and still fsynced.
    /// </summary>
    private bool _hasDirect = true;

    /// <summary>Describes how writes are made durable; set by <see cref="Probe"/>.</summary>
    internal string Method { get; private set; } = "read only";

    /// <summary>Whether RWF_DSYNC is supported and trusted.</summary>
    internal bool HasWriteSync => _hasWriteSync;

    /// <summary>Translates flags for open(2), and reports whether they include O_DIRECT.</summary>
    internal int ModeOf(IoFlags flags, out bool isDirect)
    {
        bool readOnly = _isReadOnly || (flags & IoFlags.ReadOnly) != 0;
        isDirect = (flags & IoFlags.Direct) != 0 && _hasDirect;
        return NativeMethods.OpenCloseOnExec
            | (readOnly ? NativeMethods.OpenReadOnly : NativeMethods.OpenReadWrite)
            | ((flags & IoFlags.Create) != 0 && !readOnly ? NativeMethods.OpenCreate : 0)
            | (isDirect ? NativeMethods.OpenDirect : 0);
    }

    /// <summary>Tests on a scratch file whether O_DIRECT and RWF_DSYNC work.</summary>
    /// <returns>Zero, or a negative errno if the directory does not support durable writes.</returns>
    internal int Probe()
    {
        int file = OpenFile(ProbeFile, IoFlags.Create | IoFlags.Direct, out _hasDirect);

        // A full disk must not keep a replica from starting. Without a file, the write below still shows whether the
        // system call exists, and each later open falls back from O_DIRECT by itself.
        if (file < 0 && !Errno.IsOutOfSpace(-file))
        {
            return file;
        }

        int result = WriteDurable(file, _zeroes.Address, AlignedSlab.Alignment, 0);
        if (result is -Errno.NotSupported or -Errno.NoSystemCall or -Errno.Invalid)
        {
            // The call was rejected before any I/O, so this does not retry a failed write.
            _hasWriteSync = false;
            result = WriteDurable(file, _zeroes.Address, AlignedSlab.Alignment, 0);
        }

        _ = NativeMethods.Close(file);
        int removed = Check(NativeMethods.UnlinkAt(_directory, ProbeFile, 0));
        Method = (_hasDirect ? "O_DIRECT" : "buffered, O_DIRECT refused by the file system")
            + (_hasWriteSync ? " + RWF_DSYNC" : " + fdatasync")
            + (NativeMethods.HasNative ? ", native library" : $", libc ({NativeMethods.NativeReason})");

        // Replicas that share a backup directory probe it at the same time.
        result = result < 0 ? result : removed == -Errno.NoEntry ? 0 : removed;
        return file < 0 || Errno.IsOutOfSpace(-result) ? 0 : result;
    }

    internal int Execute(in IoOp op)
    {
        if (_isReadOnly && op.Kind is not (IoKind.Open or IoKind.Read or IoKind.Close))
        {
            return -Errno.BadFile;
        }

        return op.Kind switch
        {
            IoKind.Open => OpenFile(op.Path!, op.Flags, out _),
            IoKind.Close => Check(NativeMethods.Close(op.File)),
            IoKind.Read => ReadFull(op.File, op.Buffer, op.Length, op.Offset),
            IoKind.Write when (op.Flags & IoFlags.Durable) != 0 =>
                WriteDurable(op.File, op.Buffer, op.Length, op.Offset),
            IoKind.Write => WriteFull(op.File, op.Buffer, op.Length, op.Offset),
            IoKind.Sync => SyncFile(op.File),
            IoKind.Zero => Allocate(op) ?? Zero(op.File, op.Offset, op.Length),
            IoKind.Rename => Check(NativeMethods.RenameAt(_directory, op.Path!, _directory, op.TargetPath!)),
            IoKind.Delete => Check(NativeMethods.UnlinkAt(_directory, op.Path!, 0)),
            IoKind.SyncDirectory => SyncDirectory(),
            _ => -Errno.Invalid,
        };
    }

    public void Dispose() => _zeroes.Free();

    private static int Check(int result) => result < 0 ? -Marshal.GetLastPInvokeError() : result;

    private int OpenFile(string path, IoFlags flags, out bool direct)
    {
        int mode = ModeOf(flags, out direct);
        int file = OpenRetried(path, mode);
        if (direct && file == -Errno.Invalid)
        {
            direct = false;
            file = OpenRetried(path, mode & ~NativeMethods.OpenDirect);
        }

        return file;
    }

    private int OpenRetried(string path, int mode)
    {
        int file;
        do
        {
            file = Check(NativeMethods.OpenAt(_directory, path, mode, FileMode));
        }
        while (file == -Errno.Interrupted);

        return file;
    }

    private static int ReadFull(int file, nint buffer, int length, long offset)
    {
        int done = 0;
        while (done < length)
        {
            nint count = NativeMethods.PRead(file, buffer + done, (nuint)(length - done), offset + done);
            if (count == 0)
            {
                break;
            }

            if (count < 0)
            {
                int errno = Marshal.GetLastPInvokeError();
                if (errno == Errno.Interrupted)
                {
                    continue;
                }

                return -errno;
            }

            done += (int)count;
        }

        return done;
    }

    /// <summary>Writes without an fsync, and continues after a short write.</summary>
    private static int WriteFull(int file, nint buffer, int length, long offset)
    {
        int done = 0;
        while (done < length)
        {
            nint count = NativeMethods.PWrite(file, buffer + done, (nuint)(length - done), offset + done);
            if (count <= 0)
            {
                return count < 0 ? -Marshal.GetLastPInvokeError() : -Errno.Io;
            }

            done += (int)count;
        }

        return done;
    }

    /// <summary>Writes and fsyncs. The rest of a short write shows its cause, which may be only a full disk.</summary>
    private int WriteDurable(int file, nint buffer, int length, long offset)
    {
        if (!_hasWriteSync)
        {
            int written = WriteFull(file, buffer, length, offset);
            int synced = written == length ? SyncFile(file) : 0;
            return synced < 0 ? synced : written;
        }

        long count;
        if (NativeMethods.HasNative)
        {
            count = NativeMethods.NativeWriteDurable(file, buffer, length, offset);
        }
        else
        {
            var vector = new NativeMethods.IoVector(buffer, (nuint)length);
            count = NativeMethods.PWriteV2(file, in vector, 1, offset, NativeMethods.WriteDataSync);
            count = count < 0 ? -Marshal.GetLastPInvokeError() : count;
        }

        if (count < 0 || count == length)
        {
            return (int)count;
        }

        int done = (int)count;
        int rest = done == 0 ? -Errno.Io : WriteDurable(file, buffer + done, length - done, offset + done);
        return rest < 0 ? rest : length;
    }

    private static int SyncFile(int file) =>
        NativeMethods.HasNative ? NativeMethods.NativeDataSync(file) : Check(NativeMethods.FDataSync(file));

    private int SyncDirectory() => NativeMethods.HasNative
        ? NativeMethods.NativeDirectorySync(_directory)
        : Check(NativeMethods.FSync(_directory));

    /// <summary>Whether zeroes must be written after an allocation ended with this errno.</summary>
    internal static bool CannotAllocate(int errno) =>
        errno is Errno.NotSupported or Errno.NoSystemCall or Errno.Invalid or Errno.Interrupted;

    private static int? Allocate(in IoOp op) => (op.Flags & IoFlags.MayAllocate) == 0 ? null
        : NativeMethods.FAllocate(op.File, 0, op.Offset, op.Length) == 0 ? op.Length
        : Marshal.GetLastPInvokeError() is var errno && CannotAllocate(errno) ? null : -errno;

    private int Zero(int file, long offset, int length)
    {
        int done = 0;
        while (done < length)
        {
            // Small chunks, so that a foreground write waits for at most one.
            int chunk = Math.Min(ZeroChunkBytes, length - done);
            int result = WriteFull(file, _zeroes.Address, chunk, offset + done);
            if (result < 0)
            {
                return result;
            }

            Invariant.Holds(result == chunk);
            done += chunk;
        }

        return done;
    }
}
