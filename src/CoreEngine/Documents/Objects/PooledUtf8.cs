using System;
using System.Buffers;
using System.Runtime.CompilerServices;
using System.Text;

namespace CoreEngine.Documents;

/// <summary>A string as UTF-8, in a pooled buffer until it is disposed.</summary>
internal readonly ref struct PooledUtf8
{
    /// <summary>Longer strings are measured first, instead of reserving three bytes for each character.</summary>
    private const int EstimatedCharsMax = 1024;

    private readonly byte[] _buffer;

    /// <exception cref="ArgumentException">The text is null or contains an unpaired surrogate.</exception>
    internal PooledUtf8(string text, [CallerArgumentExpression(nameof(text))] string? parameter = null)
    {
        StrictUtf8.Verify(text, parameter);
        _buffer = ArrayPool<byte>.Shared.Rent(
            text.Length <= EstimatedCharsMax ? 3 * text.Length : Encoding.UTF8.GetByteCount(text));
        Bytes = _buffer.AsSpan(0, Encoding.UTF8.GetBytes(text, _buffer));
    }

    internal ReadOnlySpan<byte> Bytes { get; }

    internal void Dispose() => ArrayPool<byte>.Shared.Return(_buffer);
}
