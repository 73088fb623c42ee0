using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using Microsoft.Win32.SafeHandles;

namespace CoreEngine.Simulation.Engines;

/// <summary>A ring over one directory of a <see cref="Volume"/>. Operations take seeded virtual time, and take effect
/// when they end.</summary>
internal sealed class VolumeRing : IIoRing
{
    private const long StallCheckNs = 10_000_000;

    private static readonly DiskTiming Timing = new(WriteMinNs: 200_000, WriteMaxNs: 1_000_000);

    private readonly Scheduler _scheduler;
    private readonly Prng _random;
    private readonly Volume _volume;
    private readonly string _directory;
    private readonly bool _isReadOnly;
    private readonly VirtualThread.Sleeper _sleeper;

    /// <summary>By file number; null once closed.</summary>
    private readonly List<OpenFile?> _files = [];

    /// <summary>Oldest first.</summary>
    private readonly List<Operation> _inFlight = [];
    private readonly Queue<IoEvent> _ended = new();
    private bool _isDetached;

    internal VolumeRing(Scheduler scheduler, Prng random, Volume volume, string directory, bool isReadOnly)
    {
        (_scheduler, _random, _volume, _directory, _isReadOnly) = (scheduler, random, volume, directory, isReadOnly);
        _sleeper = new VirtualThread.Sleeper(scheduler);
        _isDetached = volume.IsDetached;
        volume.Detached += Detach;
    }

    public string Description => "simulated disk; durability class power";

    public IReadOnlyList<string> ListFiles() => RingDirectory.ListFiles(_directory);

    public bool TryEnqueue(in IoOp op, ulong token)
    {
        if (_inFlight.Count + _ended.Count >= PortableIoRing.SlotsMax)
        {
            return false;
        }

        var operation = new Operation(op, token);
        _inFlight.Add(operation);
        bool isSlow = op.Kind is IoKind.Sync or IoKind.SyncDirectory || op.Flags.HasFlag(IoFlags.Durable);
        EndAfter(isSlow ? _random.Between(Timing.WriteMinNs, Timing.WriteMaxNs) : Timing.ReadNs, operation);
        return true;
    }

    public int SubmitAndReap(Span<IoEvent> events, long timeoutNs)
    {
        // A caller that blocks, as recovery does, lets no time pass.
        if (_ended.Count == 0 && timeoutNs != 0 && !_sleeper.TrySleep(timeoutNs) && _inFlight.Count > 0)
        {
            End(_inFlight[0]);
        }

        int count = 0;
        while (count < events.Length && _ended.TryDequeue(out events[count]))
        {
            count++;
        }

        return count;
    }

    public void Wake() => _sleeper.Wake();

    /// <summary>Completes what is in flight, as any ring does.</summary>
    public void Dispose()
    {
        while (_inFlight.Count > 0)
        {
            End(_inFlight[0]);
        }

        _files.ForEach(static file => file?.Handle.Dispose());
        _volume.Detached -= Detach;
    }

    // The buffer has this length, and belongs to the ring until the operation is reaped.
    private static unsafe Span<byte> BufferOf(in IoOp op) => new((void*)op.Buffer, op.Length);

    private void EndAfter(long delayNs, Operation operation) => operation.End = _scheduler.After(delayNs, () =>
    {
        if (_volume.IsStalled && !_isDetached)
        {
            EndAfter(StallCheckNs, operation);
            return;
        }

        End(operation);
    });

    private void End(Operation operation)
    {
        operation.End?.Cancel();
        _ = _inFlight.Remove(operation);
        _ended.Enqueue(new IoEvent(operation.Token, _isDetached ? -Errno.Io : TryPerform(operation.Op)));
        _sleeper.Wake();
    }

    /// <summary>Some writes in flight reach the cache, from where a power cut can tear them.</summary>
    private void Detach()
    {
        foreach (Operation operation in _inFlight.Where(static it => it.Op.Kind == IoKind.Write))
        {
            if (!_isDetached && _random.Chance(1, 2))
            {
                _ = TryPerform(operation.Op with { Flags = IoFlags.None });
            }
        }

        _isDetached = true;
    }

