using System;
using System.Buffers.Binary;
using System.Buffers.Text;

namespace CoreEngine.Model;

/// <summary>A client's position in a group's log, for read-your-writes and monotonic reads on any replica.</summary>
/// <remarks>Receipts and read results provide tokens, and <see cref="Join"/> combines them. Tokens are not signed. The
/// binary form is little-endian: <c>u32 group | u64 config epoch | u64 term | u64 index</c>.</remarks>
/// <param name="Group">The group ID, or 0 in a default token.</param>
/// <param name="ConfigEpoch">The configuration at that position.</param>
/// <param name="LeaderEpoch">The term of the entry at that position.</param>
/// <param name="Index">A read must reflect everything up to here.</param>
public readonly record struct SessionToken(uint Group, ulong ConfigEpoch, ulong LeaderEpoch, ulong Index)
{
    /// <summary>Bytes of the encoded form.</summary>
    public const int Bytes = 28;

    /// <summary>Creates the token for a log position.</summary>
    public SessionToken(in LineCoordinate place)
        : this(place.Group, place.ConfigEpoch, place.LeaderEpoch, place.Index)
    {
    }

    /// <summary>False for <c>default</c>.</summary>
    public bool IsValid => Group != 0;

    /// <summary>The log position.</summary>
    public LineCoordinate Coordinate => new(Group, ConfigEpoch, LeaderEpoch, Index);

    /// <inheritdoc cref="LineCoordinate.History"/>
    public ulong History => HistoryTerms.IdOf(LeaderEpoch);

    /// <summary>Returns the later of two tokens, by history and then by index. A default token is ignored.</summary>
    /// <exception cref="ArgumentException">The tokens belong to different groups.</exception>
    public SessionToken Join(in SessionToken other)
    {
        if (!IsValid || !other.IsValid)
        {
            return IsValid ? this : other;
        }

        if (Group != other.Group)
        {
            throw new ArgumentException("tokens of different groups cannot be joined; keep one each", nameof(other));
        }

        return (other.History == History ? other.Index > Index : other.History > History) ? other : this;
    }

    /// <summary>Writes the encoded form.</summary>
    /// <param name="target">At least <see cref="Bytes"/> bytes.</param>
    public void Write(Span<byte> target)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(target, Group);
        BinaryPrimitives.WriteUInt64LittleEndian(target[4..], ConfigEpoch);
        BinaryPrimitives.WriteUInt64LittleEndian(target[12..], LeaderEpoch);
        BinaryPrimitives.WriteUInt64LittleEndian(target[20..], Index);
    }

    /// <summary>Reads the encoded form. False when the length is wrong or no group is named.</summary>
    public static bool TryRead(ReadOnlySpan<byte> source, out SessionToken token)
    {
        token = default;
        if (source.Length != Bytes)
        {
            return false;
        }

        token = new SessionToken(
            BinaryPrimitives.ReadUInt32LittleEndian(source),
            BinaryPrimitives.ReadUInt64LittleEndian(source[4..]),
            BinaryPrimitives.ReadUInt64LittleEndian(source[12..]),
            BinaryPrimitives.ReadUInt64LittleEndian(source[20..]));
        return token.IsValid;
    }

    /// <summary>Reads the text form, as <see cref="ToString"/> gives it.</summary>
    public static bool TryParse(ReadOnlySpan<char> text, out SessionToken token)
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        token = default;
        return Base64Url.IsValid(text, out int length)
            && length == Bytes
            && Base64Url.TryDecodeFromChars(text, bytes, out int written)
            && TryRead(bytes[..written], out token);
    }

    /// <summary>38 characters that fit into a header or a URL.</summary>
    public override string ToString()
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        Write(bytes);
        return Base64Url.EncodeToString(bytes);
    }
}
