using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.Load.Raw;

/// <summary>
/// The twin of a disk: the files of a directory held in memory, each operation done the moment it is handed in. Nothing
/// outlives the process: durability class memory.
/// </summary>
/// <remarks>
/// Threads sleep and are woken by the ring that it stands before, so an engine on it differs from a durable one by the
/// medium alone: batches are formed, stamped and copied as ever. The files on the disk stay as they were.
/// </remarks>
internal sealed class MemoryRing : IIoRing
{
    /// <summary>As the other rings.</summary>
    private const int SlotsMax = 256;

    private const int LoadBytes = 64 * 1024;

    /// <summary>512 MiB: more than a row writes before its log is trimmed.</summary>
    private const int ReservedChunks = 256;

    /// <summary>How rows of it name what an acknowledged operation survives.</summary>
    internal const string Durability = "memory";

    private readonly IIoRing _inner;
    private readonly ChunkStore _chunks = new();
    private readonly SortedDictionary<string, MemoryFile> _names = new(StringComparer.Ordinal);
    private readonly List<MemoryFile?> _files = [];
    private readonly Queue<IoEvent> _ended = new(SlotsMax);

    /// <param name="inner">Gives the directory's content at this moment, then sleep and wake-ups. Owned.</param>
    internal MemoryRing(IIoRing inner)
    {
        _inner = inner;
        _chunks.Reserve(ReservedChunks);
        Load();
    }

    public string Description => $"memory ring before {_inner.Description} (nothing is written, class {Durability})";

    /// <summary>Taps that put every shard's files into memory.</summary>
    internal static EngineTaps Taps() => new(static core => core, static transport => transport)
    {
        Ring = static (_, ring) => new MemoryRing(ring),
    };

    public IReadOnlyList<string> ListFiles() => [.. _names.Keys];

    public bool TryEnqueue(in IoOp op, ulong token)
    {
        if (_ended.Count == SlotsMax)
        {
            return false;
        }

        _ended.Enqueue(new IoEvent(token, Perform(op)));
        return true;
    }

    public int SubmitAndReap(Span<IoEvent> events, long timeoutNs)
    {
        int count = 0;
        while (count < events.Length && _ended.TryDequeue(out IoEvent ended))
        {
            events[count++] = ended;
        }

        // The ring behind may carry the network: what waits in it leaves in any case.
        return count == events.Length
            ? count
            : count + _inner.SubmitAndReap(events[count..], count > 0 ? 0 : timeoutNs);
    }

    public void Wake() => _inner.Wake();

    public void Dispose()
    {
        _inner.Dispose();
        foreach (MemoryFile file in _names.Values.Concat(_files.OfType<MemoryFile>()).Distinct())
        {
            file.Clear();
        }

        _chunks.Dispose();
    }

    /// <summary>Takes in what the directory holds; pages of zeroes stay holes.</summary>
    private void Load()
    {
        using var page = new AlignedSlab(LoadBytes);
        foreach (string name in _inner.ListFiles())
        {
            int file = Ask(new IoOp(IoKind.Open, IoFlags.ReadOnly, 0, 0, 0, 0, name), name);
            var copy = new MemoryFile(_chunks);
            _names.Add(name, copy);
            long offset = 0;
            int count;
            do
            {
                count = Ask(new IoOp(IoKind.Read, IoFlags.None, file, offset, page.Address, page.Length), name);
                bool isHole = page.GetSpan()[..count].IndexOfAnyExcept((byte)0) < 0;
                if (isHole)
                {
                    copy.Zero(offset, count);
                }
                else
                {
                    copy.Write(offset, page.Address, count);
                }

                offset += count;
            }
            while (count == page.Length);

            _ = Ask(new IoOp(IoKind.Close, IoFlags.None, file, 0, 0, 0), name);
        }
    }

    /// <summary>One operation of the ring behind, waited for.</summary>
    private int Ask(in IoOp op, string name)
    {
        bool queued = _inner.TryEnqueue(op, 0);
        Invariant.Holds(queued);
        Span<IoEvent> events = stackalloc IoEvent[1];
        while (_inner.SubmitAndReap(events, 1_000_000_000) == 0)
        {
            // Woken too early: the event is still to come.
        }

        return events[0].Result >= 0
            ? events[0].Result
            : throw new IOException($"{op.Kind} of {name} failed: {Errno.Text(-events[0].Result)}");
    }

    private int Perform(in IoOp op)
    {
        switch (op.Kind)
        {
            case IoKind.Open:
                return Open(op);
            case IoKind.Rename:
                return Rename(op.Path!, op.TargetPath!);
            case IoKind.Delete:
                return Delete(op.Path!);
            case IoKind.SyncDirectory:
                return 0;
            default:
                return op.File >= 0 && op.File < _files.Count && _files[op.File] is { } file
                    ? OnFile(op, file)
                    : -Errno.BadFile;
        }
    }

    private int OnFile(in IoOp op, MemoryFile file)
    {
        switch (op.Kind)
        {
            case IoKind.Read:
                return file.Read(op.Offset, op.Buffer, op.Length);
            case IoKind.Write:
                file.Write(op.Offset, op.Buffer, op.Length);
                return op.Length;
            case IoKind.Zero:
                file.Zero(op.Offset, op.Length);
                return op.Length;
            case IoKind.Sync:
                return 0;
            case IoKind.Close:
                _files[op.File] = null;
                file.Handles--;
                Release(file);
                return 0;
            default:
                return -Errno.Invalid;
        }
    }

    private int Open(in IoOp op)
    {
        if (!_names.TryGetValue(op.Path!, out MemoryFile? file))
        {
            if ((op.Flags & IoFlags.Create) == 0)
            {
                return -Errno.NoEntry;
            }

            file = new MemoryFile(_chunks);
            _names.Add(op.Path!, file);
        }

        file.Handles++;
        int free = _files.IndexOf(null);
        if (free >= 0)
        {
            _files[free] = file;
            return free;
        }

        _files.Add(file);
        return _files.Count - 1;
    }

    private int Rename(string from, string to)
    {
        if (!_names.Remove(from, out MemoryFile? file))
        {
            return -Errno.NoEntry;
        }

        _ = Delete(to);
        _names.Add(to, file);
        return 0;
    }

    private int Delete(string name)
    {
        if (!_names.Remove(name, out MemoryFile? file))
        {
            return -Errno.NoEntry;
        }

        file.IsRemoved = true;
        Release(file);
        return 0;
    }

    private static void Release(MemoryFile file)
    {
        if (file.IsRemoved && file.Handles == 0)
        {
            file.Clear();
        }
    }
}
