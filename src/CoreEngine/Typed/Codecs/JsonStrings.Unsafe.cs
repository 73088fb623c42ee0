using System;
using System.Buffers;
using System.Buffers.Text;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Linq;
using System.Numerics;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;

namespace CoreEngine.Typed.Codecs;

/// <summary>Writes strings in the <em>compact</em> spelling, which escapes only what JSON requires, and reads any.
/// </summary>
/// <remarks>System.Text.Json takes six bytes for a quote or a letter beyond ASCII, and several passes for any escape.
/// Here one pass converts eight characters at a time, if each takes one or two bytes. The casts between char and ushort
/// keep the length, and every access is checked.</remarks>
internal static class JsonStrings
{
    private const int Lanes = 8;
    private const int AllLanes = (1 << Lanes) - 1;
    private const int EscapeBytesMax = 6;
    private const int FirstChars = 1024;
    private const string Escaped = "\"\\\b\f\n\r\t/";

    private static readonly char[] Specials = [.. Enumerable.Range(0, ' ').Select(static it => (char)it), '"', '\\'];
    private static readonly SearchValues<char> SpecialChars = SearchValues.Create(Specials);
    private static readonly SearchValues<byte> SpecialBytes = SearchValues.Create(Encoding.ASCII.GetBytes(Specials));
    private static readonly char[] Plain = [.. Enumerable.Range(0, 128).Select(static it => (char)it).Except(Specials)];
    private static readonly SearchValues<char> PlainChars = SearchValues.Create(Plain);
    private static readonly SearchValues<byte> PlainBytes = SearchValues.Create(Encoding.ASCII.GetBytes(Plain));

    /// <summary>By a mask of lanes: keeps each lane's first byte, and the second of those in the mask.</summary>
    private static readonly Vector128<byte>[] Narrowing =
        Shuffles(static (mask, at) => at % 2 == 0 || Has(mask, at / 2));

    /// <summary>By a mask of lanes: keeps those in the mask.</summary>
    private static readonly Vector128<byte>[] Packing = Shuffles(static (mask, at) => Has(mask, at / 2));

    /// <summary>What follows the backslash for each of <see cref="Escaped"/>.</summary>
    private static ReadOnlySpan<byte> Escapes => "\"\\bfnrt/"u8;

    /// <summary>Half of a surrogate pair becomes U+FFFD.</summary>
    internal static void Write(Utf8JsonWriter writer, string text)
    {
        int plain = text.AsSpan().IndexOfAnyExcept(PlainChars);
        int bytesEach = plain < 0 ? 1 : text.AsSpan(plain).ContainsAnyInRange('\0', '\u001F') ? EscapeBytesMax : 3;
        int most = (text.Length * bytesEach) + (2 * Lanes) + 2;
        byte[]? rented = most > 128 ? ArrayPool<byte>.Shared.Rent(most) : null;
        Span<byte> json = rented ?? stackalloc byte[128];
        json[0] = (byte)'"';
        _ = Ascii.FromUtf16(plain < 0 ? text : text.AsSpan(..plain), json[1..], out int length);
        length += 1 + (plain < 0 ? 0 : Encode(text.AsSpan(plain), json[(1 + length)..]));
        json[length++] = (byte)'"';
        writer.WriteRawValue(json[..length], skipInputValidation: true);
        if (rented is not null)
        {
            ArrayPool<byte>.Shared.Return(rented);
        }
    }

    /// <param name="json">Begins after the opening quote.</param>
    /// <param name="length">The bytes up to the closing quote, which is included.</param>
    /// <returns>False if the string is malformed.</returns>
    internal static bool TryRead(ReadOnlySpan<byte> json, [NotNullWhen(true)] out string? text, out int length)
    {
        int plain = json.IndexOfAnyExcept(PlainBytes);
        length = plain + 1;
        if (plain < 0 || json[plain] == '"')
        {
            text = plain < 0 ? null : Encoding.Latin1.GetString(json[..plain]);
            return text is not null;
        }

        char[] chars = ArrayPool<char>.Shared.Rent(FirstChars);
        text = Decode(json, ref chars, out length);
        ArrayPool<char>.Shared.Return(chars);
        return text is not null;
    }

    /// <summary>False if JSON in the spelling of 0.6.0 is also compact.</summary>
    internal static bool HasCodes(string json) => json.Contains("\\u", StringComparison.Ordinal);

