using System;
using System.Threading;

namespace CoreEngine.Typed.Rows;

/// <summary>The immutable keys and rows of a leaf that queries keep scanning. Thread-safe.</summary>
/// <remarks>The process keeps those of the last <see cref="CountMax"/> leaves, whatever the size and number of its
/// tables. No call can tell whether its rows came from here.</remarks>
internal sealed class DecodedLeaf
{
    /// <summary>At most 4 MiB of stored rows.</summary>
    internal const int CountMax = 1024;

    /// <summary>A longer scan would only displace its own leaves.</summary>
    internal const int CountPerScanMax = CountMax / 4;

    private static readonly DecodedLeaf?[] Kept = new DecodedLeaf?[CountMax];
    private static uint _added;

    private volatile Array? _rows;

    internal DecodedLeaf(Array rows)
    {
        _rows = rows;
        Interlocked.Exchange(ref Kept[Interlocked.Increment(ref _added) % CountMax], this)?._rows = null;
    }

    /// <summary>By slot. Null once later leaves have displaced them.</summary>
    internal Array? Rows => _rows;
}
