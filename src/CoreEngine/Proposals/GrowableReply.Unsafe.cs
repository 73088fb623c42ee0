using System;
using System.Buffers;
using System.Runtime.InteropServices;

namespace CoreEngine.Proposals;

/// <summary>A reply buffer that grows to fit, so that a pending call need not reserve the largest reply.</summary>
/// <remarks>MemoryMarshal only finds the owner of a buffer; all access is bounds-checked.</remarks>
internal abstract class GrowableReply : MemoryManager<byte>
{
    private ProposalCell.ShortReply _short;
    private byte[]? _long;

    /// <summary>Returns the caller's buffer, enlarged to the length if it is growable.</summary>
    internal static Span<byte> Fit(Memory<byte> buffer, int length) =>
        length > buffer.Length && Of(buffer) is { } owner
            ? owner._long = ArrayPool<byte>.Shared.Rent(length)
            : buffer.Span;

    /// <summary>The most bytes that a caller's buffer can receive.</summary>
    internal static int CapacityOf(Memory<byte> buffer) => Of(buffer) is null ? buffer.Length : int.MaxValue;

    public sealed override Span<byte> GetSpan() => _long is null ? _short : _long.AsSpan();

    public sealed override MemoryHandle Pin(int elementIndex = 0) => throw new NotSupportedException();

    public sealed override void Unpin() => throw new NotSupportedException();

    protected sealed override void Dispose(bool disposing) => Shrink();

    protected void Shrink()
    {
        if (_long is not null)
        {
            ArrayPool<byte>.Shared.Return(_long);
            _long = null;
        }
    }

    private static GrowableReply? Of(Memory<byte> buffer) =>
        MemoryMarshal.TryGetMemoryManager<byte, GrowableReply>(buffer, out GrowableReply? owner) ? owner : null;
}