    /// <summary>Gives two spellings of the same JSON the same text. It also takes a name without its quotes.</summary>
    internal static string Normalize(string json)
    {
        var text = new StringBuilder(json.Length);
        for (int at = 0; at < json.Length; at++)
        {
            if (json[at] != '\\' || json[at + 1] != 'u')
            {
                _ = json[at] == '\\' ? text.Append('\\').Append(json[++at]) : text.Append(json[at]);
                continue;
            }

            char unit = (char)int.Parse(json.AsSpan(at + 2, 4), NumberStyles.HexNumber, CultureInfo.InvariantCulture);
            _ = unit < ' ' ? text.Append(json, at, EscapeBytesMax)
                : text.Append(unit is '"' or '\\' ? "\\" : "").Append(unit);
            at += EscapeBytesMax - 1;
        }

        return text.ToString();
    }

    private static int Encode(ReadOnlySpan<char> text, Span<byte> json)
    {
        int length = 0;
        while (!text.IsEmpty)
        {
            text = text[EncodeBlocks(text, json, ref length)..];
            int run = text.IndexOfAny(SpecialChars) is >= 0 and var found ? found : text.Length;
            _ = Utf8.FromUtf16(text[..run], json[length..], out _, out int written);
            length += written + (run < text.Length ? Escape(text[run], json[(length + written)..]) : 0);
            text = text[int.Min(run + 1, text.Length)..];
        }

        return length;
    }

    /// <returns>How many characters it has taken.</returns>
    private static int EncodeBlocks(ReadOnlySpan<char> text, Span<byte> json, ref int length)
    {
        ReadOnlySpan<ushort> units = MemoryMarshal.Cast<char, ushort>(text);
        (int at, int end, Vector128<byte>[] narrowing) = (0, length, Narrowing);
        for (; BitConverter.IsLittleEndian && at + Lanes <= units.Length; at += Lanes)
        {
            var unit = Vector128.Create(units[at..]);
            if (Vector128.GreaterThanAny(unit - All(' '), All(0x7FF - ' ')))
            {
                break;
            }

            Vector128<ushort> isWide = Vector128.GreaterThan(unit, All(0x7F));
            Vector128<ushort> isEscaped = Vector128.Equals(unit, All('"')) | Vector128.Equals(unit, All('\\'));
            Vector128<ushort> pair = Vector128.ConditionalSelect(
                isWide,
                (unit >> 6) | ((unit & All(0x3F)) << 8) | All(0x80C0),
                Vector128.ConditionalSelect(isEscaped, (unit << 8) | All('\\'), unit));
            uint doubled = (isWide | isEscaped).ExtractMostSignificantBits();
            Vector128.ShuffleNative(pair.AsByte(), narrowing[doubled]).CopyTo(json[end..]);
            end += Lanes + BitOperations.PopCount(doubled);
        }

        length = end;
        return at;
    }

    private static int Escape(char special, Span<byte> json)
    {
        json[0] = (byte)'\\';
        int known = Escaped.IndexOf(special, StringComparison.Ordinal);
        json[1] = known >= 0 ? Escapes[known] : (byte)'u';
        return known >= 0 || !Utf8Formatter.TryFormat(special, json[2..], out _, new('X', 4)) ? 2 : EscapeBytesMax;
    }

    /// <param name="chars">From the shared pool. It is replaced when it is nearly full.</param>
    private static string? Decode(ReadOnlySpan<byte> json, ref char[] chars, out int length)
    {
        int count = 0;
        for (length = 0; length < json.Length;)
        {
            if (chars.Length - count < 4 * Lanes)
            {
                (char[] full, chars) = (chars, ArrayPool<char>.Shared.Rent(2 * chars.Length));
                full.AsSpan(..count).CopyTo(chars);
                ArrayPool<char>.Shared.Return(full);
            }

            // No character takes less than a byte, so the window fits into the rest of the buffer.
            ReadOnlySpan<byte> window = json.Slice(length, int.Min(json.Length - length, chars.Length - count));
            int taken = window.StartsWith("\\u"u8) ? 0 : DecodeBlocks(window, chars, ref count);
            int run = window[taken..].IndexOfAny(SpecialBytes) is >= 0 and var found ? found : window.Length - taken;
            bool isCut = taken + run == window.Length && length + window.Length < json.Length;
            OperationStatus status = Utf8.ToUtf16(
                window.Slice(taken, run), chars.AsSpan(count), out int read, out int written, false, !isCut);
            (length, count) = (length + taken + read, count + written);
            if (isCut && status != OperationStatus.InvalidData)
            {
                continue;
            }

            if (status == OperationStatus.Done && json[length..] is [(byte)'"', ..])
            {
                length++;
                return new(chars, 0, count);
            }

            if (status != OperationStatus.Done || !TryUnescape(json, ref length, chars, ref count))
            {
                break;
            }
        }

        return null;
    }

