using System;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Documents;

/// <summary>Reduces the results of a change's operations to the two numbers in its receipt.</summary>
internal static class ChangeResults
{
    /// <param name="operations">The change.</param>
    /// <param name="results">One zig-zag varint for each operation.</param>
    internal static (long First, long Sum) Summarize(ReadOnlySpan<byte> operations, ReadOnlySpan<byte> results)
    {
        var reader = new ByteReader(results);
        var source = new ByteReader(operations);
        long? first = null;
        Int128 sum = 0;
        for (int unread = 1; reader.TryVarint(out ulong coded); unread++)
        {
            long result = Varint.UnZigZag(coded);
            first ??= result;

            // A two-phase set reports a permanently removed element as -1, which is not a count.
            sum += result == -1 && KindAfter(ref source, ref unread) == ObjectKind.TwoPhaseSet ? 0 : result;
        }

        return (first ?? 0, long.CreateSaturating(sum));
    }

    private static ObjectKind KindAfter(ref ByteReader source, ref int unread)
    {
        ObjectKind kind = default;
        for (; unread > 0 && Operation.TryRead(ref source, out Operation operation); unread--)
        {
            kind = ObjectPath.KindOf(operation.Path);
        }

        return kind;
    }
}
