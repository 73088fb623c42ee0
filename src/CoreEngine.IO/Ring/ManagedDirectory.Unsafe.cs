using System;
using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Threading;
using Microsoft.Win32.SafeHandles;

namespace CoreEngine.IO.Ring;

/// <summary>File operations on Windows and macOS: buffered I/O through .NET, with checked flushes.</summary>
/// <remarks>It also works on Linux, so that the ring's conformance tests cover it.</remarks>
[SuppressMessage("Reliability", "CA2000", Justification = "Close and Dispose release the handles.")]
internal sealed class ManagedDirectory : IBlockingDirectory
{
    private static readonly byte[] Zeroes = new byte[256 * 1024];

    private readonly ConcurrentDictionary<int, OpenFile> _files = new();

    /// <summary>Null if the directory is opened read-only.</summary>
    private readonly OpenFile? _directory;

    /// <exception cref="IOException">The directory is missing or cannot be flushed.</exception>
    internal ManagedDirectory(string path, bool isReadOnly)
    {
        Path = System.IO.Path.GetFullPath(path);
        if (!Directory.Exists(Path))
        {
            throw new IOException($"Cannot open the directory {path}. Create it with 'coreengine format'.");
        }

        if (isReadOnly)
        {
            return;
        }

        _directory = new OpenFile(CheckedFlush.OpenDirectory(Path, out int errno));
        errno = errno == 0 ? -_directory.Flush() : errno;
        if (errno != 0)
        {
            Dispose();
            throw new IOException(
                $"Cannot write durably to {path} ({Errno.Text(errno)}). The directory needs a local file system that "
                + $"supports {CheckedFlush.Name} and that this user may write to.");
        }
    }

    public string Path { get; }

    public string Method => _directory is null ? "read only" : $"buffered + {CheckedFlush.Name}";

    public int Execute(in IoOp op)
    {
        if (_directory is null && op.Kind is not (IoKind.Open or IoKind.Read or IoKind.Close))
        {
            return -Errno.BadFile;
        }

        try
        {
            return op.Kind switch
            {
                IoKind.Open => Open(PathOf(op.Path), op.Flags),
                IoKind.Rename => Rename(PathOf(op.Path), PathOf(op.TargetPath)),
                IoKind.Delete => Delete(PathOf(op.Path)),
                IoKind.SyncDirectory => _directory!.Flush(),
                _ => _files.TryGetValue(op.File, out OpenFile? file) ? Execute(file, op) : -Errno.BadFile,
            };
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or ObjectDisposedException)
        {
            return -SystemErrors.ToErrno(error);
        }
    }

    public void Dispose() => _directory?.Handle.Dispose();

    private string PathOf(string? name) => System.IO.Path.Combine(Path, name!);

    private int Open(string path, IoFlags flags)
    {
        bool isReadOnly = _directory is null || (flags & IoFlags.ReadOnly) != 0;
        FileMode mode = (flags & IoFlags.Create) != 0 && !isReadOnly ? FileMode.OpenOrCreate : FileMode.Open;
        FileAccess access = isReadOnly ? FileAccess.Read : FileAccess.ReadWrite;
        if (mode == FileMode.OpenOrCreate)
        {
            PrivateFiles.CreateIfMissing(path);
        }

        // The log renames and deletes files that are open.
        var file = new OpenFile(File.OpenHandle(path, mode, access, FileShare.ReadWrite | FileShare.Delete))
        {
            IsReadOnly = isReadOnly,
        };
        int number = 1;
        while (!_files.TryAdd(number, file))
        {
            number++;
        }

        return number;
    }

    private static int Rename(string source, string target)
    {
        try
        {
            File.Move(source, target, overwrite: true);
        }
        catch (SystemException error) when (
            OperatingSystem.IsWindows() && SystemErrors.ToErrno(error) is Errno.AccessDenied or Errno.WouldBlock)
        {
            return WindowsFiles.TryReplaceOpenFile(source, target) ? 0 : -Errno.Busy;
        }

        return 0;
    }

    private static int Delete(string path)
    {
        bool existed = File.Exists(path);
        File.Delete(path);
        return existed ? 0 : -Errno.NoEntry;
    }

    private int Execute(OpenFile file, in IoOp op) => op.Kind switch
    {
        IoKind.Close => Close(op.File),
        IoKind.Read => Read(file, op),
        IoKind.Sync => file.Flush(),
        _ when file.IsReadOnly => -Errno.BadFile,
        IoKind.Write => Write(file, op),
        IoKind.Zero => Zero(file, op),
        _ => -Errno.Invalid,
    };

    private int Close(int number)
    {
        _ = _files.TryRemove(number, out OpenFile? file);
        file?.Handle.Dispose();
        return file is null ? -Errno.BadFile : 0;
    }

    private static int Read(OpenFile file, in IoOp op)
    {
        int done = 0;
        for (int count = 1; count > 0 && done < op.Length; done += count)
        {
            count = RandomAccess.Read(file.Handle, BufferOf(op)[done..], op.Offset + done);
        }

        return done;
    }

    private static int Write(OpenFile file, in IoOp op)
    {
        bool isDurable = (op.Flags & IoFlags.Durable) != 0;
        if (OperatingSystem.IsWindows() && !isDurable && op.Offset > RandomAccess.GetLength(file.Handle))
        {
            WindowsFiles.AllowHoles(file.Handle);
        }

        RandomAccess.Write(file.Handle, BufferOf(op), op.Offset);
        int flushed = isDurable ? file.Flush() : 0;
        return flushed < 0 ? flushed : op.Length;
    }

    private static int Zero(OpenFile file, in IoOp op)
    {
        for (int left = op.Length; left > 0; left -= Zeroes.Length)
        {
            ReadOnlySpan<byte> chunk = Zeroes.AsSpan(0, int.Min(left, Zeroes.Length));
            RandomAccess.Write(file.Handle, chunk, op.Offset + op.Length - left);
        }

        return op.Length;
    }

    // The buffer has this length and belongs to the ring until the operation is reaped.
    private static unsafe Span<byte> BufferOf(in IoOp op) => new((void*)op.Buffer, op.Length);

    private sealed class OpenFile(SafeFileHandle handle)
    {
        private readonly Lock _gate = new();
        private bool _hasFailed;

        internal SafeFileHandle Handle => handle;

        internal bool IsReadOnly { get; init; }

        /// <summary>A failed flush may have discarded other threads' writes, and the system reports it only once. So
        /// flushes run one at a time, and none succeeds after a failure.</summary>
        internal int Flush()
        {
            lock (_gate)
            {
                int errno = _hasFailed ? Errno.Io : CheckedFlush.Flush(handle);
                _hasFailed = errno != 0;
                return -errno;
            }
        }
    }
}
