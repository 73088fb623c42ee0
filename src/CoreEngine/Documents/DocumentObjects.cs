using System;
using System.Collections.Generic;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Custom;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;

namespace CoreEngine;

/// <summary>An object of a document. Cheap to make, safe from any thread; it is there while something is in it.
/// </summary>
public interface IDocumentObject
{
    /// <summary>Its place in the document, as the engine writes it.</summary>
    ReadOnlyMemory<byte> Path { get; }
}

/// <summary>A counter: adds, takes unless its <see cref="DocumentCounterKind"/> forbids it, can be reset. Concurrent
/// changes all count.</summary>
public readonly record struct DocumentCounter : IDocumentObject, IHasHandle
{
    internal DocumentCounter(Document document, byte[] path) => Handle = new ObjectHandle(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle { get; }

    /// <summary>Adds an amount, or takes it; the receipt's result is the value that this replica has then.</summary>
    /// <param name="copies">Replicas that must have it on their media first.</param>
    public ValueTask<DocumentReceipt> AddAsync(
        long amount, int copies = 1, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Add(this, amount), copies, cancellationToken);

    /// <summary>Its value.</summary>
    public ValueTask<Reading<long>> ReadAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.ReadAsync(
            Handle.Path, static (store, row) => CounterRule.Value(store, row), read, cancellationToken);
}

/// <summary>A set. What becomes of an element that is added and removed at once its <see cref="DocumentSetKind"/> says:
/// mostly it stays.</summary>
public readonly record struct DocumentSet : IDocumentObject, IHasHandle
{
    internal DocumentSet(Document document, byte[] path) => Handle = new ObjectHandle(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle { get; }

    /// <summary>Adds an element; the receipt's result is 1 when it was new here.</summary>
    /// <param name="copies">Replicas that must have it on their media first.</param>
    public ValueTask<DocumentReceipt> AddAsync(
        string element, int copies = 1, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Add(this, element), copies, cancellationToken);

    /// <summary>Removes an element as this replica sees it; the receipt's result is 1 when it was there.</summary>
    /// <param name="copies">Replicas that must have it on their media first.</param>
    public ValueTask<DocumentReceipt> RemoveAsync(
        string element, int copies = 1, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Remove(this, element), copies, cancellationToken);

    /// <summary>Whether an element is in it.</summary>
    public ValueTask<Reading<bool>> ContainsAsync(
        string element, DocumentRead read = default, CancellationToken cancellationToken = default) =>
        ContainsAsync(StrictUtf8.GetBytes(element), read, cancellationToken);

    /// <inheritdoc cref="ContainsAsync(string, DocumentRead, CancellationToken)"/>
    /// <param name="element">Not to be changed until the call has ended.</param>
    public ValueTask<Reading<bool>> ContainsAsync(
        ReadOnlyMemory<byte> element, DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.ReadAsync(
            Handle.Path, (store, row) => TwoPhaseRule.Contains(store, row, element.Span), read, cancellationToken);

    /// <summary>How many elements are in it.</summary>
    public ValueTask<Reading<int>> CountAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.ReadAsync(
            Handle.Path, static (store, row) => Elements(store, row, static _ => true).Count, read, cancellationToken);

    /// <summary>Its elements, sorted by their bytes.</summary>
    public ValueTask<Reading<IReadOnlyList<string>>> ReadAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.ReadAsync(
            Handle.Path,
            static (store, row) =>
            {
                List<string> found = Elements(store, row, Encoding.UTF8.GetString);
                found.Sort(StrictUtf8.ByteOrder);
                return (IReadOnlyList<string>)found;
            },
            read,
            cancellationToken);

    /// <summary>Its elements, sorted, as bytes.</summary>
    public ValueTask<Reading<IReadOnlyList<byte[]>>> ReadBytesAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.ReadAsync(
            Handle.Path,
            static (store, row) =>
            {
                List<byte[]> found = Elements(store, row, static element => element.ToArray());
                found.Sort(static (one, other) => one.AsSpan().SequenceCompareTo(other));
                return (IReadOnlyList<byte[]>)found;
            },
            read,
            cancellationToken);

    private static List<T> Elements<T>(DotStore store, int row, Func<ReadOnlySpan<byte>, T> toElement)
    {
        var found = new List<T>();
        for (int slot = row < 0 ? -1 : store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            // Of an element that was added more than once at the same time, the first entry speaks.
            if (store.First(row, store.ElementOf(slot)) == slot
                && TwoPhaseRule.Contains(store, row, store.ElementOf(slot)))
            {
                found.Add(toElement(store.ElementOf(slot)));
            }
        }

        return found;
    }
}

/// <summary>A flag. What it is when it is switched on and off at once its <see cref="DocumentFlagKind"/> says: mostly
/// on.</summary>
public readonly record struct DocumentFlag : IDocumentObject, IHasHandle
{
    internal DocumentFlag(Document document, byte[] path) => Handle = new ObjectHandle(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle { get; }

    /// <summary>Switches it.</summary>
    /// <param name="copies">Replicas that must have it on their media first.</param>
    public ValueTask<DocumentReceipt> SetAsync(
        bool isOn, int copies = 1, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Set(this, isOn), copies, cancellationToken);

    /// <summary>Whether it is on.</summary>
    public ValueTask<Reading<bool>> ReadAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.ReadAsync(
            Handle.Path, static (store, row) => FlagRule.IsOn(store, row), read, cancellationToken);
}

/// <summary>Keys with objects of their own. What a key keeps that is removed and changed at once the map's
/// <see cref="DocumentMapKind"/> says: mostly only the change.</summary>
public readonly record struct DocumentMap : IDocumentObject, IHasHandle
{
    internal DocumentMap(Document document, byte[] path) => Handle = new ObjectHandle(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle { get; }

    /// <summary>The counter at a key.</summary>
    public DocumentCounter Counter(string key, DocumentCounterKind kind = DocumentCounterKind.UpAndDown) =>
        new(Handle.Document, Under(DocumentKinds.Of(kind), key));

    /// <summary>The set at a key.</summary>
    public DocumentSet Set(string key, DocumentSetKind kind = DocumentSetKind.AdditionWins) =>
        new(Handle.Document, Under(DocumentKinds.Of(kind), key));

    /// <summary>The set at a key from which nothing is removed, but with the key.</summary>
    public DocumentGrowingSet GrowingSet(string key) => new(Handle.Document, Under(ObjectKind.GrowSet, key));

    /// <summary>The register at a key.</summary>
    public DocumentRegister Register(string key, DocumentRegisterKind kind = DocumentRegisterKind.Latest) =>
        new(Handle.Document, Under(DocumentKinds.Of(kind), key));

    /// <summary>The fields at a key.</summary>
    public DocumentFields Fields(string key) => new(Handle.Document, Under(ObjectKind.LwwMap, key));

    /// <summary>The flag at a key.</summary>
    public DocumentFlag Flag(string key, DocumentFlagKind kind = DocumentFlagKind.OnWins) =>
        new(Handle.Document, Under(DocumentKinds.Of(kind), key));

    /// <summary>The map at a key.</summary>
    public DocumentMap Map(string key, DocumentMapKind kind = DocumentMapKind.KeepsChange) =>
        new(Handle.Document, Under(DocumentKinds.Of(kind), key));

    /// <summary>The object of a host's own type at a key.</summary>
    /// <param name="type">One of <see cref="DocumentOptions.Types"/>.</param>
    /// <param name="key">Names it.</param>
    public DocumentObject Object(IObjectType type, string key) =>
        new(Handle.Document, Under(Handle.Document.KindOf(type), key));

    /// <summary>Removes a key with all that is seen under it.</summary>
    /// <param name="copies">Replicas that must have it on their media first.</param>
    public ValueTask<DocumentReceipt> RemoveAsync(
        string key, int copies = 1, CancellationToken cancellationToken = default) =>
        Handle.Document.CommitAsync(Document.Rent().Remove(this, key), copies, cancellationToken);

    /// <summary>The keys under which there is anything, sorted by their bytes.</summary>
    public ValueTask<Reading<IReadOnlyList<string>>> KeysAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        Handle.Document.ReadAsync(Handle.Path, Document.KeysOf, read, cancellationToken);

    /// <summary>What is under a key, by the methods that lead there, such as <c>Counter</c> or <c>Set.RemovalWins</c>,
    /// sorted. More than one is a conflict, mostly of replicas that made the key at the same time: all are kept until
    /// it is removed.</summary>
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
        byte[] name = StrictUtf8.GetBytes(key);
        int depth = parent.IsEmpty ? 0 : parent[0];
        if (name.Length > CrdtLimits.NameBytesMax || depth >= CrdtLimits.DepthMax)
        {
            throw new ArgumentException(
                $"A name can have at most {CrdtLimits.NameBytesMax} bytes and objects nest at most "
                + $"{CrdtLimits.DepthMax} deep; this one has {name.Length} bytes at depth {depth + 1}.",
                nameof(key));
        }

        var path = new ByteBuffer(parent.Length + name.Length + 8);
        path.Byte((byte)(depth + 1));
        path.Raw(parent.IsEmpty ? default : parent[1..]);
        path.Byte((byte)kind);
        path.Bytes(name);
        return path.Written.ToArray();
    }
}
