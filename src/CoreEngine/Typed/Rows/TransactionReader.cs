using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Typed.Rows;

/// <summary>Reads what <see cref="ResultWriter"/> has written.</summary>
internal static class TransactionReader
{
    /// <param name="parts">Gets the entry if it is a part. Clear it once the transaction has been applied.</param>
    /// <returns>False unless the entry completes a transaction that applies at this position.</returns>
    /// <exception cref="System.IO.InvalidDataException">Its effects are malformed.</exception>
    internal static bool TryRead(
        ResultHead head, ReadOnlySpan<byte> body, ulong position, List<byte[]> parts, out ReadOnlySpan<byte> reply,
        out ReadOnlySpan<byte> effects, out ReadOnlySpan<byte> changes)
    {
        reply = effects = changes = default;
        if (head.Kind is ResultKind.FirstPart or ResultKind.Part)
        {
            parts.RemoveRange(0, head.Kind == ResultKind.FirstPart ? parts.Count : 0);
            parts.Add(body.ToArray());
            return false;
        }

        if (!head.IsTransaction || !head.Follows(position))
        {
            return false;
        }

        var reader = new ByteReader(head.Kind == ResultKind.Last ? Join(parts) : body);
        _ = reader.TryBytes(int.MaxValue, out reply);
        changes = reader.Rest;
        effects = RowEffects.Take(ref changes);
        return true;
    }

    private static ReadOnlySpan<byte> Join(List<byte[]> parts)
    {
        var whole = new ByteBuffer(parts.Count * parts[0].Length);
        parts.ForEach(part => whole.Raw(part));
        return whole.Written;
    }
}
