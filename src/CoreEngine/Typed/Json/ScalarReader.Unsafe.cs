using System;
using System.Buffers;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed.Json;

/// <summary>Reads one value of a built-in type with the serializer's converter, without the serializer's state.
/// </summary>
internal abstract class ScalarReader
{
    /// <returns>Null for other types, and for the application's converters.</returns>
    internal static ScalarReader? For(JsonTypeInfo type, Shape shape) => shape.Kind != type.Type.Name ? null
        : type.Converter switch
        {
            JsonConverter<string> => new Text(),
            JsonConverter<bool> converter => new Value<bool>(converter, type.Options, isQuoted: false),
            JsonConverter<int> converter => new Value<int>(converter, type.Options, isQuoted: false),
            JsonConverter<long> converter => new Value<long>(converter, type.Options, isQuoted: false),
            JsonConverter<double> converter => new Value<double>(converter, type.Options, isQuoted: false),
            JsonConverter<decimal> converter => new Value<decimal>(converter, type.Options, isQuoted: false),
            JsonConverter<Guid> converter => new Value<Guid>(converter, type.Options, isQuoted: true),
            _ => null,
        };

    /// <summary>Reads the value at the start of the JSON and moves past it. Throws if it is malformed.</summary>
    /// <param name="slot">The result is valid until this thread reads into the same slot again.</param>
    /// <returns>Null for null, or another kind of token. Only the serializer knows whether it is allowed.</returns>
    internal abstract object? Read(ref ReadOnlySpan<byte> json, int slot);

    private sealed class Text : ScalarReader
    {
        private static readonly SearchValues<byte> Unescaped = SearchValues.Create(
            [.. Enumerable.Range(' ', 95).Except(['"', '\\']).Select(static code => (byte)code)]);

        internal override object? Read(ref ReadOnlySpan<byte> json, int slot)
        {
            if (json is [(byte)'"', .. var rest] && rest.IndexOfAnyExcept(Unescaped) is >= 0 and var end
                && rest[end] == '"')
            {
                json = rest[(end + 1)..];
                return Encoding.Latin1.GetString(rest[..end]);
            }

            var reader = new Utf8JsonReader(json);
            string? text = reader.Read() && reader.TokenType == JsonTokenType.String ? reader.GetString() : null;
            json = json[(int)reader.BytesConsumed..];
            return text;
        }
    }

    private sealed class Value<T>(JsonConverter<T> converter, JsonSerializerOptions options, bool isQuoted)
        : ScalarReader
        where T : struct
    {
        [ThreadStatic]
        private static object?[]? _boxes;

        internal override object? Read(ref ReadOnlySpan<byte> json, int slot)
        {
            var reader = new Utf8JsonReader(json);
            if (!reader.Read() || (reader.TokenType == JsonTokenType.String) != isQuoted)
            {
                return null;
            }

            // The box may be overwritten, because the application receives only a copy of its content.
            object box = (_boxes ??= new object?[RecordReader.MembersMax])[slot] ??= default(T);
            Unsafe.Unbox<T>(box) = converter.Read(ref reader, typeof(T), options);
            json = json[(int)reader.BytesConsumed..];
            return box;
        }
    }
}
