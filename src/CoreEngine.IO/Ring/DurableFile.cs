using System;
using System.IO;
using System.Text;

namespace CoreEngine.IO.Ring;

/// <summary>Changes the small files of a directory, and checks every step. All members block.</summary>
internal static class DurableFile
{
    /// <summary>Creates or replaces a small text file in one step.</summary>
    /// <exception cref="IOException">A step failed.</exception>
    internal static void Write(string directory, string name, string text)
    {
        string temporary = name + ".new";
        using var steps = new Steps(directory, name);
        steps.Delete(temporary);
        int file = steps.Run(IoKind.Open, temporary, flags: IoFlags.Create);
        steps.Write(file, 0, text);
        steps.Publish(file, temporary);
    }

    /// <summary>Replaces a part of a file, which needs no free space. A power cut can tear that part.</summary>
    /// <exception cref="IOException">A step failed.</exception>
    internal static void Overwrite(string directory, string name, int offset, string text)
    {
        using var steps = new Steps(directory, name);
        int file = steps.Run(IoKind.Open, name);
        steps.Write(file, offset, text);
        steps.Publish(file, name);
    }

    /// <summary>Creates a file whose existence is the fact. It stays empty if the disk has no block for the text.
    /// </summary>
    /// <exception cref="IOException">Not even an empty file can be created.</exception>
    internal static void Mark(string directory, string name, string explanation)
    {
        try
        {
            Write(directory, name, explanation);
        }
        catch (IOException)
        {
            // This starts again with a new file, and throws if a lack of space was not the cause.
            Write(directory, name, "");
        }
    }

    /// <summary>Deletes a file if it exists, and fsyncs its directory.</summary>
    /// <param name="mayReturn">Saves the fsync, for a file that does no harm if a power loss brings it back.</param>
    /// <exception cref="IOException">A step failed.</exception>
    internal static void Delete(string directory, string name, bool mayReturn = false)
    {
        if (Ambient.IsSimulated)
        {
            using var steps = new Steps(directory, name);
            steps.Delete(name);
            _ = mayReturn ? 0 : steps.Run(IoKind.SyncDirectory, null);
            return;
        }

        // Opening a real ring takes threads, which this must not depend on.
        File.Delete(Path.Combine(directory, name));
        using ManagedDirectory? parent = mayReturn ? null : new(directory, isReadOnly: false);
        if (parent?.Execute(new IoOp(IoKind.SyncDirectory, IoFlags.None, 0, 0, 0, 0)) is < 0 and int result)
        {
            throw new IOException($"Cannot delete {Path.Combine(directory, name)} ({Errno.Text(-result)}).");
        }
    }

    /// <summary>Moves a durable file to another directory, and fsyncs it and both directories.</summary>
    internal static void Move(string name, string source, string target)
    {
        File.Move(Path.Combine(source, name), Path.Combine(target, name));
        Publish(target, name, name);
        using var steps = new Steps(source, name);
        _ = steps.Run(IoKind.SyncDirectory, null);
    }

    /// <summary>Fsyncs a closed file, renames it and fsyncs its directory.</summary>
    /// <exception cref="IOException">A step failed.</exception>
    internal static void Publish(string directory, string temporary, string name)
    {
        using var steps = new Steps(directory, name);
        steps.Publish(steps.Run(IoKind.Open, temporary), temporary);
    }

    /// <summary>The operations on one file. Disposal closes the file if a step has failed.</summary>
    private sealed class Steps : IDisposable
    {
        private readonly IIoRing _ring;
        private readonly BlockingIo _io;
        private readonly string _directory;
        private readonly string _name;

        internal Steps(string directory, string name)
        {
            (_directory, _name) = (directory, name);
            _ring = Ambient.OpenRing(directory);
            _io = new BlockingIo(_ring);
        }

        public void Dispose() => _ring.Dispose();

        internal int Run(IoKind kind, string? path, IoFlags flags = IoFlags.None) =>
            Check(_io.Run(new IoOp(kind, flags, 0, 0, 0, 0, path, kind == IoKind.Rename ? _name : null)));

        internal void Delete(string path)
        {
            int result = _io.Run(new IoOp(IoKind.Delete, IoFlags.None, 0, 0, 0, 0, path));
            _ = Check(result == -Errno.NoEntry ? 0 : result);
        }

        internal void Write(int file, int offset, string text)
        {
            int pages = (Encoding.UTF8.GetByteCount(text) / AlignedSlab.Alignment) + 1;
            using var buffer = new AlignedSlab(pages * AlignedSlab.Alignment);
            int length = Encoding.UTF8.GetBytes(text, buffer.GetSpan());
            var write = new IoOp(IoKind.Write, IoFlags.None, file, offset, buffer.Address, length);
            _ = Check(length == 0 || Check(_io.Run(write)) == length ? 0 : -Errno.NoSpace);
        }

        internal void Publish(int file, string temporary)
        {
            _ = Check(_io.Run(new IoOp(IoKind.Sync, IoFlags.None, file, 0, 0, 0)));
            _ = Check(_io.Run(new IoOp(IoKind.Close, IoFlags.None, file, 0, 0, 0)));
            if (temporary != _name)
            {
                _ = Run(IoKind.Rename, temporary);
            }

            _ = Run(IoKind.SyncDirectory, null);
        }

        private int Check(int result) => result >= 0
            ? result
            : throw new IOException($"Cannot write {Path.Combine(_directory, _name)} ({Errno.Text(-result)}).");
    }
}
