using System.Collections.Generic;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed.Json;

/// <summary>The usual writer omits nulls and zeros inside a recursive reply, which an initializer would replace. Signed
/// replies must keep those bytes, so their caller puts the values back.</summary>
internal static class RecursiveReplies
{
    private static readonly ConditionalWeakTable<JsonTypeInfo, JsonTypeInfo> Writers = [];

    /// <summary>Returns a writer that omits no such value, or null if the usual one will do.</summary>
    internal static JsonTypeInfo? WholeWriter(JsonContract contract)
    {
        static bool IsRecursive(Shape part) => part.IsCollection && part.Item.Reachable().ContainsKey(part);
        if (contract.Writing == contract.Original || !contract.Shape.Reachable().Keys.Any(IsRecursive))
        {
            return null;
        }

        return Writers.GetValue(contract.Writing, static type => JsonOutput.WithoutGeneratedCode(type));
    }

    /// <summary>Returns the JSON with the omitted values put back, or null if there are none.</summary>
    internal static byte[]? Restore(byte[] json, JsonContract contract)
    {
        var root = JsonNode.Parse(json, documentOptions: JsonTree.Deep);
        Slot[] slots = [.. SlotsOf(root, contract.Shape)];

        // A member that appears nowhere may be unknown to the release that wrote the reply.
        HashSet<JsonMember> known = [.. slots.Where(static slot => slot.IsWritten).Select(static slot => slot.Member)];
        Slot[] omitted = [.. slots.Where(slot => !slot.IsWritten && known.Contains(slot.Member))];
        foreach ((JsonObject owner, JsonMember member) in omitted)
        {
            if (member.Render(JsonMember.DefaultOf(member.Property.PropertyType)) is { } zero)
            {
                owner[member.Property.Name] = JsonNode.Parse(zero);
            }
        }

        return omitted is [] ? null : Encoding.UTF8.GetBytes(root!.ToJsonString());
    }

    private static IEnumerable<Slot> SlotsOf(JsonNode? json, Shape shape)
    {
        if (json is JsonArray items)
        {
            return items.SelectMany(item => SlotsOf(item, shape.Item));
        }

        if (json is not JsonObject owner || shape.Kind == Shape.Opaque)
        {
            return [];
        }

        if (shape.Discriminator is not "" && owner[shape.Discriminator] is { } name)
        {
            shape = shape.Cases.GetValueOrDefault(name.ToString()) ?? Shape.Any;
        }

        IEnumerable<Slot> own = shape.Members.Values.Where(MayBeReplaced).Select(it => new Slot(owner, it.Source!));
        return own.Concat(
            owner.SelectMany(part => SlotsOf(part.Value, shape.ValueOf(shape.Members.GetValueOrDefault(part.Key)))));
    }

    private static bool MayBeReplaced(ShapeMember member) => member.Source
        is { IsOmittable: true, HasInitializer: true, IsComputed: false, IsIgnoredAsReadOnly: false, Get: not null };

    private sealed record Slot(JsonObject Owner, JsonMember Member)
    {
        internal bool IsWritten => Owner.ContainsKey(Member.Property.Name);
    }
}
