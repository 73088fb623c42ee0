using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Custom;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;

namespace CoreEngine;

/// <summary>A handle to an object in a document. Handles are cheap and thread-safe. An object exists while it holds
/// data.</summary>
public interface IDocumentObject
{
    /// <summary>The object's path within its document, in the engine's encoding.</summary>
    internal ReadOnlyMemory<byte> Path { get; }
}

/// <summary>A 64-bit counter in which all concurrent changes count.</summary>
public readonly record struct DocumentCounter : IDocumentObject, IHasHandle
{
    internal DocumentCounter(Document? document, byte[] path) => Handle = new ObjectHandle(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle { get; }

    /// <summary>Adds an amount, which may be negative. The receipt's result is the new value at this replica.</summary>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority.</param>
    public ValueTask<DocumentReceipt> AddAsync(
        long amount, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Add(this, amount), copies, cancellationToken);

    /// <summary>Reads the value. If concurrent changes together exceed 64 bits, it is the nearest limit.</summary>
    public ValueTask<Reading<long>> ReadAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.PeekAsync(
            Handle.Path, 0, static (store, row, _) => CounterRule.Value(store, row), read, cancellationToken);
}

/// <summary>A set. Its <see cref="DocumentSetKind"/> resolves concurrent additions and removals.</summary>
public readonly record struct DocumentSet : IDocumentObject, IHasHandle
{
    internal DocumentSet(Document? document, byte[] path) => Handle = new ObjectHandle(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle { get; }

    /// <summary>Adds an element. The receipt's result is 1 if it was new at this replica.</summary>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority.</param>
    public ValueTask<DocumentReceipt> AddAsync(
        string element, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Add(this, element), copies, cancellationToken);

    /// <inheritdoc cref="AddAsync"/>
    public ValueTask<DocumentReceipt> AddBytesAsync(
        ReadOnlySpan<byte> element, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Add(this, element), copies, cancellationToken);

    /// <summary>Removes an element. The receipt's result is 1 if it was present at this replica.</summary>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority.</param>
    public ValueTask<DocumentReceipt> RemoveAsync(
        string element, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Remove(this, element), copies, cancellationToken);

    /// <inheritdoc cref="RemoveAsync"/>
    public ValueTask<DocumentReceipt> RemoveBytesAsync(
        ReadOnlySpan<byte> element, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Remove(this, element), copies, cancellationToken);

    /// <summary>Reads whether the set contains an element.</summary>
    public ValueTask<Reading<bool>> ContainsAsync(
        string element, DocumentRead read = default, CancellationToken cancellationToken = default)
    {
        StrictUtf8.Verify(element);
        return Handle.Document.PeekAsync(
            Handle.Path,
            element,
            static (store, row, text) =>
            {
                using var utf8 = new PooledUtf8(text);
                return TwoPhaseRule.Contains(store, row, utf8.Bytes);
            },
            read,
            cancellationToken);
    }

    /// <inheritdoc cref="ContainsAsync(string, DocumentRead, CancellationToken)"/>
    /// <param name="element">Must not be modified until the call completes.</param>
    public ValueTask<Reading<bool>> ContainsAsync(
        ReadOnlyMemory<byte> element, DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.PeekAsync(
            Handle.Path,
            element,
            static (store, row, bytes) => TwoPhaseRule.Contains(store, row, bytes.Span),
            read,
            cancellationToken);

    /// <summary>Reads the number of elements, in constant time.</summary>
    public ValueTask<Reading<int>> CountAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.PeekAsync(
            Handle.Path, 0, static (store, row, _) => ObjectItems.Count(store, row), read, cancellationToken);

    /// <summary>Reads the elements as text, sorted by their UTF-8 bytes. Invalid UTF-8 becomes U+FFFD, so read binary
    /// elements with <see cref="ReadBytesAsync"/>.</summary>
    public ValueTask<Reading<IReadOnlyList<string>>> ReadAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        ObjectScans.AllAsync(Handle.Document, Handle.Path, ObjectScans.Text, read, cancellationToken);

    /// <summary>Reads the elements as bytes, sorted.</summary>
    public ValueTask<Reading<IReadOnlyList<byte[]>>> ReadBytesAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        ObjectScans.AllAsync(Handle.Document, Handle.Path, ObjectScans.Bytes, read, cancellationToken);

    /// <summary>Reads a page of the elements as text. Invalid UTF-8 becomes U+FFFD.</summary>
    /// <inheritdoc cref="DocumentMap.KeysPageAsync"/>
    public ValueTask<Reading<DocumentPage<string>>> ReadPageAsync(
        int limit, string? cursor = null, DocumentRead read = default, CancellationToken cancellationToken = default) =>
        ObjectScans.PageAsync(Handle.Document, Handle.Path, ObjectScans.Text, (limit, cursor), read, cancellationToken);

    /// <summary>Reads a page of the elements as bytes.</summary>
    /// <inheritdoc cref="DocumentMap.KeysPageAsync"/>
    public ValueTask<Reading<DocumentPage<byte[]>>> ReadBytesPageAsync(
        int limit, string? cursor = null, DocumentRead read = default, CancellationToken cancellationToken = default) =>
        ObjectScans.PageAsync(
            Handle.Document, Handle.Path, ObjectScans.Bytes, (limit, cursor), read, cancellationToken);
}

/// <summary>A Boolean value, initially off. Its <see cref="DocumentFlagKind"/> resolves concurrent changes.</summary>
public readonly record struct DocumentFlag : IDocumentObject, IHasHandle
{
    internal DocumentFlag(Document? document, byte[] path) => Handle = new ObjectHandle(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle { get; }

    /// <summary>Turns the flag on or off. The receipt's result is 1 if that changed it at this replica.</summary>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority.</param>
    public ValueTask<DocumentReceipt> SetAsync(
        bool isOn, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Set(this, isOn), copies, cancellationToken);

    /// <summary>Reads whether the flag is on.</summary>
    public ValueTask<Reading<bool>> ReadAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.PeekAsync(
            Handle.Path, 0, static (store, row, _) => FlagRule.IsOn(store, row), read, cancellationToken);
}

/// <summary>A map from keys to nested objects. Its <see cref="DocumentMapKind"/> resolves concurrent removals and
/// changes.</summary>
public readonly record struct DocumentMap : IDocumentObject, IHasHandle
{
    internal DocumentMap(Document? document, byte[] path) => Handle = new ObjectHandle(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle { get; }

    /// <summary>The counter at a key.</summary>
    public DocumentCounter Counter(string key, DocumentCounterKind kind = DocumentCounterKind.UpAndDown) =>
        new(Handle.Owner, Under(DocumentKinds.Of(kind), key));

    /// <summary>The set at a key.</summary>
    public DocumentSet Set(string key, DocumentSetKind kind = DocumentSetKind.AdditionWins) =>
        new(Handle.Owner, Under(DocumentKinds.Of(kind), key));

    /// <summary>The grow-only set at a key.</summary>
    public DocumentGrowingSet GrowingSet(string key) => new(Handle.Owner, Under(ObjectKind.GrowSet, key));

    /// <summary>The register at a key.</summary>
    public DocumentRegister Register(string key, DocumentRegisterKind kind = DocumentRegisterKind.Latest) =>
        new(Handle.Owner, Under(DocumentKinds.Of(kind), key));

    /// <summary>The fields at a key.</summary>
    public DocumentFields Fields(string key) => new(Handle.Owner, Under(ObjectKind.LwwMap, key));

    /// <summary>The flag at a key.</summary>
    public DocumentFlag Flag(string key, DocumentFlagKind kind = DocumentFlagKind.OnWins) =>
        new(Handle.Owner, Under(DocumentKinds.Of(kind), key));

    /// <summary>The text at a key.</summary>
    public DocumentText Text(string key) => new(Handle.Owner, Under(ObjectKind.Text, key));

    /// <summary>The map at a key.</summary>
    public DocumentMap Map(string key, DocumentMapKind kind = DocumentMapKind.KeepsChange) =>
        new(Handle.Owner, Under(DocumentKinds.Of(kind), key));

    /// <summary>The object of a custom type at a key.</summary>
    /// <param name="type">One of <see cref="DocumentOptions.Types"/>.</param>
    /// <param name="key">The key.</param>
    public DocumentObject Object(IObjectType type, string key)
    {
        ArgumentNullException.ThrowIfNull(type);
        ArgumentOutOfRangeException.ThrowIfLessThan(type.Kind, (byte)ObjectKind.Custom, nameof(type));
        return new(Handle.Owner, Under(Handle.Owner?.KindOf(type) ?? (ObjectKind)type.Kind, key));
    }

    /// <summary>The list at a key.</summary>
    public DocumentList List(string key) => new(Handle.Owner, Under(ObjectKind.List, key));

    /// <summary>The tree at a key.</summary>
    public DocumentTree Tree(string key) => new(Handle.Owner, Under(ObjectKind.Tree, key));

    /// <summary>Removes a key, with everything that this replica has seen under it.</summary>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority.</param>
    public ValueTask<DocumentReceipt> RemoveAsync(
        string key, int? copies = null, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Remove(this, key), copies, cancellationToken);

    /// <summary>Reads the keys that hold data, sorted by their UTF-8 bytes.</summary>
    public ValueTask<Reading<IReadOnlyList<string>>> KeysAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        ObjectScans.AllAsync(Handle.Document, Handle.Path, ObjectScans.Text, read, cancellationToken);

    /// <summary>Reads a page of the keys that hold data.</summary>
    /// <param name="limit">The most items to return.</param>
    /// <param name="cursor">The previous page's <see cref="DocumentPage{T}.Next"/>, or null for the first page.</param>
    /// <exception cref="ArgumentException">The limit is not positive, or the cursor is malformed.</exception>
    public ValueTask<Reading<DocumentPage<string>>> KeysPageAsync(
        int limit, string? cursor = null, DocumentRead read = default, CancellationToken cancellationToken = default) =>
        ObjectScans.PageAsync(Handle.Document, Handle.Path, ObjectScans.Text, (limit, cursor), read, cancellationToken);

    /// <summary>Reads the sorted kinds of the objects under a key, named after their accessors, such as <c>Counter</c>
    /// or <c>Set.RemovalWins</c>. If a key was used for several kinds, all are kept until it is removed.</summary>
    public ValueTask<Reading<IReadOnlyList<string>>> KindsAsync(
        string key, DocumentRead read = default, CancellationToken cancellationToken = default)
    {
        byte[] name = StrictUtf8.GetBytes(key);
        return Handle.Document.ReadAsync(
            Handle.Path, (store, row) => (IReadOnlyList<string>)KindsOf(store, row, name), read, cancellationToken);
    }

    private static List<string> KindsOf(DotStore store, int row, ReadOnlySpan<byte> key)
    {
        var names = new List<string>();
        bool isRemoved = row < 0 || UpdateWinsRule.IsHidden(store, row, key);
        for (int kind = 0; !isRemoved && MapRule.TryNextAt(store, row, key, ref kind);)
        {
            names.Add(DocumentKinds.NameOf((ObjectKind)kind));
        }

        names.Sort(StringComparer.Ordinal);
        return names;
    }

    private byte[] Under(ObjectKind kind, string key) => PathOf(Handle.Path, kind, key);

    internal static byte[] PathOf(ReadOnlySpan<byte> parent, ObjectKind kind, string key)
    {
        using var utf8 = new PooledUtf8(key);
        ReadOnlySpan<byte> name = utf8.Bytes;
        int depth = parent.IsEmpty ? 0 : parent[0];
        if (name.Length > CrdtLimits.NameBytesMax || depth >= CrdtLimits.DepthMax)
        {
            throw new ArgumentException(
                $"A name can have at most {CrdtLimits.NameBytesMax} bytes and objects nest at most "
                + $"{CrdtLimits.DepthMax} deep; this one has {name.Length} bytes at depth {depth + 1}.",
                nameof(key));
        }

        int head = int.Max(parent.Length, 1);
        int length = head + 1 + Varint.SizeOf((ulong)name.Length) + name.Length;
        Span<byte> path = length <= PathCache.PathBytesMax ? stackalloc byte[PathCache.PathBytesMax] : new byte[length];
        parent.CopyTo(path);
        path[0] = (byte)(depth + 1);
        path[head] = (byte)kind;
        name.CopyTo(path[(head + 1 + Varint.Write(path[(head + 1)..], (ulong)name.Length))..]);
        return PathCache.Intern(path[..length]);
    }
}
