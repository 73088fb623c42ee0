using System;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Reads a segment's pages with one window of read-ahead, for recovery and inspection. Blocks.</summary>
/// <remarks>Decompresses blocks. An unreadable page is empty, and pages missing from a short file are zero.</remarks>
internal sealed class SegmentReader : IDisposable
{
    private const int None = -1;

    private readonly BlockingIo _io;
    private readonly int _windowBytes;
    private readonly int _windowPages;
    private readonly AlignedSlab[] _slabs = new AlignedSlab[2];
    private readonly bool[] _bad;
    private byte[]? _scratch;
    private int _file = None;
    private int _pages;

    /// <summary>The loaded window, and the index of its slab.</summary>
    private int _window = None;
    private int _current;

    /// <summary>Window that is being read into the other slab.</summary>
    private int _ahead = None;

    /// <param name="windowBytes">Bytes that are read at once; a multiple of a <see cref="CompressedBlock"/>.</param>
    /// <param name="slabs">The pool for the two windows; null allocates from the system.</param>
    internal SegmentReader(BlockingIo io, int windowBytes, SlabPool? slabs)
    {
        _io = io;
        _windowBytes = windowBytes;
        _windowPages = windowBytes / LogFormat.PageBytes;
        for (int i = 0; i < _slabs.Length; i++)
        {
            _slabs[i] = new AlignedSlab(windowBytes, slabs, clears: false);
        }

        _bad = new bool[_windowPages];
    }

    /// <summary>The file is shorter than its nominal size and must not be appended to.</summary>
    internal bool IsShort { get; private set; }

    internal void Attach(int file, long bytes)
    {
        Detach();
        _file = file;
        _pages = (int)(bytes / LogFormat.PageBytes);
    }

    /// <summary>Waits for the read in flight and forgets the file.</summary>
    internal void Detach()
    {
        if (_ahead != None)
        {
            _ = _io.Await();
        }

        _ahead = None;
        _window = None;
        _file = None;
        IsShort = false;
    }

    /// <summary>A page of the file; valid until the next call.</summary>
    internal ReadOnlySpan<byte> Read(int page)
    {
        Invariant.Holds(_file != None);
        Invariant.Holds(page >= 0);
        if (page >= _pages)
        {
            return default;
        }

        int window = page / _windowPages;
        if (window != _window)
        {
            Load(window);
        }

        int pageIndex = page % _windowPages;
        return _bad[pageIndex] ? default : _slabs[_current].Slice(pageIndex * LogFormat.PageBytes, LogFormat.PageBytes);
    }

    public void Dispose()
    {
        Detach();
        foreach (AlignedSlab slab in _slabs)
        {
            slab.Free();
        }
    }

    private void Load(int window)
    {
        if (_ahead != window)
        {
            if (_ahead != None)
            {
                _ = _io.Await();
            }

            StartRead(window, 1 - _current);
        }

        _current = 1 - _current;
        _window = window;
        HandleResult(_io.Await());
        CompressedBlock.RestoreAll(_slabs[_current].GetSpan(), (long)window * _windowBytes, ref _scratch);
        _ahead = None;
        if ((long)(window + 1) * _windowPages < _pages)
        {
            StartRead(window + 1, 1 - _current);
        }
    }

    private void StartRead(int window, int slab)
    {
        long offset = (long)window * _windowBytes;
        int length = WindowBytesOf(window);
        _io.Start(new IoOp(IoKind.Read, IoFlags.None, _file, offset, _slabs[slab].Address, length));
        _ahead = window;
    }

    private int WindowBytesOf(int window) =>
        Math.Min(_windowPages, _pages - (window * _windowPages)) * LogFormat.PageBytes;

    /// <summary>Clears read errors in compressed blocks; checksums decide which pages survived.</summary>
    private void ForgetBadBlocks()
    {
        for (int pageIndex = 0; pageIndex < _windowPages; pageIndex += CompressedBlock.Pages)
        {
            ReadOnlySpan<byte> first = _slabs[_current].Slice(pageIndex * LogFormat.PageBytes, LogFormat.PageBytes);
            if (!_bad[pageIndex] && CompressedBlock.IsCompressed(first))
            {
                Array.Clear(_bad, pageIndex, CompressedBlock.Pages);
            }
        }
    }

    /// <summary>Zeroes the window after the end of the file. After a read error, retries page by page.</summary>
    private void HandleResult(int result)
    {
        Array.Clear(_bad);
        int wanted = WindowBytesOf(_window);
        if (result >= 0)
        {
            IsShort |= result < wanted;
            _slabs[_current].Slice(result, _windowBytes - result).Clear();
            return;
        }

        for (int pageIndex = 0; pageIndex < wanted / LogFormat.PageBytes; pageIndex++)
        {
            int start = pageIndex * LogFormat.PageBytes;
            int one = _io.Run(new IoOp(
                IoKind.Read,
                IoFlags.None,
                _file,
                ((long)_window * _windowBytes) + start,
                _slabs[_current].Address + start,
                LogFormat.PageBytes));
            _bad[pageIndex] = one < 0;
            if (one < 0)
            {
                // Stale bytes of an earlier window must not look like a compressed block.
                _slabs[_current].Slice(start, LogFormat.PageBytes).Clear();
            }

            if (one is >= 0 and < LogFormat.PageBytes)
            {
                IsShort = true;
                _slabs[_current].Slice(start + one, LogFormat.PageBytes - one).Clear();
            }
        }

        ForgetBadBlocks();
    }
}
