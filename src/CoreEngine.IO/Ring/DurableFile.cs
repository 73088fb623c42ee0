using System.IO;

namespace CoreEngine.IO.Ring;

/// <summary>Makes a file that was written with ordinary streams durable, and checks every step.</summary>
internal static class DurableFile
{
    /// <summary>Creates or replaces a small text file in one step. Blocks.</summary>
    internal static void Write(string directory, string name, string text)
    {
        string temporary = Path.Combine(directory, name + ".new");
        PrivateFiles.CreateIfMissing(temporary);
        File.WriteAllText(temporary, text);
        Publish(directory, name + ".new", name);
    }

    /// <summary>Moves a durable file to another directory, and fsyncs it and both directories. Blocks.</summary>
    internal static void Move(string name, string source, string target)
    {
        File.Move(Path.Combine(source, name), Path.Combine(target, name));
        Publish(target, name, name);
        using PortableIoRing ring = PortableIoRing.Open(source);
        if (new BlockingIo(ring).Run(new IoOp(IoKind.SyncDirectory, IoFlags.None, 0, 0, 0, 0)) is < 0 and var result)
        {
            throw new IOException($"Cannot write {source} ({Errno.Text(-result)}).");
        }
    }

    /// <summary>Fsyncs a closed file, renames it and fsyncs its directory. Blocks.</summary>
    /// <exception cref="IOException">A step failed.</exception>
    internal static void Publish(string directory, string temporary, string name)
    {
        using PortableIoRing ring = PortableIoRing.Open(directory);
        var io = new BlockingIo(ring);
        int file = Check(io.Run(new IoOp(IoKind.Open, IoFlags.None, 0, 0, 0, 0, temporary)));
        int synced = io.Run(new IoOp(IoKind.Sync, IoFlags.None, file, 0, 0, 0));
        _ = Check(int.Min(synced, io.Run(new IoOp(IoKind.Close, IoFlags.None, file, 0, 0, 0))));
        _ = temporary == name ? 0 : Check(io.Run(new IoOp(IoKind.Rename, IoFlags.None, 0, 0, 0, 0, temporary, name)));
        _ = Check(io.Run(new IoOp(IoKind.SyncDirectory, IoFlags.None, 0, 0, 0, 0)));

        int Check(int result) => result >= 0
            ? result
            : throw new IOException($"Cannot write {Path.Combine(directory, name)} ({Errno.Text(-result)}).");
    }
}
