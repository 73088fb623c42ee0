using System;
using System.Buffers;
using System.Buffers.Text;
using System.Collections.Generic;
using System.Linq;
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

        var joined = new FrozenVector(LatestDots(other));
        return new DocumentToken(Document, joined) { History = ulong.Min(History, other.History) };
    }

    /// <summary>Parses the text that <see cref="ToString"/> returns for a valid token.</summary>
    public static bool TryParse(ReadOnlySpan<char> text, out DocumentToken token)
    {
        token = default;
        byte[] bytes = new byte[Base64Url.GetMaxDecodedLength(text.Length)];
        return Base64Url.DecodeFromChars(text, bytes, out _, out int length) == OperationStatus.Done
            && TryRead(bytes.AsSpan(0, length), out token);
    }

    /// <summary>Returns text that is safe in an HTTP header or a URL.</summary>
    public override string ToString() => Base64Url.EncodeToString(ToBytes());

    /// <inheritdoc/>
    public bool Equals(DocumentToken other) =>
        (Document, History) == (other.Document, other.History) && LatestDots().SequenceEqual(other.LatestDots());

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

    /// <summary>The document's ID, then the dots as <see cref="VersionVector.Write"/> writes them. The history is the
    /// sequence of the highest actor ID, which is never assigned, so that 0.2.0 can parse the token.</summary>
    internal ReadOnlySpan<byte> ToBytes()
    {
        Dot[] dots = History == 0 ? LatestDots() : [.. LatestDots(), new Dot(CrdtLimits.ActorsMax, History)];
        var bytes = new ByteBuffer(64);
        bytes.Varint(Document);
        bytes.Varint((ulong)dots.Length);
        int next = 0;
        foreach (Dot dot in dots)
        {
            bytes.Varint((ulong)(dot.Actor - next));
            bytes.Varint(dot.Sequence);
            next = dot.Actor + 1;
        }

        return bytes.Written;
    }

    internal static bool TryRead(ReadOnlySpan<byte> bytes, out DocumentToken token)
    {
        token = default;
        var reader = new ByteReader(bytes);
        if (!reader.TryVarint(out ulong document) || document is 0 or > uint.MaxValue
            || !reader.TryCount(CrdtLimits.ActorsMax + 1, bytesEach: 2, out int count))
        {
            return false;
        }

        var dots = new Dot[count];
        for (int i = 0, next = 0; i < count; i++)
        {
            if (!TryReadDot(ref reader, next, out dots[i]))
            {
                return false;
            }

            next = dots[i].Actor + 1;
        }

        if (reader.IsAtEnd)
        {
            token = dots is [.. var events, { Actor: CrdtLimits.ActorsMax } history]
                ? new((uint)document, new FrozenVector(events)) { History = history.Sequence }
                : new((uint)document, new FrozenVector(dots));
        }

        return token.IsValid;
    }

    private static bool TryReadDot(ref ByteReader reader, int next, out Dot dot)
    {
        dot = reader.TryVarint(out ulong gap) && gap < (ulong)(CrdtLimits.ActorsMax + 1 - next)
            && reader.TryVarint(out ulong sequence) && sequence is > 0 and <= Dot.SequenceMax
            ? new Dot(next + (int)gap, sequence)
            : default;
        return dot.IsValid;
    }

    /// <summary>Each actor's latest dot in this token and another, in the order of actors.</summary>
    private Dot[] LatestDots(in DocumentToken other = default)
    {
        List<Dot> dots = [_dot, other._dot];
        _vector.AddTo(dots);
        other._vector.AddTo(dots);
        dots.Sort();
        return [.. dots.Where((dot, i) => dot.IsValid && (i == dots.Count - 1 || dots[i + 1].Actor != dot.Actor))];
    }
}
