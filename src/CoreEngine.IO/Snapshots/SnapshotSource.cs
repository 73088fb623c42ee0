using System;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Snapshots;

/// <summary>Reads a complete snapshot chunk by chunk, starting at any chunk. Shard's thread only.</summary>
internal sealed class SnapshotSource : ISnapshotIo
{
    private const int OpenCode = 1;
    private const int ReadCode = 2;
    private const int CloseCode = 3;
    private const int NoFile = -1;

    private readonly SnapshotStore _store;
    private readonly AlignedSlab _slab;
    private readonly int _slot;
    private int _file = NoFile;
    private int _inFlight;
    private int _length;
    private bool _isReading;
    private bool _isClosed;

    internal SnapshotSource(SnapshotStore store, SnapshotFile file)
    {
        _store = store;
        File = file;
        _slab = store.RentSlab();
        _slot = store.Register(this);
        Enqueue(new IoOp(IoKind.Open, IoFlags.ReadOnly | IoFlags.Background, 0, 0, 0, 0, file.Name), OpenCode);
    }

    internal SnapshotFile File { get; }

    /// <summary>The first I/O error; zero if there was none.</summary>
    internal int Errno { get; private set; }

    /// <summary>The file offset of the current or last read.</summary>
    internal long Offset { get; private set; }

    /// <summary>The file is open, without an error or a read in flight.</summary>
    internal bool IsReady => _file != NoFile && !_isReading && Errno == 0;

    /// <summary>The last read's bytes, valid until the next: at least one chunk if the file is intact.</summary>
    internal ReadOnlySpan<byte> Bytes => _slab.GetSpan()[.._length];

    /// <summary>Starts a read at a chunk boundary.</summary>
    internal void Read(long offset, int bytesMax = SnapshotFormat.SlabBytes)
    {
        Invariant.Holds(IsReady);
        Invariant.Holds(offset < File.Manifest.FileBytes);
        Offset = offset;
        _length = 0;
        _isReading = true;
        int length = (int)long.Min(bytesMax, File.Manifest.FileBytes - offset);
        Enqueue(new IoOp(IoKind.Read, IoFlags.Background, _file, offset, _slab.Address, length), ReadCode);
    }

    /// <summary>Closes the file, and frees the buffer once nothing is in flight.</summary>
    internal void Close()
    {
        _isClosed = true;
        Pump();
    }

    public void OnEvent(int code, int result)
    {
        _inFlight--;
        Errno = result < 0 && Errno == 0 ? -result : Errno;
        if (code == OpenCode)
        {
            _file = result >= 0 ? result : NoFile;
        }
        else if (code == ReadCode)
        {
            _isReading = false;
            _length = int.Max(result, 0);
        }

        Pump();
    }

    public void Free() => _store.Return(_slab);

    private void Pump()
    {
        if (!_isClosed || _inFlight > 0)
        {
            return;
        }

        if (_file != NoFile)
        {
            int file = _file;
            _file = NoFile;
            Enqueue(new IoOp(IoKind.Close, IoFlags.Background, file, 0, 0, 0), CloseCode);
            return;
        }

        Free();
        _store.Forget(_slot);
    }

    private void Enqueue(in IoOp op, int code)
    {
        bool queued = _store.TryEnqueue(_slot, in op, code);
        Invariant.Holds(queued);
        _inFlight++;
    }
}
