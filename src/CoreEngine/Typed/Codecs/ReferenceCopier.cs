using System;
using System.Buffers;
using System.Collections.Generic;
using System.Runtime.InteropServices;
using System.Text.Json;

namespace CoreEngine.Typed.Codecs;

/// <summary>Writes the JSON of <c>ReferenceHandler.Preserve</c> as plain JSON, with a copy for each reference.
/// </summary>
internal sealed class ReferenceCopier(Utf8JsonWriter writer, long bytesMax)
{
    /// <summary>References to references can make a small command grow exponentially.</summary>
    private const int GrowthMax = 64;
    private const int AlwaysAllowedBytes = 16 << 20;

    /// <summary>The objects that are complete. A reference to any other is part of a cycle.</summary>
    private readonly Dictionary<string, JsonElement> _objects = [];

    internal static ReadOnlySpan<byte> Copy(ReadOnlySpan<byte> json)
    {
        var output = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(output))
        {
            new ReferenceCopier(writer, long.Max(AlwaysAllowedBytes, (long)json.Length * GrowthMax))
                .Write(JsonElement.Parse(json, JsonTree.Deep));
        }

        return output.WrittenSpan;
    }

    private void Write(JsonElement value)
    {
        if (writer.BytesCommitted > bytesMax || writer.CurrentDepth > JsonSink.DepthMaxOf(JsonUse.State))
        {
            throw new JsonException("The copies are too large or too deep. Replace the references by keys.");
        }

        if (value.ValueKind == JsonValueKind.Array)
        {
            writer.WriteStartArray();
            foreach (JsonElement item in value.EnumerateArray())
            {
                Write(item);
            }

            writer.WriteEndArray();
        }
        else if (value.ValueKind != JsonValueKind.Object)
        {
            writer.WriteRawValue(JsonMarshal.GetRawUtf8Value(value), skipInputValidation: true);
        }
        else if (value.TryGetProperty("$ref", out JsonElement id))
        {
            WriteObject(_objects.TryGetValue(id.ToString(), out JsonElement target) ? target : throw new JsonException(
                $"The reference {JsonText.Quote(id.ToString())} is part of a cycle. Replace it by a key."));
        }
        else
        {
            WriteObject(value);
            if (value.TryGetProperty("$id", out id))
            {
                _objects[id.ToString()] = value;
            }
        }
    }

    private void WriteObject(JsonElement value)
    {
        if (value.TryGetProperty("$values", out JsonElement items) && items.ValueKind == JsonValueKind.Array)
        {
            Write(items);
            return;
        }

        writer.WriteStartObject();
        foreach (JsonProperty member in value.EnumerateObject())
        {
            if (!member.NameEquals("$id"))
            {
                writer.WritePropertyName(member.Name);
                Write(member.Value);
            }
        }

        writer.WriteEndObject();
    }
}
