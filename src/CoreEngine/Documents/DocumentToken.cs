using System;
using System.Buffers.Text;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Wire;

namespace CoreEngine;

/// <summary>How far a client has come in a document: given to a read at any replica, it sees its own writes, what it
/// had read, and all that those rest on (Terry and others 1994).</summary>
/// <remarks>From a receipt or a reading; <see cref="Join"/> keeps one for both. Not signed: a token made up costs its
/// maker a wait, nothing else.</remarks>
public readonly struct DocumentToken : IEquatable<DocumentToken>
{
    private readonly Dot _dot;
    private readonly VersionVector? _vector;

    internal DocumentToken(uint document, Dot dot)
    {
        Document = document;
        _dot = dot;
    }

    internal DocumentToken(uint document, VersionVector vector)
    {
        Document = document;
        _vector = vector;
    }

    /// <summary>The document; 0 in a token that was never given out.</summary>
    public uint Document { get; }

    /// <summary>False for <c>default</c>.</summary>
    public bool IsValid => Document != 0;

    /// <summary>The one event that the token stands for; not valid if it holds a vector.</summary>
    internal Dot Dot => _dot;

    /// <summary>What both have seen; they belong to one document, or one was never given out.</summary>
    /// <exception cref="ArgumentException">The tokens belong to different documents.</exception>
    public DocumentToken Join(in DocumentToken other)
    {
        if (!IsValid || !other.IsValid)
        {
            return IsValid ? this : other;
        }

        if (Document != other.Document)
        {
            throw new ArgumentException("Cannot join tokens of different documents. Keep one for each.", nameof(other));
        }

        VersionVector joined = ToVector();
        joined.Join(other.ToVector());
        return new DocumentToken(Document, joined);
    }

    /// <summary>Reads the text form, as <see cref="ToString"/> gives it.</summary>
    public static bool TryParse(ReadOnlySpan<char> text, out DocumentToken token)
    {
        token = default;
        byte[] bytes = new byte[Base64Url.GetMaxDecodedLength(text.Length)];
        if (!Base64Url.IsValid(text) || !Base64Url.TryDecodeFromChars(text, bytes, out int length))
        {
            return false;
        }

        var reader = new ByteReader(bytes.AsSpan(0, length));
        var vector = new VersionVector();
        if (!reader.TryVarint(out ulong document) || document is 0 or > uint.MaxValue || !vector.TryRead(ref reader)
            || !reader.IsAtEnd)
        {
            return false;
        }

        token = new DocumentToken((uint)document, vector);
        return true;
    }

    /// <summary>Text that fits into a header or a URL.</summary>
    public override string ToString()
    {
        var bytes = new ByteBuffer(64);
        bytes.Varint(Document);
        ToVector().Write(bytes);
        return Base64Url.EncodeToString(bytes.Written);
    }

    /// <inheritdoc/>
    public bool Equals(DocumentToken other) => Document == other.Document && ToVector().Equals(other.ToVector());

    /// <inheritdoc/>
    public override bool Equals(object? obj) => obj is DocumentToken other && Equals(other);

    /// <inheritdoc/>
    public override int GetHashCode() => Document.GetHashCode();

    /// <summary>Both have come equally far.</summary>
    public static bool operator ==(DocumentToken left, DocumentToken right) => left.Equals(right);

    /// <summary>They have not.</summary>
    public static bool operator !=(DocumentToken left, DocumentToken right) => !left.Equals(right);

    /// <summary>A state that reflects a vector shows all that the token has seen.</summary>
    internal bool IsCoveredBy(VersionVector vector) =>
        _vector is null ? !_dot.IsValid || vector.Covers(_dot.Value) : vector.Includes(_vector);

    private VersionVector ToVector()
    {
        var vector = new VersionVector();
        if (_vector is not null)
        {
            vector.CopyFrom(_vector);
        }
        else if (_dot.IsValid)
        {
            vector[_dot.Actor] = _dot.Sequence;
        }

        return vector;
    }
}