    private int TryPerform(in IoOp op)
    {
        try
        {
            return op.Kind switch
            {
                IoKind.Open => Open(Path.Combine(_directory, op.Path!), op.Flags),
                IoKind.Rename => Rename(Path.Combine(_directory, op.Path!), Path.Combine(_directory, op.TargetPath!)),
                IoKind.Delete => Delete(Path.Combine(_directory, op.Path!)),
                IoKind.SyncDirectory => SyncDirectory(),
                _ => _files.ElementAtOrDefault(op.File) is { } file ? Perform(op, file) : -Errno.BadFile,
            };
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return -SystemErrors.ToErrno(error);
        }
    }

    [SuppressMessage("Reliability", "CA2000", Justification = "Close and Dispose release the handle.")]
    private int Open(string path, IoFlags flags)
    {
        bool isReadOnly = _isReadOnly || flags.HasFlag(IoFlags.ReadOnly);
        if (!File.Exists(path))
        {
            if (isReadOnly || !flags.HasFlag(IoFlags.Create))
            {
                return -Errno.NoEntry;
            }

            PrivateFiles.CreateIfMissing(path);
            _volume.Created(path);
        }

        FileAccess access = isReadOnly ? FileAccess.Read : FileAccess.ReadWrite;
        SafeFileHandle handle = File.OpenHandle(path, FileMode.Open, access, FileShare.ReadWrite | FileShare.Delete);
        _files.Add(new OpenFile(handle) { Path = path });
        return _files.Count - 1;
    }

    private int Rename(string source, string target)
    {
        if (!File.Exists(source))
        {
            return -Errno.NoEntry;
        }

        _volume.Rename(source, target);
        Relabel(target, "");
        Relabel(source, target);
        return 0;
    }

    private int Delete(string path)
    {
        if (!File.Exists(path))
        {
            return -Errno.NoEntry;
        }

        _volume.Delete(path);
        Relabel(path, "");
        return 0;
    }

    private void Relabel(string path, string newPath) =>
        _files.FindAll(file => file?.Path == path).ForEach(file => file!.Path = newPath);

    private int SyncDirectory()
    {
        _volume.SyncedDirectory(_directory);
        return 0;
    }

    private int Perform(in IoOp op, OpenFile file)
    {
        switch (op.Kind)
        {
            case IoKind.Close:
                _files[op.File] = null;
                file.Handle.Dispose();
                return 0;
            case IoKind.Read:
                return RandomAccess.Read(file.Handle, BufferOf(op), op.Offset);
            case IoKind.Sync:
                _volume.Synced(file.Path);
                return 0;
            default:
                return _volume.TryWrite() ? Write(op, file) : -Errno.Io;
        }
    }

    private int Write(in IoOp op, OpenFile file)
    {
        long length = RandomAccess.GetLength(file.Handle);
        if (!_volume.TryGrow(op.Offset + op.Length - length))
        {
            return -Errno.NoSpace;
        }

        // Zeroes beyond the end need no writing, which keeps new segments sparse.
        ReadOnlySpan<byte> bytes =
            op.Kind == IoKind.Write ? BufferOf(op) : new byte[long.Clamp(length - op.Offset, 0, op.Length)];
        _volume.Writing(file.Path, file.Handle, op.Offset, bytes.Length, op.Flags.HasFlag(IoFlags.Durable));
        RandomAccess.Write(file.Handle, bytes, op.Offset);
        if (op.Kind == IoKind.Zero && op.Offset + op.Length > length)
        {
            RandomAccess.SetLength(file.Handle, op.Offset + op.Length);
        }

        return op.Length;
    }

    private sealed class Operation(IoOp op, ulong token)
    {
        internal IoOp Op => op;

        internal ulong Token => token;

        internal Scheduler.Step? End { get; set; }
    }

    private sealed record OpenFile(SafeFileHandle Handle)
    {
        /// <summary>Empty once the file has been deleted.</summary>
        internal required string Path { get; set; }
    }
}
