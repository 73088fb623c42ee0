using System;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Documents;

/// <summary>Implemented by the engine's own <see cref="IDocumentObject"/> types.</summary>
internal interface IHasHandle
{
    ObjectHandle Handle { get; }
}

/// <summary>The document and path behind a public object type.</summary>
/// <param name="Owner">Null for <c>default</c>, for an object of a <see cref="LocalDocument"/>, and for an
/// application's own <see cref="IDocumentObject"/>.</param>
/// <param name="Path">Null for <c>default</c>.</param>
internal readonly record struct ObjectHandle(Document? Owner, byte[] Path)
{
    internal Document Document => Owner ?? throw NoDocument();

    public bool Equals(ObjectHandle other) => Owner == other.Owner && Path.AsSpan().SequenceEqual(other.Path);

    public override int GetHashCode() => HashCode.Combine(Owner, StateHash.Of(Path));

    /// <summary>The handle of any object. A path supplied by the application is copied and validated.</summary>
    internal static ObjectHandle Of(IDocumentObject target)
    {
        if (target is IHasHandle known)
        {
            return known.Handle;
        }

        byte[] path = target.Path.ToArray();
        var reader = new ByteReader(path);
        return ObjectPath.TryRead(ref reader, out _) && reader.IsAtEnd ? new(null, path) : throw NoDocument();
    }

    /// <summary>The path, after checking that the object belongs to the document, if one is given.</summary>
    internal byte[] PathIn(DocumentIdentity? document)
    {
        document?.VerifyOwns(Owner?.Identity);
        return Path ?? throw NoDocument();
    }

    internal static ArgumentException NotLocal() =>
        new("The object belongs to a Document of an engine. Get it from the LocalDocument.");

    private static ArgumentException NoDocument() => new(
        "The object belongs to no document of an engine. Get it from a Document or a DocumentMap. For an object of a "
        + "LocalDocument, use LocalDocument.Commit and LocalDocument.View.");
}
