using System;
using System.Buffers.Binary;
using System.Numerics;
using System.Text.Json.Nodes;

namespace CoreEngine.Typed.Rows;

/// <summary>The scalars that a table's key can consist of. Equal ones have the same order bytes.</summary>
internal static class RowKeys
{
    private const int DecimalScaleMax = 28;

    /// <summary>The name in a table's catalog, or null if the type has no exact order. All integers have one, so a key
    /// can be widened.</summary>
    internal static JsonNode? Describe(Type type) => type.Namespace is not ("System" or "System.Numerics") ? null
        : type.Name switch
        {
            "Byte" or "SByte" or "Int16" or "UInt16" or "Int32" or "UInt32" or "Int64" or "UInt64" or "Int128"
                or "UInt128" or "BigInteger" => "Integer",
            "String" or "Char" or "Boolean" or "Decimal" or "Guid" or "DateTime" or "DateTimeOffset" or "DateOnly"
                or "TimeOnly" or "TimeSpan" => type.Name,
            _ => null,
        };

    internal static void Write<T>(KeyWriter key, T value)
    {
        if (typeof(T) == typeof(string))
        {
            key.Text(value as string);
        }
        else if (SmallOf(value) is { } number)
        {
            key.Number(number);
        }
        else
        {
            WriteOther(key, value);
        }
    }

    /// <exception cref="OverflowException">The stored number does not fit the type.</exception>
    internal static T Read<T>(ref KeyReader key) =>
        typeof(T) == typeof(string) ? (T)(object)key.Text()!
        : typeof(T) == typeof(int) ? (T)(object)(int)key.Number()
        : typeof(T) == typeof(long) ? (T)(object)(long)key.Number()
        : typeof(T) == typeof(Guid) ? (T)(object)new Guid(key.Take(16), bigEndian: true)
        : (T)ReadOther(ref key, typeof(T).Name);

    /// <param name="type">The name of a type other than string and Guid.</param>
    internal static object ReadOther(ref KeyReader key, string type) => type switch
    {
        "DateTime" => new DateTime((long)key.Number(), (DateTimeKind)key.Spelling()),
        "DateTimeOffset" => new DateTimeOffset((long)key.Number(), TimeSpan.Zero)
            .ToOffset(TimeSpan.FromMinutes(unchecked((short)(key.Spelling() | (key.Spelling() << 8))))),
        "DateOnly" => DateOnly.FromDayNumber((int)key.Number()),
        "TimeOnly" => new TimeOnly((long)key.Number()),
        "TimeSpan" => new TimeSpan((long)key.Number()),
        "Boolean" => !key.Number().IsZero,
        "Char" => (char)key.Number(),
        "Decimal" => DecimalOf(key.Number(), key.Spelling()),
        _ => Narrow(key.Number(), type),
    };

    private static object Narrow(BigInteger number, string type) => type switch
    {
        "Byte" => (object)(byte)number,
        "SByte" => (object)(sbyte)number,
        "Int16" => (object)(short)number,
        "UInt16" => (object)(ushort)number,
        "UInt32" => (object)(uint)number,
        "UInt64" => (object)(ulong)number,
        "Int128" => (object)(Int128)number,
        "UInt128" => (object)(UInt128)number,
        _ => number,
    };

    private static long? SmallOf<T>(T value) => value switch
    {
        int number => number,
        long number => number,
        uint number => number,
        short number => number,
        ushort number => number,
        byte number => number,
        sbyte number => number,
        char letter => letter,
        bool flag => flag ? 1 : 0,
        DateOnly date => date.DayNumber,
        TimeOnly time => time.Ticks,
        TimeSpan span => span.Ticks,
        _ => null,
    };

    private static void WriteOther<T>(KeyWriter key, T value)
    {
        switch (value)
        {
            case Guid id:
                _ = id.TryWriteBytes(key.Order.Take(16), bigEndian: true, out _);
                break;
            case DateTime time:
                key.Number(time.Ticks);
                key.Spelling.Byte((byte)time.Kind);
                break;
            case DateTimeOffset time:
                key.Number(time.UtcTicks);
                BinaryPrimitives.WriteInt16LittleEndian(key.Spelling.Take(2), (short)time.TotalOffsetMinutes);
                break;
            case decimal number:
                key.Number(MantissaOf(number) * BigInteger.Pow(10, DecimalScaleMax - number.Scale));
                key.Spelling.Byte(number.Scale);
                break;
            default:
                key.Number(value switch
                {
                    ulong number => number,
                    Int128 number => number,
                    UInt128 number => number,
                    _ => (BigInteger)(object)value!,
                });
                break;
        }
    }

    private static BigInteger MantissaOf(decimal number)
    {
        Span<int> bits = stackalloc int[4];
        _ = decimal.GetBits(number, bits);
        return (BigInteger)new decimal(bits[0], bits[1], bits[2], number < 0, 0);
    }

    private static decimal DecimalOf(BigInteger scaled, byte scale)
    {
        Span<int> bits = stackalloc int[4];
        _ = decimal.GetBits((decimal)(scaled / BigInteger.Pow(10, DecimalScaleMax - scale)), bits);
        return new(bits[0], bits[1], bits[2], scaled.Sign < 0, scale);
    }
}
