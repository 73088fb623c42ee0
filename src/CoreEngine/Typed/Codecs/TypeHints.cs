using System;
using System.Buffers;
using System.Buffers.Text;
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
    private const int EscapeLength = 6;
    private const int StackBytes = 128;

    private static readonly SearchValues<char> TimeChars = SearchValues.Create("0123456789T:.+-");

    /// <summary>Escapes the T of a time. A name cannot be written raw.</summary>
    private static readonly JavaScriptEncoder KeyEncoder = JavaScriptEncoder.Create(UnicodeRange.Create(' ', 'S'));

    internal static bool ApplyTo<T>() => typeof(T) == typeof(string) || typeof(T) == typeof(DateTimeOffset);

    internal static bool MayBeIn(ReadOnlySpan<byte> json) => json.IndexOf("\\u00"u8) >= 0 || json.IndexOf("$as"u8) >= 0;

    /// <returns>False if the value needs no hint, and nothing is written.</returns>
    internal static bool TryWrite<T>(Utf8JsonWriter writer, T value)
    {
        ReadOnlySpan<char> text = TextOf(value, stackalloc char[StackBytes / 2]);
        int at = SignIn(text);
        at = at < 0 && !text.IsEmpty && Base64.IsValid(text) ? 0 : at;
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
            && reader.ValueIsEscaped && (isBinary ? HasTextHint(reader.ValueSpan) : HasTimeHint(reader.ValueSpan)))
        {
            throw new JsonException(isBinary
                ? "It was written as text, which would be decoded as Base64. Keep its type, and add a new member."
                : "It was written with an offset, which a DateTime would drop. Keep its type, and add a new member.");
        }
    }

    /// <summary>System.Text.Json escapes a plus sign, in capitals, when it copies JSON.</summary>
    private static bool HasTextHint(ReadOnlySpan<byte> written) =>
        written.StartsWith("\\u00"u8) && !written.StartsWith("\\u002B"u8);

    private static bool HasTimeHint(ReadOnlySpan<byte> written) =>
        written[written.IndexOf((byte)'\\')..] is var escape
        && (escape.StartsWith("\\u002b"u8) || escape.StartsWith("\\u002d"u8) || escape.StartsWith("\\u0054"u8));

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

    /// <param name="text">ASCII without a quote or a backslash.</param>
    private static void WriteEscaping(Utf8JsonWriter writer, ReadOnlySpan<char> text, int at)
    {
        int lengthMax = ((text.CountAny('\t', '\n', '\r') + 1) * EscapeLength) + text.Length + 2;
        byte[]? rented = lengthMax > StackBytes ? ArrayPool<byte>.Shared.Rent(lengthMax) : null;
        Span<byte> json = rented is null ? stackalloc byte[StackBytes] : rented;
        int length = 0;
        json[length++] = (byte)'"';
        for (int next = 0; next < text.Length; next++)
        {
            if (next != at && text[next] >= ' ')
            {
                json[length++] = (byte)text[next];
                continue;
            }

            "\\u00"u8.CopyTo(json[length..]);
            length += EscapeLength;
            _ = Utf8Formatter.TryFormat((byte)text[next], json[(length - 2)..], out _, new('x', 2));
        }

        json[length++] = (byte)'"';
        writer.WriteRawValue(json[..length], skipInputValidation: true);
        if (rented is not null)
        {
            ArrayPool<byte>.Shared.Return(rented);
        }
    }
}
