using System;
using System.Numerics;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt;

/// <summary>A slab allocator for a document's elements, values and names.</summary>
/// <remarks>
/// Pages are divided into blocks, with four size classes per power of two. Each class has a free list, so a steady
/// state allocates nothing. One thread allocates and frees; others may read blocks that are not freed meanwhile. A
/// handle is the block's address in units of eight bytes; 0 is the empty block.
/// </remarks>
internal sealed class ByteArena
{
    private const int UnitBytes = 8;
    private const int PageBytes = 1024 * 1024;
    private const int PageUnits = PageBytes / UnitBytes;
    private const int PageShift = 17;
    private const int FirstPageBytes = 64 * 1024;

    /// <summary>The start of the first page is a page of its own, which is all that a small delta needs.</summary>
    private const int StartBytes = 2 * 1024;
    private const int SmallestBytes = 16;

    private readonly int[] _free = new int[Classes];
    private byte[][] _pages = new byte[1][];
    private int _pageCount;
    private int _next;
    private int _end;

    /// <summary>Size classes up to a whole page: 16, 20, 24, 28, 32, 40 ... rounded up to eight bytes.</summary>
    private const int Classes = 4 * 17;

    internal long BytesInUse { get; private set; }

    internal long BytesReserved =>
        _pageCount < 2 ? _pageCount * StartBytes : FirstPageBytes + ((_pageCount - 2L) * PageBytes);

    /// <summary>Less than a quarter is in use, apart from the pages that a copy would reserve too.</summary>
    internal bool IsSparse =>
        BytesReserved > FirstPageBytes + (BytesInUse < FirstPageBytes / 2 ? 0 : PageBytes + (4 * BytesInUse));

    internal bool HasFreeBlock(int length) => _free[ClassOf(length).Class] != 0;

    /// <summary>Allocates an uninitialized block of less than 1 MiB.</summary>
    internal int Allocate(int length)
    {
        if (length == 0)
        {
            return 0;
        }

        (int sizeClass, int units) = ClassOf(length);
        BytesInUse += units * UnitBytes;
        int handle = _free[sizeClass];
        if (handle != 0)
        {
            _free[sizeClass] = BitConverter.ToInt32(Page(handle), OffsetOf(handle));
            return handle;
        }

        while (_next + units > _end)
        {
            AddPage();
        }

        handle = ((_pageCount - 1) << PageShift) | _next;
        _next += units;
        return handle;
    }

    /// <summary>Copies bytes into a new block.</summary>
    internal int Store(ReadOnlySpan<byte> bytes)
    {
        int handle = Allocate(bytes.Length);
        bytes.CopyTo(Open(handle, bytes.Length));
        return handle;
    }

    /// <param name="length">The length that the block was allocated with.</param>
    internal void Free(int handle, int length)
    {
        if (handle == 0)
        {
            return;
        }

        (int sizeClass, int units) = ClassOf(length);
        BytesInUse -= units * UnitBytes;
        Invariant.Holds(BytesInUse >= 0);
        bool written = BitConverter.TryWriteBytes(Page(handle).AsSpan(OffsetOf(handle), 4), _free[sizeClass]);
        Invariant.Holds(written);
        _free[sizeClass] = handle;
    }

    internal ReadOnlySpan<byte> Read(int handle, int length) =>
        length == 0 ? default : Page(handle).AsSpan(OffsetOf(handle), length);

    /// <summary>A block's bytes, for writing.</summary>
    internal Span<byte> Open(int handle, int length) =>
        length == 0 ? default : Page(handle).AsSpan(OffsetOf(handle), length);

    private byte[] Page(int handle) => _pages[handle >> PageShift];

    private static int OffsetOf(int handle) => (handle & (PageUnits - 1)) * UnitBytes;

    /// <summary>Four sizes between a power of two and the next: at most a quarter is wasted.</summary>
    private static (int Class, int Units) ClassOf(int length)
    {
        Invariant.Holds(length is > 0 and <= PageBytes - UnitBytes);
        int bytes = int.Max(length, SmallestBytes);
        int power = BitOperations.Log2((uint)bytes);
        int step = 1 << (power - 2);
        int quarter = (bytes - (1 << power) + step - 1) / step;
        int size = (1 << power) + (quarter * step);
        return ((4 * (power - 4)) + quarter, (int.Min(size, PageBytes - UnitBytes) + UnitBytes - 1) / UnitBytes);
    }

    private void AddPage()
    {
        if (_pageCount == _pages.Length)
        {
            // Readers on other threads keep the array that they have: pages themselves never move.
            Array.Resize(ref _pages, 2 * _pages.Length);
        }

        // Skip the first unit of the first page, because handle 0 is the empty block. That page is small, as most
        // documents are.
        int bytes = _pageCount == 0 ? StartBytes : _pageCount == 1 ? FirstPageBytes - StartBytes : PageBytes;
        _next = _pageCount == 0 ? 1 : 0;
        _end = bytes / UnitBytes;
        _pages[_pageCount++] = new byte[bytes];
    }
}
