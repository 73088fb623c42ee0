using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Runtime.InteropServices;

namespace CoreEngine.IO.Ring;

/// <summary>A ring over files in memory. Operations complete when they are queued.</summary>
/// <param name="directory">The files by name. Several rings may share it; it is also their lock.</param>
internal sealed class MemoryRing(Dictionary<string, MemoryStream> directory) : IIoRing
{
    private readonly Dictionary<int, MemoryStream> _open = [];
    private readonly Queue<IoEvent> _completed = new();
    private readonly ISleeper _sleeper = Ambient.CreateSleeper();
    private int _lastFile;

    public string Description => "files in memory";

    public IReadOnlyList<string> ListFiles()
    {
        lock (directory)
        {
            return [.. directory.Keys.Order(StringComparer.Ordinal)];
        }
    }

    public bool TryEnqueue(in IoOp op, ulong token)
    {
        lock (directory)
        {
            _completed.Enqueue(new IoEvent(token, Execute(op)));
            return true;
        }
    }

    public int SubmitAndReap(Span<IoEvent> events, long timeoutNs)
    {
        if (_completed.Count == 0 && timeoutNs > 0)
        {
            _sleeper.Sleep(timeoutNs);
        }

        int count = 0;
        while (count < events.Length && _completed.TryDequeue(out events[count]))
        {
            count++;
        }

        return count;
    }

    public void Wake() => _sleeper.Wake();

    public void Dispose() => _open.Clear();

    private static int Transfer(MemoryStream file, in IoOp op)
    {
        if (op.Kind == IoKind.Read)
        {
            int start = (int)long.Min(op.Offset, file.Length);
            int count = (int)long.Min(op.Length, file.Length - start);
            Marshal.Copy(file.GetBuffer(), start, op.Buffer, count);
            return count;
        }

        file.SetLength(long.Max(file.Length, op.Offset + op.Length));
        if (op.Kind == IoKind.Zero)
        {
            Array.Clear(file.GetBuffer(), (int)op.Offset, op.Length);
        }
        else
        {
            Marshal.Copy(op.Buffer, file.GetBuffer(), (int)op.Offset, op.Length);
        }

        return op.Length;
    }

    private int Execute(in IoOp op) => op.Kind switch
    {
        IoKind.Open => Open(op.Path!, op.Flags),
        IoKind.Close => _open.Remove(op.File) ? 0 : -Errno.BadFile,
        IoKind.Rename => Rename(op.Path!, op.TargetPath!),
        IoKind.Delete => directory.Remove(op.Path!) ? 0 : -Errno.NoEntry,
        IoKind.Sync or IoKind.SyncDirectory => 0,
        _ => _open.TryGetValue(op.File, out MemoryStream? file) ? Transfer(file, op) : -Errno.BadFile,
    };

    private int Open(string name, IoFlags flags)
    {
        if ((flags & IoFlags.Create) != 0 && !directory.ContainsKey(name))
        {
            directory[name] = new MemoryStream();
        }

        if (!directory.TryGetValue(name, out MemoryStream? file))
        {
            return -Errno.NoEntry;
        }

        _open[++_lastFile] = file;
        return _lastFile;
    }

    private int Rename(string source, string target)
    {
        if (!directory.TryGetValue(source, out MemoryStream? file))
        {
            return -Errno.NoEntry;
        }

        _ = directory.Remove(source);
        directory[target] = file;
        return 0;
    }
}
