using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Typed.Codecs;

/// <summary>An immutable class with static instances, which come back as those same objects.</summary>
/// <remarks>A static instance is its name, and any other object is its fields. 0.6.0 wrote the fields of both, so
/// fields that all equal an instance's are that instance. Another object with those fields, a twin, is therefore
/// written as an array of that name and the fields. A reply keeps the fields for clients of 0.6.0, and adds the name
/// as a member, which is null for a twin.</remarks>
/// <param name="fields">Null if the fields cannot be stored.</param>
/// <param name="isClosed">No code can create another object.</param>
/// <param name="isValue">Its equality makes an instance and a copy alike, so names are only read.</param>
internal sealed class InstanceCodec<T>(
    Codec<T>? fields, Func<(string Name, T Value)[]> declared, bool isClosed, bool isValue) : Codec<T>
    where T : class
{
    private const string NotDeclared = "is none of the static instances of its class. Use one of those.";

    private static ReadOnlySpan<byte> NameInReply => "$instance"u8;

    /// <summary>Another generator may have added a field that makes the class mutable.</summary>
    private Instance[] Instances => field ??= fields is ObjectCodec<T> { HasWritableField: true }
        ? []
        : [.. declared().Select(it => new Instance(it.Name, it.Value, JsonOf(it.Value, JsonUse.Value)))];

    internal override JsonNode? DescribeOrder(HashSet<object> outer) => isValue ? fields?.DescribeOrder(outer) : null;

    internal override void WriteOrder(KeyWriter key, T value) => fields!.WriteOrder(key, value);

    internal override T ReadOrder(ref KeyReader key) => fields!.ReadOrder(ref key);

    internal override void Write(JsonSink sink, T value)
    {
        if (value is null)
        {
            sink.Writer.WriteNullValue();
        }
        else if (isValue)
        {
            fields!.Write(sink, value);
        }
        else if (InstanceOf(value) is { } instance)
        {
            WriteInstance(sink, instance);
        }
        else
        {
            WriteOther(sink, value);
        }
    }

    internal override T Read(ref Utf8JsonReader reader, JsonUse use)
    {
        if (reader.TokenType is JsonTokenType.Null or JsonTokenType.String)
        {
            return reader.TokenType == JsonTokenType.Null ? null! : Find(reader);
        }

        if (fields is null)
        {
            throw new JsonException(
                $"The JSON has the fields of a {typeof(T).Name}, and this release can store that class only by the "
                + "names of its static instances. Replace the fields with such a name in a migration.");
        }

        if (reader.TokenType == JsonTokenType.StartArray)
        {
            return ReadTwin(ref reader, use);
        }

        Utf8JsonReader name = reader;
        if (use == JsonUse.Reply && TryFindName(ref name))
        {
            if (name.TokenType == JsonTokenType.Null)
            {
                return fields.Read(ref reader, use);
            }

            reader.Skip();
            return Find(name);
        }

        T copy = fields.Read(ref reader, use);
        return isValue ? copy : MatchOf(copy)?.Value ?? (!isClosed ? copy : throw new JsonException(
            $"The JSON has the fields of a {typeof(T).Name}, and they do not identify one of its static instances. "
            + "Undo the edit of that class until a snapshot has stored the names, or write the name in a migration."));
    }

    internal override T Copy(T value, int depth) => value is null || InstanceOf(value) is not null ? value!
        : fields?.Copy(value, depth) ?? throw new InvalidOperationException($"A {typeof(T).Name} {NotDeclared}");

    internal override bool IsImmutable(HashSet<object> seen) => isClosed || fields?.IsImmutable(seen) != false;

    internal override Shape Describe(ShapeTable shapes, bool allowsNull)
    {
        Shape shape = fields?.Describe(shapes, allowsNull) ?? shapes.Get(this, Shape.Object, allowsNull, _ => { });
        shape.Instances = [.. Instances.Select(static it => it.Name)];
        shape.InstanceFields = isValue ? "" : string.Concat(Instances.Select(it =>
            isClosed ? "" : it.Name + Encoding.UTF8.GetString(it.Fields ?? [])).Prepend("named"));
        return shape;
    }

    private static bool TryFindName(ref Utf8JsonReader reader)
    {
        Expect(reader, JsonTokenType.StartObject);
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName && !reader.ValueTextEquals(NameInReply))
        {
            reader.Skip();
        }

        return reader.TokenType == JsonTokenType.PropertyName && reader.Read();
    }

    private static byte[] WithName(byte[] json, string? name) =>
    [
        .. json.AsSpan(..^1), .. json.Length > 2 ? ",\""u8 : "\""u8, .. NameInReply,
        .. Encoding.UTF8.GetBytes(name is null ? "\":null}" : $"\":\"{JsonEncodedText.Encode(name)}\"}}"),
    ];

    private void WriteInstance(JsonSink sink, Instance instance)
    {
        // The codec of the fields would object to a state that has the instance twice.
        byte[]? json = !sink.NamesInstances
            ? (instance.IsDistinct ??= MatchOf(instance.Value) is not null)
                ? instance.Former[(int)sink.Use] ??= JsonOf(instance.Value, sink.Use)
                : null
            : sink.Use == JsonUse.Reply && instance.Fields is not null
                ? instance.Reply ??= WithName(JsonOf(instance.Value, JsonUse.Reply)!, instance.Name)
                : null;
        if (json is null)
        {
            sink.Writer.WriteStringValue(instance.Name);
        }
        else
        {
            sink.Writer.WriteRawValue(json, skipInputValidation: true);
        }
    }

    private void WriteOther(JsonSink sink, T value)
    {
        Instance? twin = MatchOf(value);
        if (fields is null || (isClosed && twin is null))
        {
            sink.Writer.WriteNullValue();
            sink.Lose(NotDeclared);
        }
        else if (twin is null || !sink.NamesInstances)
        {
            fields.Write(sink, value);
        }
        else if (sink.Use == JsonUse.Reply)
        {
            sink.Writer.WriteRawValue(WithName(JsonOf(value, JsonUse.Reply)!, null), skipInputValidation: true);
        }
        else
        {
            sink.Writer.WriteStartArray();
            sink.Writer.WriteStringValue(twin.Name);
            fields.Write(sink, value);
            sink.Writer.WriteEndArray();
        }
    }

    private T ReadTwin(ref Utf8JsonReader reader, JsonUse use)
    {
        _ = reader.Read();
        Expect(reader, JsonTokenType.String);
        _ = reader.Read();
        Expect(reader, JsonTokenType.StartObject);
        T twin = fields!.Read(ref reader, use);
        _ = reader.Read();
        Expect(reader, JsonTokenType.EndArray);
        return twin;
    }

    private T Find(in Utf8JsonReader name)
    {
        foreach (Instance each in Instances)
        {
            if (name.ValueTextEquals(each.Name))
            {
                return each.Value;
            }
        }

        throw new JsonException(
            $"{typeof(T).Name} has no static instance {JsonText.Quote(name.GetString()!)}. "
            + "Declare it again. If it was renamed, add [StoredAs].");
    }

    private Instance? InstanceOf(T value)
    {
        foreach (Instance each in Instances)
        {
            if (ReferenceEquals(each.Value, value))
            {
                return each;
            }
        }

        return null;
    }

    /// <summary>The only static instance whose stored fields all equal the value's, or null.</summary>
    private Instance? MatchOf(T value)
    {
        Instance? found = null;
        byte[]? json = null;
        foreach (Instance each in Instances)
        {
            if (each.Fields is null || ReferenceEquals(each.Value, found?.Value) || DiffersPlainly(each.Value, value)
                || !each.Fields.AsSpan().SequenceEqual(json ??= JsonOf(value, JsonUse.Value)))
            {
                continue;
            }

            if (found is not null)
            {
                return null;
            }

            found = each;
        }

        return found;
    }

    /// <summary>Spares most values the JSON.</summary>
    private bool DiffersPlainly(T instance, T value)
    {
        if (instance.GetType() != value.GetType() || fields is not ObjectCodec<T> codec)
        {
            return instance.GetType() != value.GetType();
        }

        foreach (FieldCodec<T> field in codec.Fields)
        {
            if (field.IsPlainValue && !field.IsSame(instance, value))
            {
                return true;
            }
        }

        return false;
    }

    /// <returns>The fields as 0.6.0 wrote them, or null if they cannot be stored.</returns>
    private byte[]? JsonOf(T value, JsonUse use)
    {
        var json = new ArrayBufferWriter<byte>();
        return fields is not null && JsonSink.Write(json, fields, value, use, namesInstances: false) is null
            ? json.WrittenSpan.ToArray()
            : null;
    }

    private sealed record Instance(string Name, T Value, byte[]? Fields)
    {
        /// <summary>By use: the JSON for readers of 0.6.0.</summary>
        internal byte[]?[] Former { get; } = new byte[Enum.GetValues<JsonUse>().Length][];

        internal byte[]? Reply { get; set; }

        /// <summary>No other instance has its fields.</summary>
        internal bool? IsDistinct { get; set; }
    }
}
