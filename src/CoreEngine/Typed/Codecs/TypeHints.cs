using System;
using System.Buffers;
using System.Buffers.Text;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Unicode;

namespace CoreEngine.Typed.Codecs;

/// <summary>Marks the text of a reply or a store's value that a later release would misread as bytes or as a
/// DateTime. Such JSON is stored without its <see cref="Shape"/>.</summary>
/// <remarks>The hint is a needless escape, so every other reader gets the same text. No release has written bytes or
/// a DateTime with one.</remarks>
internal static class TypeHints
{
    /// <summary>The last member of an object that has a <see cref="Shape.Label"/> as its hint.</summary>
    internal const string Member = "$as";

    private const int DateLength = 10;
    private const int StackBytes = 128;

    private static readonly SearchValues<char> Base64Chars =
        SearchValues.Create("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=");

    private static readonly SearchValues<char> TimeChars = SearchValues.Create("0123456789T:.+-");

    /// <summary>Escapes the T of a time. A name cannot be written raw.</summary>
    private static readonly JavaScriptEncoder KeyEncoder = JavaScriptEncoder.Create(UnicodeRange.Create(' ', 'S'));

    internal static bool MayBeIn(ReadOnlySpan<byte> json) => json.IndexOf("\\u00"u8) >= 0 || json.IndexOf("$as"u8) >= 0;

    /// <returns>False if the value needs no hint, and nothing is written.</returns>
    internal static bool TryWrite<T>(Utf8JsonWriter writer, T value)
    {
        ReadOnlySpan<char> text = TextOf(value, stackalloc char[StackBytes / 2]);
        int at = SignIn(text);
        if (at < 0 && !text.IsEmpty && text.Length % 4 == 0 && !text.ContainsAnyExcept(Base64Chars))
        {
            at = text.Length - 1;
        }

        if (at >= 0)
        {
            WriteEscaping(writer, text, at);
        }

        return at >= 0;
    }

    /// <inheritdoc cref="TryWrite"/>
    internal static bool TryWriteKey<T>(Utf8JsonWriter writer, T key)
    {
        ReadOnlySpan<char> text = TextOf(key, stackalloc char[StackBytes / 2]);
        if (SignIn(text) < 0)
        {
            return false;
        }

        writer.WritePropertyName(JsonEncodedText.Encode(text, KeyEncoder));
        return true;
    }

    /// <summary>Call it before a value or a key is read as this type.</summary>
    internal static void Check<T>(in Utf8JsonReader reader, JsonUse use)
    {
        bool isBinary = typeof(T) == typeof(byte[]) || typeof(T) == typeof(ReadOnlyMemory<byte>);
        if ((isBinary || typeof(T) == typeof(DateTime)) && use is JsonUse.Reply or JsonUse.Value
            && HasHint(reader.ValueSpan))
        {
            throw new JsonException(isBinary
                ? "It was written as text, which would be decoded as Base64. Keep its type, and add a new member."
                : "It was written with an offset, which a DateTime would drop. Keep its type, and add a new member.");
        }
    }

    /// <summary>System.Text.Json escapes a plus sign, in capitals, when it copies JSON. It skips Base64's spaces.
    /// </summary>
    private static bool HasHint(ReadOnlySpan<byte> written) => written.ContainsAny("\\ "u8)
        && (written.Contains((byte)' ') || written.Count((byte)'\\') > written.Count("\\u002B"u8));

    /// <summary>A DateTimeOffset has the text that System.Text.Json gives it. Other types than string have none.
    /// </summary>
    private static ReadOnlySpan<char> TextOf<T>(T value, Span<char> buffer)
    {
        if (typeof(T) != typeof(DateTimeOffset) || value is not DateTimeOffset time)
        {
            return typeof(T) == typeof(string) ? value as string : null;
        }

        _ = time.TryFormat(buffer, out int length, "O");
        ReadOnlySpan<char> offset = buffer[(length - "+00:00".Length)..length];
        int clock = buffer[..(length - offset.Length)].TrimEnd('0').TrimEnd('.').Length;
        offset.CopyTo(buffer[clock..]);
        return buffer[..(clock + offset.Length)];
    }

    /// <returns>Where a time's offset begins, or -1 for any other text.</returns>
    private static int SignIn(ReadOnlySpan<char> text) =>
        text.Length > DateLength && text[DateLength] == 'T' && !text.ContainsAnyExcept(TimeChars)
        && text.LastIndexOfAny('+', '-') is > DateLength and var sign
            ? sign
            : -1;

    /// <param name="text">ASCII that needs no other escape.</param>
    private static void WriteEscaping(Utf8JsonWriter writer, ReadOnlySpan<char> text, int at)
    {
        int length = text.Length + "\"\"u00xx".Length;
        byte[]? rented = length > StackBytes ? ArrayPool<byte>.Shared.Rent(length) : null;
        Span<byte> json = (rented is null ? stackalloc byte[StackBytes] : rented)[..length];
        json[0] = json[^1] = (byte)'"';
        _ = Ascii.FromUtf16(text[..at], json[1..], out _);
        "\\u00"u8.CopyTo(json[(at + 1)..]);
        _ = Utf8Formatter.TryFormat((byte)text[at], json[(at + 5)..], out _, new('x', 2));
        _ = Ascii.FromUtf16(text[(at + 1)..], json[(at + 7)..], out _);
        writer.WriteRawValue(json, skipInputValidation: true);
        if (rented is not null)
        {
            ArrayPool<byte>.Shared.Return(rented);
        }
    }
}
