using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Documents;

/// <summary>The part of a partition that one handle of a named document may use. Thread-safe.</summary>
/// <param name="root">The path of the map that holds the document's objects.</param>
internal sealed class DocumentScope(DocumentDirectory.Entry entry, ulong generation, byte[] root)
{
    private volatile bool _isClosed;

    internal byte[] Root => root;

    internal ulong Generation => generation;

    /// <summary>Why the handle refuses calls; code None while it does not.</summary>
    internal Refusal Ended => new(
        _isClosed ? RefusalCode.Closing
        : entry.Generation > generation ? RefusalCode.DocumentDeleted
        : RefusalCode.None);

    internal void Close() => _isClosed = true;

    /// <summary>Throws unless a path lies inside the document. An application's own <see cref="IDocumentObject"/> has
    /// no owner to compare, and could otherwise reach the partition's other documents.</summary>
    internal void VerifyContains(ReadOnlySpan<byte> path)
    {
        if (path[0] <= root[0] || !path[1..].StartsWith(root.AsSpan(1)))
        {
            throw new ArgumentException("The object belongs to another document. Get it from this Document.");
        }
    }

    /// <summary>The same for each operation of a change.</summary>
    internal void VerifyContainsAll(ReadOnlySpan<byte> operations)
    {
        var reader = new ByteReader(operations);
        while (Operation.TryRead(ref reader, out Operation operation))
        {
            VerifyContains(operation.Path);
        }
    }
}
