using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Json;

namespace CoreEngine.Typed.Codecs;

/// <summary>A class whose values are its static instances, and which come back as those same objects.</summary>
/// <remarks>The JSON has the fields if they tell the instances apart, because 0.6.0 reads and writes those. Otherwise
/// it has the name of the static member.</remarks>
/// <param name="fields">Null if the fields cannot be stored.</param>
/// <param name="isClosed">No code creates another instance, so one field is enough to find it.</param>
internal sealed class InstanceCodec<T>(Codec<T>? fields, Func<(string Name, T Value)[]> declared, bool isClosed)
    : Codec<T>
    where T : class
{
    private const string NotDeclared = "is none of the static instances of its class. Use one of those.";

    private (string Name, T Value)[] Declared => field ??= declared();

    /// <summary>Empty if instances are stored by name.</summary>
    private Instance[] Instances => field ??= FindInstances();

    /// <summary>The fields that identify an instance, with the text that each instance has there.</summary>
    private (byte[] Name, byte[][] Texts)[] Keys => field ??= isClosed ? FindKeys() : [];

    internal override void Write(JsonSink sink, T value)
    {
        if (value is null)
        {
            sink.Writer.WriteNullValue();
        }
        else if (Instances is [])
        {
            string? name = NameOf(value);
            sink.Writer.WriteStringValue(name);
            if (name is null)
            {
                sink.Lose(NotDeclared);
            }
        }
        else if (InstanceOf(value) is { } instance)
        {
            // The codec of the fields would object to a state that has the instance twice.
            byte[] json = instance.Json[(int)sink.Use] ??= JsonOf(value, sink.Use) ?? instance.Stored;
            sink.Writer.WriteRawValue(json, skipInputValidation: true);
        }
        else
        {
            fields!.Write(sink, value);
        }
    }

    internal override T Read(ref Utf8JsonReader reader, JsonUse use)
    {
        if (reader.TokenType == JsonTokenType.Null)
        {
            return null!;
        }

        if (reader.TokenType == JsonTokenType.String || Instances is [])
        {
            return ReadName(ref reader);
        }

        foreach ((byte[] name, byte[][] texts) in Keys)
        {
            if (IndexOf(reader, name, texts) is >= 0 and var index)
            {
                reader.Skip();
                return Instances[index].Value;
            }
        }

        // An instance that only another release declares keeps its fields.
        T copy = fields!.Read(ref reader, use);
        byte[]? json = JsonOf(copy, JsonUse.Value);
        return Array.Find(Instances, it => it.Stored.AsSpan().SequenceEqual(json))?.Value ?? copy;
    }

    internal override T Copy(T value, int depth) => value is null || NameOf(value) is not null ? value!
        : fields?.Copy(value, depth) ?? throw new InvalidOperationException($"A {typeof(T).Name} {NotDeclared}");

    internal override bool IsImmutable(HashSet<object> seen) => isClosed || fields!.IsImmutable(seen);

    internal override Shape Describe(ShapeTable shapes, bool allowsNull) => Instances is not []
        ? fields!.Describe(shapes, allowsNull)
        : shapes.Get(this, Shape.Choice, allowsNull, shape =>
            Array.ForEach(Declared, it => shape.Cases[it.Name] = Shape.Any));

    private static int IndexOf(Utf8JsonReader reader, byte[] key, byte[][] texts)
    {
        Expect(reader, JsonTokenType.StartObject);
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName && !reader.ValueTextEquals(key))
        {
            reader.Skip();
        }

        bool hasKey = reader.TokenType == JsonTokenType.PropertyName && reader.Read();
        for (int index = 0; hasKey && index < texts.Length; index++)
        {
            if (reader.TokenType == JsonTokenType.String
                ? reader.ValueTextEquals(texts[index])
                : reader.ValueSpan.SequenceEqual(texts[index]))
            {
                return index;
            }
        }

        return -1;
    }

    private T ReadName(ref Utf8JsonReader reader)
    {
        Expect(reader, JsonTokenType.String);
        foreach ((string name, T value) in Declared)
        {
            if (reader.ValueTextEquals(name))
            {
                return value;
            }
        }

        throw new JsonException(
            $"{typeof(T).Name} has no value {JsonText.Quote(reader.GetString()!)}. If it was renamed, add [StoredAs].");
    }

    private string? NameOf(T value)
    {
        foreach ((string name, T each) in Declared)
        {
            if (ReferenceEquals(each, value))
            {
                return name;
            }
        }

        return null;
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

    private byte[]? JsonOf(T value, JsonUse use)
    {
        var json = new ArrayBufferWriter<byte>();
        return fields is not null && JsonSink.Write(json, fields, value, use) is null
            ? json.WrittenSpan.ToArray()
            : null;
    }

    private Instance[] FindInstances()
    {
        Instance[] all =
        [
            .. Declared.Select(static it => it.Value).Distinct<T>(ReferenceEqualityComparer.Instance)
                .Select(it => new Instance(it, JsonOf(it, JsonUse.Value) ?? [])),
        ];
        return Array.TrueForAll(all, static it => it.Stored is not [])
            && all.DistinctBy(static it => Encoding.UTF8.GetString(it.Stored)).Count() == all.Length ? all : [];
    }

    private (byte[], byte[][])[] FindKeys() =>
    [
        .. from key in (string[])["Name", "Id", "Key", "Code", "Value"]
           let texts = Array.ConvertAll(Instances, it =>
               JsonElement.Parse(it.Stored).TryGetProperty(key, out JsonElement value)
               && value.ValueKind is JsonValueKind.String or JsonValueKind.Number ? value.ToString() : null)
           where texts.OfType<string>().Distinct().Count() == texts.Length
           select (Encoding.UTF8.GetBytes(key), Array.ConvertAll(texts, static it => Encoding.UTF8.GetBytes(it!))),
    ];

    private sealed record Instance(T Value, byte[] Stored)
    {
        internal byte[]?[] Json { get; } = new byte[Enum.GetValues<JsonUse>().Length][];
    }
}
