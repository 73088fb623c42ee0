using System;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Hosting.Caching;

/// <summary>The bytes before an entry's default JSON. They differ for types that would read it differently.</summary>
internal static class JsonTypeMark
{
    private const int HashBytes = 8;

    /// <summary>No text or JSON begins like this.</summary>
    private static ReadOnlySpan<byte> Magic => [0xFF, 0xCE, (byte)'j', (byte)'s', (byte)'o', (byte)'n', 0, 1];

    internal static bool IsIn(ReadOnlySpan<byte> entry) => entry.StartsWith(Magic);

    internal static byte[] Of(JsonTypeInfo type)
    {
        var text = new StringBuilder();
        Describe(type.Type, type.Options, text, []);
        return [.. Magic, .. SHA256.HashData(Encoding.UTF8.GetBytes(text.ToString())).AsSpan(0, HashBytes)];
    }

    /// <summary>Classes and collections count by their structure, so a renamed one keeps its entries.</summary>
    private static void Describe(Type type, JsonSerializerOptions options, StringBuilder text, List<Type> seen)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        if (seen.IndexOf(type) is >= 0 and int earlier)
        {
            _ = text.Append('#').Append(earlier);
            return;
        }

        seen.Add(type);
        JsonTypeInfo json = options.GetTypeInfo(type);
        _ = text.Append('(').Append(json.Kind != JsonTypeInfoKind.None ? $"{json.Kind}" : ScalarOf(type));
        foreach ((string label, Type part) in PartsOf(json).OrderBy(static it => it.Label, StringComparer.Ordinal))
        {
            Describe(part, options, text.Append(' ').Append(label), seen);
        }

        _ = text.Append(')');
    }

    private static string ScalarOf(Type type) => !type.IsEnum ? $"{type}" : string.Join(
        ',', Enum.GetNames(type).Select(name => $"{name}={Enum.Format(type, Enum.Parse(type, name), "X")}"));

    private static IEnumerable<(string Label, Type Type)> PartsOf(JsonTypeInfo json) =>
    [
        .. from member in json.Properties
           where member.Get is not null
           let tuple = member.AttributeProvider?.GetCustomAttributes(typeof(TupleElementNamesAttribute), false)
           let names = tuple?.Cast<TupleElementNamesAttribute>().SelectMany(static it => it.TransformNames)
           select ($"{member.Name}:{string.Join(',', names ?? [])}",
               member.CustomConverter is null ? member.PropertyType : typeof(object)),
        .. from derived in json.PolymorphismOptions?.DerivedTypes ?? []
           select ($"${derived.TypeDiscriminator}", derived.DerivedType),
        .. new[] { json.KeyType, json.ElementType }.OfType<Type>().Select(static (it, at) => ($"[{at}]", it)),
    ];
}
