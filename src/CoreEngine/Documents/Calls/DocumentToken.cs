using System;
using System.Buffers.Text;
using CoreEngine.Documents;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Wire;

namespace CoreEngine;

/// <summary>A client's position in a document. A read with the token, at any replica, sees the client's earlier writes
/// and reads and everything they depend on (Terry et al. 1994).</summary>
/// <remarks>Tokens come from receipts and reads, and <see cref="Join"/> combines them. They are not signed. A read is
/// refused with Behind if the token names events that do not arrive, including those that a removed replica had not
/// replicated. It is refused with AnotherHistory after a restore, a new format or a forced recovery.</remarks>
public readonly struct DocumentToken : IEquatable<DocumentToken>
{
    private readonly Dot _dot;
    private readonly FrozenVector _vector;

    internal DocumentToken(uint document, Dot dot)
    {
        Document = document;
        _dot = dot;
    }

    internal DocumentToken(uint document, VersionVector vector)
        : this(document, new FrozenVector(vector))
    {
    }

    internal DocumentToken(uint document, in FrozenVector vector)
    {
        Document = document;
        _vector = vector;
    }

    /// <summary>The document's ID; 0 for the default token.</summary>
    public uint Document { get; }

    /// <summary>False for <c>default</c>.</summary>
    public bool IsValid => Document != 0;

    /// <summary>The one event that the token stands for; not valid if it holds a vector.</summary>
    internal Dot Dot => _dot;

    /// <summary>The history that the events belong to.</summary>
    internal ulong History { get; init; }

    /// <summary>Returns a token that covers both this one and another. Either may be the default token. If they are
    /// of different histories, the result is refused like the older one.</summary>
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
        return new DocumentToken(Document, joined) { History = ulong.Min(History, other.History) };
    }

    /// <summary>Parses the text that <see cref="ToString"/> returns for a valid token.</summary>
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
        if (!reader.TryVarint(out ulong document) || document is 0 or > uint.MaxValue
            || !vector.TryRead(ref reader, isTagged: true, out ulong history) || !reader.IsAtEnd)
        {
            return false;
        }

        token = new DocumentToken((uint)document, vector) { History = history };
        return true;
    }

    /// <summary>Returns text that is safe in an HTTP header or a URL.</summary>
    public override string ToString()
    {
        var bytes = new ByteBuffer(64);
        bytes.Varint(Document);
        ToVector().Write(bytes, History);
        return Base64Url.EncodeToString(bytes.Written);
    }

    /// <inheritdoc/>
    public bool Equals(DocumentToken other) =>
        (Document, History) == (other.Document, other.History) && ToVector().Equals(other.ToVector());

    /// <inheritdoc/>
    public override bool Equals(object? obj) => obj is DocumentToken other && Equals(other);

    /// <inheritdoc/>
    public override int GetHashCode() => Document.GetHashCode();

    /// <summary>Whether two tokens name the same events.</summary>
    public static bool operator ==(DocumentToken left, DocumentToken right) => left.Equals(right);

    /// <summary>Whether two tokens differ.</summary>
    public static bool operator !=(DocumentToken left, DocumentToken right) => !left.Equals(right);

    /// <summary>Whether a state with this version vector includes everything that the token covers.</summary>
    internal bool IsCoveredBy(VersionVector vector) =>
        _dot.IsValid ? vector.Covers(_dot.Value) : _vector.IsCoveredBy(vector);

    private VersionVector ToVector()
    {
        VersionVector vector = _vector.Thaw();
        if (_dot.IsValid)
        {
            vector[_dot.Actor] = _dot.Sequence;
        }

        return vector;
    }
}
