using System;
using System.Buffers;
using System.Threading.Tasks;

namespace CoreEngine.Documents;

/// <summary>Passes a value to the application's buffer writer through a pooled array, so that the writer does not run
/// while the document is being read, nor after the call was cancelled.</summary>
internal readonly struct ValueCopy(IBufferWriter<byte> destination)
    : ICallStep<Reading<ArraySegment<byte>>, Reading<bool>>
{
    internal static ArraySegment<byte> Rent(ReadOnlySpan<byte> value)
    {
        byte[] copy = ArrayPool<byte>.Shared.Rent(value.Length);
        value.CopyTo(copy);
        return new ArraySegment<byte>(copy, 0, value.Length);
    }

    /// <param name="read">Gives the result of <see cref="Rent"/>, or default if there is no value.</param>
    internal ValueTask<Reading<bool>> StartAsync(ValueTask<Reading<ArraySegment<byte>>> read) =>
        PooledCall<ValueCopy, Reading<ArraySegment<byte>>, Reading<bool>>.Start(read, this);

    public ValueTask<Reading<bool>> FinishAsync(in Reading<ArraySegment<byte>> first)
    {
        ArraySegment<byte> value = first.IsGranted ? first.Value : default;
        if (value.Array is { } copy)
        {
            destination.Write(value.AsSpan());
            ArrayPool<byte>.Shared.Return(copy);
        }

        return new(new Reading<bool>(value.Array is not null, first.Token, first.Guarantee, first.Refusal));
    }
}
