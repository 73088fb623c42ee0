using System.Numerics;

namespace CoreEngine.Typed.Rows;

/// <summary>The ranges of the integer types, by <see cref="Codecs.Shape.Kind"/>.</summary>
internal static class IntegerKinds
{
    /// <returns>Null if the type has no limit, or is no integer.</returns>
    internal static (BigInteger Min, BigInteger Max)? RangeOf(string kind) => kind switch
    {
        "SByte" => Signed(8),
        "Int16" => Signed(16),
        "Int32" => Signed(32),
        "Int64" => Signed(64),
        "Int128" => Signed(128),
        "Byte" => Unsigned(8),
        "UInt16" => Unsigned(16),
        "UInt32" => Unsigned(32),
        "UInt64" => Unsigned(64),
        "UInt128" => Unsigned(128),
        _ => null,
    };

    /// <summary>Whether both are integers with limits, and the second holds every value of the first.</summary>
    internal static bool Widens(string source, string target) =>
        RangeOf(source) is { } narrow && RangeOf(target) is { } wide
        && wide.Min <= narrow.Min && narrow.Max <= wide.Max;

    private static (BigInteger, BigInteger) Signed(int bits) =>
        (-(BigInteger.One << (bits - 1)), (BigInteger.One << (bits - 1)) - 1);

    private static (BigInteger, BigInteger) Unsigned(int bits) => (0, (BigInteger.One << bits) - 1);
}
