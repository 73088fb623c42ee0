using System;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;

namespace CoreEngine.IO.Scrub;

/// <summary>Reads file ranges for scrubbing, one background operation at a time.</summary>
/// <remarks>Shard's thread only. Without direct I/O, pages that are cached are not read from disk.</remarks>
internal sealed class ScrubReader : ISnapshotIo
{
    private const int OpenCode = 1;
    private const int ReadCode = 2;
    private const int CloseCode = 3;
    private const int NoFile = -1;

    private readonly SnapshotStore _store;
    private readonly AlignedSlab _slab;
    private readonly int _slot;
    private byte[]? _scratch;
    private string _opened = string.Empty;
    private string _name = string.Empty;
    private int _file = NoFile;
    private int _wanted;
    private bool _isInFlight;

    internal ScrubReader(SnapshotStore store, int windowBytes)
    {
        _store = store;
        _slab = store.NewSlab(windowBytes);
        _slot = store.Register(this);
    }

    /// <summary>An operation is in flight; retry after the next completions.</summary>
    internal bool IsBusy { get; private set; }

    /// <summary>The file offset of <see cref="Bytes"/>.</summary>
    internal long Offset { get; private set; }

    /// <summary>The last read's bytes: short at the end of the file, and empty after an error.</summary>
    internal ReadOnlySpan<byte> Bytes => _slab.GetSpan()[..Length];

    internal int Length { get; private set; }

    /// <summary>Total bytes requested from the disk.</summary>
    internal long BytesRead { get; private set; }

    /// <summary>Starts a read. The offset and length are multiples of 4 KiB.</summary>
    internal void Read(string name, long offset, int length)
    {
        Invariant.Holds(!IsBusy);
        Invariant.Holds(length <= _slab.Length);
        (_name, Offset, _wanted, Length) = (name, offset, length, 0);
        IsBusy = true;
        Pump();
    }

    /// <summary>Closes the file, at the end of a pass or because it may have been replaced.</summary>
    internal void Release()
    {
        Invariant.Holds(!IsBusy);
        _name = string.Empty;
        Length = 0;
        IsBusy = _file != NoFile;
        Pump();
    }

    /// <summary>Decompresses the segment blocks that were read, in place.</summary>
    internal void RestoreBlocks() => CompressedBlock.RestoreAll(_slab.GetSpan()[..Length], Offset, ref _scratch);

    public void OnEvent(int code, int result)
    {
        _isInFlight = false;
        switch (code)
        {
            case OpenCode:
                _file = result >= 0 ? result : NoFile;
                _opened = _name;
                IsBusy = result >= 0;
                break;
            case ReadCode:
                Length = int.Clamp(result, 0, _wanted);
                IsBusy = false;
                break;
            default:
                IsBusy = _name.Length > 0;
                break;
        }

        Pump();
    }

    public void Free() => _slab.Free();

    private void Pump()
    {
        if (!IsBusy || _isInFlight)
        {
            return;
        }

        if (_file != NoFile && _opened != _name)
        {
            int file = _file;
            _file = NoFile;
            Enqueue(new IoOp(IoKind.Close, IoFlags.Background, file, 0, 0, 0), CloseCode);
        }
        else if (_file == NoFile)
        {
            const IoFlags Flags = IoFlags.Direct | IoFlags.ReadOnly | IoFlags.Background;
            Enqueue(new IoOp(IoKind.Open, Flags, 0, 0, 0, 0, _name), OpenCode);
        }
        else
        {
            BytesRead += _wanted;
            Enqueue(new IoOp(IoKind.Read, IoFlags.Background, _file, Offset, _slab.Address, _wanted), ReadCode);
        }
    }

    private void Enqueue(in IoOp op, int code)
    {
        bool queued = _store.TryEnqueue(_slot, in op, code);
        Invariant.Holds(queued);
        _isInFlight = true;
    }
}
