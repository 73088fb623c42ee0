using System;
using System.Collections.Generic;
using System.Linq;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed.Json;

/// <summary>Reads a positional record of scalars, if its JSON is laid out exactly as the serializer writes it.
/// </summary>
/// <remarks>The serializer allocates for each constructor call, and takes several times as long. It still reads all
/// other input and reports every error, so this changes neither what is accepted nor the result.</remarks>
internal sealed class RecordReader(ConstructorInvoker constructor, RecordReader.Member[] members)
{
    internal const int MembersMax = 16;

    /// <summary>Returns a reader for the type, or for each of its derived types, if it is such a record.</summary>
    internal static RecordReader[] For(JsonTypeInfo type, Shape shape)
    {
        if (type.PolymorphismOptions is not { } family)
        {
            return Create(type, shape, "{") is { } only ? [only] : [];
        }

        return [.. family.DerivedTypes.Where(static derived => derived.TypeDiscriminator is not null).Select(derived =>
        {
            string name = FormattableString.Invariant($"{derived.TypeDiscriminator}");
            string tag = derived.TypeDiscriminator is string ? Quote(name) : name;
            string start = $"{{{Quote(family.TypeDiscriminatorPropertyName)}:{tag},";
            return Create(type.Options.GetTypeInfo(derived.DerivedType), shape.Cases[name], start);
        }).OfType<RecordReader>()];
    }

    /// <returns>Null if the JSON has another layout.</returns>
    internal object? Read(ReadOnlySpan<byte> json)
    {
        InlineArray16<object?> arguments = default;
        foreach (Member member in members)
        {
            if (!json.StartsWith(member.Prefix))
            {
                return null;
            }

            json = json[member.Prefix.Length..];
            if (member.IsNullable && json.StartsWith("null"u8))
            {
                json = json[4..];
            }
            else if ((arguments[member.Position] = member.Value.Read(ref json, member.Position)) is null)
            {
                return null;
            }
        }

        return json is [(byte)'}'] ? constructor.Invoke(arguments[..members.Length]) : null;
    }

    private static string Quote(string text) => $"\"{JsonEncodedText.Encode(text)}\"";

    private static RecordReader? Create(JsonTypeInfo type, Shape shape, string start)
    {
        if (type is not { CreateObject: null, OnDeserializing: null, OnDeserialized: null, PolymorphismOptions: null }
            || type.ConstructorAttributeProvider is not ConstructorInfo constructor
            || type.Properties.Count is 0 or > MembersMax || type.Type.IsAbstract)
        {
            return null;
        }

        List<Member> members = [];
        foreach ((string name, ShapeMember member) in shape.Members)
        {
            // The generated code assigns a required member again after the constructor. A $ can start metadata.
            if (member.Source is { Parameter: { } parameter, IsComputed: false, Get: not null, Property: var property }
                && property.AttributeProvider?.IsDefined(typeof(RequiredMemberAttribute), inherit: false) == false
                && !name.StartsWith('$') && property.CustomConverter is null
                && ScalarReader.For(type.Options.GetTypeInfo(property.PropertyType), member.Shape) is { } value)
            {
                byte[] prefix = Encoding.UTF8.GetBytes($"{(members is [] ? start : ",")}{Quote(name)}:");
                bool isNullable = parameter is { IsNullable: true, DefaultValue: null };
                members.Add(new(prefix, value, parameter.Position, isNullable));
            }
        }

        return members.Count == type.Properties.Count && members.Count == constructor.GetParameters().Length
            ? JsonContract.Attempt(() => new RecordReader(ConstructorInvoker.Create(constructor), [.. members]))
            : null;
    }

    /// <param name="Prefix">The JSON between the previous value and this one.</param>
    /// <param name="Position">Its place among the constructor's parameters.</param>
    internal sealed record Member(byte[] Prefix, ScalarReader Value, int Position, bool IsNullable);
}
