using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.InteropServices;
using System.Text.Json;

namespace CoreEngine.Typed.Json;

/// <summary>For a collection inside a recursive reply, System.Text.Json uses the generated writer, which omits nulls
/// and zeros that an initializer would then replace.</summary>
/// <remarks>The caller puts them back, because replicas must cache and sign the bytes of earlier releases.</remarks>
internal static class RecursiveReplies
{
    internal static bool MayOmitDefaults(Shape root)
    {
        static bool IsRecursive(Shape part) => part.IsCollection && part.Item.Reachable().ContainsKey(part);
        Shape[] parts = [.. root.Reachable().Keys];
        return parts.Any(static part => part.Members.Values.Any(MayBeReplaced)) && parts.Any(IsRecursive);
    }

    /// <summary>Returns null unless the result has the same JSON. Another release may lack a member altogether.
    /// </summary>
    internal static object? Read(byte[] json, JsonContract contract) => JsonContract.Attempt(() =>
    {
        var filled = new ArrayBufferWriter<byte>();
        JsonOutput.Write(
            filled, JsonElement.Parse(json, JsonTree.Deep), (writer, root) => Fill(writer, root, contract.Shape));
        object? reply = contract.Read<object?>(filled.WrittenSpan);
        var again = new ArrayBufferWriter<byte>();
        JsonOutput.Write(again, reply, contract.Writing);

        // Sets may be in another order, and the hash takes a missing member for null.
        var exact = new JsonTree { IsExact = true };
        bool isSame = again.WrittenCount == json.Length
            && exact.Hash(json, contract.Shape) == exact.Hash(again.WrittenSpan, contract.Shape);
        return isSame ? reply : null;
    });

    private static bool MayBeReplaced(ShapeMember member) => member.Source
        is { IsOmittable: true, HasInitializer: true, IsComputed: false, IsIgnoredAsReadOnly: false, Get: not null };

    private static void Fill(Utf8JsonWriter writer, JsonElement json, Shape shape)
    {
        if (json.ValueKind == JsonValueKind.Object && shape.Kind != Shape.Opaque)
        {
            FillMembers(writer, json, shape.CaseOf(json) ?? Shape.Any);
        }
        else if (json.ValueKind == JsonValueKind.Array && shape.IsCollection)
        {
            writer.WriteStartArray();
            foreach (JsonElement item in json.EnumerateArray())
            {
                Fill(writer, item, shape.Item);
            }

            writer.WriteEndArray();
        }
        else
        {
            writer.WriteRawValue(JsonMarshal.GetRawUtf8Value(json), skipInputValidation: true);
        }
    }

    private static void FillMembers(Utf8JsonWriter writer, JsonElement json, Shape shape)
    {
        writer.WriteStartObject();
        foreach (JsonProperty property in json.EnumerateObject())
        {
            writer.WritePropertyName(property.Name);
            Fill(writer, property.Value, shape.ValueOf(shape.Members.GetValueOrDefault(property.Name)));
        }

        foreach ((string name, ShapeMember member) in shape.Members)
        {
            if (MayBeReplaced(member) && !json.TryGetProperty(name, out _)
                && member.Source!.Render(JsonMember.DefaultOf(member.Source.Property.PropertyType)) is { } zero)
            {
                writer.WritePropertyName(name);
                writer.WriteRawValue(zero);
            }
        }

        writer.WriteEndObject();
    }
}