    /// <summary>Takes ASCII, characters of two bytes and escaped quotes.</summary>
    /// <returns>How many bytes it has taken.</returns>
    private static int DecodeBlocks(ReadOnlySpan<byte> json, Span<char> chars, ref int count)
    {
        Span<ushort> units = MemoryMarshal.Cast<char, ushort>(chars);
        (int at, int end, uint carry, Vector128<byte>[] packing) = (0, count, 0, Packing);
        for (; BitConverter.IsLittleEndian && at + (2 * Lanes) < json.Length; at += Lanes)
        {
            Vector128<ushort> first = Vector128.WidenLower(Vector128.Create(json[at..]));
            Vector128<ushort> next = Vector128.WidenLower(Vector128.Create(json[(at + 1)..]));
            Vector128<ushort> isSlash = Vector128.Equals(first, All('\\'));
            Vector128<ushort> isWide = Vector128.LessThan(first - All(0xC2), All(0xE0 - 0xC2))
                & Vector128.Equals(next & All(0xC0), All(0x80));
            Vector128<ushort> isPlain = Vector128.LessThan(first - All(' '), All(0x80 - ' '))
                & ~(isSlash | Vector128.Equals(first, All('"')));
            uint pairs = (isWide | (isSlash & Vector128.Equals(next, All('"')))).ExtractMostSignificantBits();
            uint starts = pairs | isPlain.ExtractMostSignificantBits();
            if (((starts | (pairs << 1) | carry) & AllLanes) != AllLanes)
            {
                break;
            }

            Vector128<ushort> unit = Vector128.ConditionalSelect(
                isWide,
                ((first & All(0x1F)) << 6) | (next & All(0x3F)),
                Vector128.ConditionalSelect(isSlash, next, first));
            Vector128.ShuffleNative(unit.AsByte(), packing[starts]).AsUInt16().CopyTo(units[end..]);
            (end, carry) = (end + BitOperations.PopCount(starts), pairs >> (Lanes - 1));
        }

        count = end;
        return at + (int)carry;
    }

    /// <summary>Takes at least one escape, and those after it while they fit. A surrogate needs its other half.
    /// </summary>
    private static bool TryUnescape(ReadOnlySpan<byte> json, ref int at, Span<char> chars, ref int count)
    {
        if (chars.Length - count < 2)
        {
            // The caller enlarges the buffer and returns.
            return true;
        }

        do
        {
            if (json[at..] is [(byte)'\\', var letter, ..] && Escapes.IndexOf(letter) is >= 0 and var known)
            {
                (chars[count++], at) = (Escaped[known], at + 2);
            }
            else if (!TryUnit(json, ref at, out chars[count]) || char.IsLowSurrogate(chars[count])
                || (char.IsHighSurrogate(chars[count++])
                    && !(TryUnit(json, ref at, out chars[count]) && char.IsLowSurrogate(chars[count++]))))
            {
                return false;
            }
        }
        while (json[at..] is [(byte)'\\', ..] && chars.Length - count >= 2);
        return true;
    }

    private static bool TryUnit(ReadOnlySpan<byte> json, ref int at, out char unit)
    {
        ushort number = 0;
        bool isValid = json[at..] is [(byte)'\\', (byte)'u', _, _, _, _, ..]
            && Utf8Parser.TryParse(json.Slice(at + 2, 4), out number, out int digits, 'X') && digits == 4;
        (unit, at) = ((char)number, at + EscapeBytesMax);
        return isValid;
    }

    private static Vector128<ushort> All(int unit) => Vector128.Create(unchecked((ushort)unit));

    private static bool Has(int mask, int lane) => ((mask >> lane) & 1) != 0;

    private static Vector128<byte>[] Shuffles(Func<int, int, bool> keeps) =>
    [
        .. Enumerable.Range(0, AllLanes + 1).Select(mask => Vector128.Create<byte>(
            [.. Enumerable.Range(0, 2 * Lanes).OrderBy(at => !keeps(mask, at)).Select(static at => (byte)at)])),
    ];
}
