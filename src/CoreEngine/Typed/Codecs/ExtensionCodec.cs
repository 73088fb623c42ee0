using System;
using System.Collections.Generic;
using System.Runtime.InteropServices;
using System.Text.Json;

namespace CoreEngine.Typed.Codecs;

/// <summary>The field in which a store's value keeps the members that another release wrote.</summary>
/// <param name="set">Gets null if there are none.</param>
internal sealed class ExtensionCodec<TOwner>(
    Func<TOwner, IDictionary<string, JsonElement>?> get, Func<TOwner, Dictionary<string, JsonElement>?, TOwner> set)
{
    internal TOwner Set(TOwner owner, Dictionary<string, JsonElement>? others) => set(owner, others);

    internal TOwner Copy(TOwner source, TOwner target) => set(target, get(source) is { } all ? new(all) : null);

    internal void Write(JsonSink sink, TOwner owner, List<FieldCodec<TOwner>> fields)
    {
        if (get(owner) is not { } others)
        {
            return;
        }

        foreach ((string name, JsonElement value) in others)
        {
            if (sink.Use != JsonUse.Value)
            {
                sink.Lose("has extension data, which only a store's values carry. Declare a member for it.");
            }
            else if (name == Discriminator.Name || fields.Exists(it => it.Name == name))
            {
                sink.Lose($"has extension data with the name of a member, {JsonText.Quote(name)}. Set the member.");
            }
            else
            {
                sink.Writer.WritePropertyName(name);
                WriteKeepingHints(sink.Writer, value);
            }
        }
    }

    private static void WriteKeepingHints(Utf8JsonWriter writer, JsonElement value)
    {
        if (JsonMarshal.GetRawUtf8Value(value) is var written && TypeHints.MayBeIn(written))
        {
            writer.WriteRawValue(written);
        }
        else
        {
            value.WriteTo(writer);
        }
    }
}
