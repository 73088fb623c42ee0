using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace CoreEngine.Typed.Codecs;

/// <summary>Removes from a result what only a .NET reader uses: each <see cref="ComparerMark"/> and all
/// <see cref="TypeHints"/>.</summary>
internal static class PlainJson
{
    private static readonly JsonSerializerOptions Unescaped =
        new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    internal static byte[] Of(byte[] json, Shape shape, bool mayHaveHints) =>
        ComparerMark.MayBeIn(json) || (mayHaveHints && TypeHints.MayBeIn(json))
            ? Encoding.UTF8.GetBytes(Plain(JsonNode.Parse(json, null, JsonTree.Deep), shape)!.ToJsonString(Unescaped))
            : json;

    private static JsonNode? Plain(JsonNode? node, Shape shape) => ComparerMark.ItemsOf(node) switch
    {
        JsonObject members =>
            PlainObject(members, shape.Cases.GetValueOrDefault($"{members[Discriminator.Name]}") ?? shape),
        JsonArray items => new JsonArray([.. items.Select(it => Plain(it, shape.Item))]),
        var value => value?.DeepClone(),
    };

    /// <summary>A dictionary may have any key.</summary>
    private static JsonObject PlainObject(JsonObject members, Shape shape) => new(
        from it in members
        where it.Key is not TypeHints.Member || shape.Kind is not Shape.Object
        select KeyValuePair.Create(it.Key, Plain(it.Value, shape.ValueOf(shape.Members.GetValueOrDefault(it.Key)))));
}
