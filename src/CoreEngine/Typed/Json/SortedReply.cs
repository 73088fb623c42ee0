using System;
using System.Buffers;
using System.Collections;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.InteropServices;
using System.Text.Json;

namespace CoreEngine.Typed.Json;

/// <summary>Sorts only a reply's hash tables, so a client that serializes what it received gets the same bytes.
/// </summary>
internal static class SortedReply
{
    internal static void Write(ReadOnlyMemory<byte> json, object? reply, Shape shape, IBufferWriter<byte> output)
    {
        using var document = JsonDocument.Parse(json, JsonTree.Deep);
        JsonOutput.Write(output, document.RootElement, (writer, root) => Write(writer, root, reply, shape));
    }

    private static void Write(Utf8JsonWriter writer, JsonElement json, object? value, Shape shape)
    {
        bool sorts = shape.Kind is Shape.Map or Shape.Set && !HasOrder(value);
        if (json.ValueKind == JsonValueKind.Object && shape.Kind != Shape.Opaque)
        {
            WriteMembers(writer, json, value, shape.CaseOf(json) ?? Shape.Any, sorts);
        }
        else if (json.ValueKind == JsonValueKind.Array && shape.IsCollection)
        {
            writer.WriteStartArray();
            foreach ((JsonElement item, object? part) in json.EnumerateArray().Zip(Padded(value as IEnumerable))
                .OrderBy(each => sorts ? StateJson.SortedText(each.First, shape.Item) : "", StringComparer.Ordinal))
            {
                Write(writer, item, part, shape.Item);
            }

            writer.WriteEndArray();
        }
        else
        {
            writer.WriteRawValue(JsonMarshal.GetRawUtf8Value(json), skipInputValidation: true);
        }
    }

    private static void WriteMembers(Utf8JsonWriter writer, JsonElement json, object? value, Shape shape, bool sorts)
    {
        writer.WriteStartObject();
        foreach ((JsonProperty property, object? entry) in json.EnumerateObject()
            .Zip(Padded((value as IDictionary)?.Values))
            .OrderBy(each => sorts ? each.First.Name : "", StringComparer.Ordinal))
        {
            ShapeMember? member = shape.Members.GetValueOrDefault(property.Name);
            object? part = value is not null && member?.Source!.Get is { } get ? get(value) : entry;
            writer.WritePropertyName(property.Name);
            Write(writer, property.Value, part, shape.ValueOf(member));
        }

        writer.WriteEndObject();
    }

    /// <summary>The enumerator shows the collection behind an interface, a subclass or a read-only wrapper.</summary>
    private static bool HasOrder(object? collection)
    {
        IEnumerator? items = (collection as IEnumerable)?.GetEnumerator();
        (items as IDisposable)?.Dispose();
        return items?.GetType().ToString().Split('[')[0] is { } name
            && (!name.StartsWith("System.Collections.", StringComparison.Ordinal)
                || name.Contains("Sorted", StringComparison.Ordinal)
                || name.Contains("Ordered", StringComparison.Ordinal));
    }

    private static IEnumerable<object?> Padded(IEnumerable? items) =>
        (items?.Cast<object?>() ?? []).Concat(Enumerable.Repeat<object?>(null, int.MaxValue));
}
