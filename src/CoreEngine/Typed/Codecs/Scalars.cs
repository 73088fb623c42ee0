using System.Linq;
using System.Numerics;
using System.Text.Json.Serialization;
using static System.Text.Json.Serialization.Metadata.JsonMetadataServices;

namespace CoreEngine.Typed.Codecs;

/// <summary>The codec of a scalar type, or null for any other.</summary>
internal static class Scalars<T>
{
    internal static readonly ISerializer<T>? Serializer = Scalars.All.OfType<ISerializer<T>>().FirstOrDefault();
}

internal static class Scalars
{
    internal static readonly object[] All =
    [
        new ScalarCodec<string?>(StringConverter), new ScalarCodec<byte[]?>(ByteArrayConverter),
        .. Of(BooleanConverter), .. Of(CharConverter), .. Of(ByteConverter), .. Of(SByteConverter),
        .. Of(Int16Converter), .. Of(UInt16Converter), .. Of(Int32Converter), .. Of(UInt32Converter),
        .. Of(Int64Converter), .. Of(UInt64Converter), .. Of(Int128Converter), .. Of(UInt128Converter),
        .. Float(HalfConverter), .. Float(SingleConverter), .. Float(DoubleConverter), .. Of(DecimalConverter),
        .. Of(GuidConverter), .. Of(DateTimeConverter), .. Of(DateTimeOffsetConverter), .. Of(DateOnlyConverter),
        .. Of(TimeOnlyConverter), .. Of(TimeSpanConverter), .. WithNullable(new JsonElementCodec()),
        .. WithNullable(TextCodecs.BigIntegers), TextCodecs.Addresses,
    ];

    private static object[] Of<T>(JsonConverter<T> converter)
        where T : struct => WithNullable(new ScalarCodec<T>(converter));

    private static object[] Float<T>(JsonConverter<T> converter)
        where T : struct, IFloatingPointIeee754<T> => WithNullable(new FloatCodec<T>(new ScalarCodec<T>(converter)));

    private static object[] WithNullable<T>(Codec<T> codec)
        where T : struct => [codec, new NullableCodec<T>(codec)];
}
