using System;
using System.Buffers.Binary;
using System.Linq;
using System.Text.Json;
using static CoreEngine.Yjs.Format.YjsUpdate;

namespace CoreEngine.Yjs.Format;

/// <summary>Tells another edit under the same clocks from a copy that another library has encoded.</summary>
internal static class Versions
{
    /// <summary>Compares two valid versions of the same clocks.</summary>
    internal static bool Differ(Run first, Run second)
    {
        if ((first.Origin, first.RightOrigin, first.HasKey) != (second.Origin, second.RightOrigin, second.HasKey)
            || !first.Parent.AsSpan().SequenceEqual(second.Parent))
        {
            return true;
        }

        if (first.Kind <= Kind.Deleted || second.Kind <= Kind.Deleted)
        {
            return false;
        }

        return first.Kind != second.Kind || (first.Kind == Kind.String
            ? !first.Characters.SequenceEqual(second.Characters) && !first.HasSplitPair && !second.HasSplitPair
            : Enumerable.Range(0, first.Length)
                .Any(at => !AreEqual(first.Kind, first.ValuesAt(at, 1), second.ValuesAt(at, 1))));
    }

    private static bool AreEqual(Kind kind, ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
    {
        var left = new Lib0Reader(first);
        var right = new Lib0Reader(second);
        return first.SequenceEqual(second) || kind switch
        {
            Kind.Any => HashAny(ref left) == HashAny(ref right),
            Kind.Json or Kind.Embed => AreEqualJson(left.ReadString(), right.ReadString()),
            Kind.Format => left.ReadString().SequenceEqual(right.ReadString())
                && AreEqualJson(left.ReadString(), right.ReadString()),

            // Only the GUID counts, because libraries write different default options.
            Kind.Subdocument => left.ReadString().SequenceEqual(right.ReadString()),
            _ => false,
        };
    }

    private static bool AreEqualJson(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
    {
        var options = new JsonDocumentOptions { MaxDepth = ValueDepthMax };
        try
        {
            return JsonElement.DeepEquals(JsonElement.Parse(first, options), JsonElement.Parse(second, options));
        }
        catch (Exception error) when (error is JsonException or ArgumentException or InvalidOperationException)
        {
            // JavaScript also accepts "undefined", huge exponents and half a surrogate pair.
            return first.SequenceEqual(second);
        }
    }

    /// <summary>Ignores the order of an object's members, and the form of a number. Decoding could exhaust the heap.
    /// </summary>
    private static int HashAny(ref Lib0Reader reader)
    {
        byte tag = reader.ReadByte();
        int hash = 0;
        switch (tag)
        {
            case BytesTag or StringTag:
                hash = HashBytes(reader.ReadBytes());
                break;
            case ArrayTag:
                for (int left = reader.ReadCount(); left > 0; left--)
                {
                    hash = HashCode.Combine(hash, HashAny(ref reader));
                }

                break;
            case ObjectTag:
                for (int left = reader.ReadCount(); left > 0; left--)
                {
                    hash = unchecked(hash + HashCode.Combine(HashBytes(reader.ReadString()), HashAny(ref reader)));
                }

                break;
            case >= BigIntegerTag and <= IntegerTag:
                return HashNumber(ref reader, tag);
            default:
                break;
        }

        return HashCode.Combine(tag, hash);
    }

    private static int HashNumber(ref Lib0Reader reader, byte tag)
    {
        if (tag is DoubleTag or FloatTag)
        {
            double number = tag == FloatTag
                ? BinaryPrimitives.ReadSingleBigEndian(reader.Take(sizeof(float)))
                : BinaryPrimitives.ReadDoubleBigEndian(reader.Take(sizeof(double)));
            return double.IsInteger(number) && double.Abs(number) < long.MaxValue
                ? HashBits(IntegerTag, (long)number)
                : HashBits(DoubleTag, BitConverter.DoubleToInt64Bits(double.IsNaN(number) ? double.NaN : number));
        }

        if (tag == BigIntegerTag)
        {
            return HashBits(IntegerTag, BinaryPrimitives.ReadInt64BigEndian(reader.Take(sizeof(long))));
        }

        // The seventh bit is the sign.
        long bits = reader.ReadNumber(long.MaxValue);
        long size = (bits >> 7 << 6) | (bits & 0x3F);
        return HashBits(IntegerTag, (bits & 0x40) == 0 ? size : -size);
    }

    private static int HashBits(byte tag, long bits) => HashCode.Combine(tag, bits >> 32, bits & uint.MaxValue);

    private static int HashBytes(ReadOnlySpan<byte> bytes)
    {
        var hash = default(HashCode);
        hash.Add(bytes.Length);
        hash.AddBytes(bytes);
        return hash.ToHashCode();
    }
}
