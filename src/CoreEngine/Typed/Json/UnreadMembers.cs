using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed.Json;

/// <summary>Checks the get-only properties whose fields NativeAOT hides, which JSON writes and never reads. Reading
/// them instead would replay the logs of earlier releases to another state.</summary>
/// <remarks>A copy may order its items differently, and have a new ID or time. So a property counts as lost only if
/// the copy is closer than the original to a new instance.</remarks>
internal static class UnreadMembers
{
    /// <param name="type">What wrote the JSON.</param>
    internal static string? FindLoss(ReadOnlySpan<byte> json, JsonTypeInfo type, JsonContract contract)
    {
        if (!contract.HasUnreadMembers)
        {
            return null;
        }

        return Compare(json.ToArray(), type, contract);
    }

    private static string? Compare(byte[] json, JsonTypeInfo type, JsonContract contract)
    {
        byte[]? copy =
            JsonContract.Attempt(() => JsonSerializer.SerializeToUtf8Bytes(contract.Read<object?>(json), type));
        if (copy is null || json.AsSpan().SequenceEqual(copy))
        {
            return null;
        }

        Dictionary<JsonMember, int> kept = CountChanges(copy, contract.Root);
        foreach ((JsonMember member, int written) in CountChanges(json, contract.Root))
        {
            if (written > kept.GetValueOrDefault(member))
            {
                return $"{member.Property.DeclaringType.Name}.{member.Property.Name} would be lost, because NativeAOT "
                    + "cannot set a get-only property. Give it a setter, or mark it with [JsonIgnore].";
            }
        }

        return null;
    }

    private static Dictionary<JsonMember, int> CountChanges(byte[] json, Shape root) =>
        Find(JsonElement.Parse(json, JsonTree.Deep), root)
            .AggregateBy(static it => it.Member, 0, static (sum, it) => sum + Distance(it.Value, it.Member.Sample))
            .ToDictionary();

    private static IEnumerable<(JsonMember Member, JsonElement Value)> Find(JsonElement value, Shape shape)
    {
        if (value.ValueKind == JsonValueKind.Array)
        {
            return value.EnumerateArray().SelectMany(item => Find(item, shape.Item));
        }

        if (value.ValueKind != JsonValueKind.Object)
        {
            return [];
        }

        Shape owner = shape.CaseOf(value) ?? Shape.Any;
        return value.EnumerateObject().SelectMany(property => Find(property, owner));
    }

    private static IEnumerable<(JsonMember Member, JsonElement Value)> Find(JsonProperty property, Shape owner)
    {
        if (owner.Kind is Shape.List or Shape.Set)
        {
            // With preserved references, an object wraps the items.
            return Find(property.Value, owner);
        }

        ShapeMember? member = owner.Members.GetValueOrDefault(property.Name);
        if (member?.Source is { IsUnread: true } unread)
        {
            return [(unread, property.Value)];
        }

        return Find(property.Value, owner.ValueOf(member));
    }

    /// <summary>Counts the parts that only one of the two has.</summary>
    private static int Distance(JsonElement value, string? sample)
    {
        var balance = PartsOf(value, "").CountBy(static part => part).ToDictionary();
        foreach (string part in PartsOf(JsonElement.Parse(sample ?? "null", JsonTree.Deep), ""))
        {
            balance[part] = balance.GetValueOrDefault(part) - 1;
        }

        return balance.Values.Sum(int.Abs);
    }

    /// <summary>Lists every member, item and scalar that is not empty, by a path without positions.</summary>
    private static IEnumerable<string> PartsOf(JsonElement value, string path)
    {
        static IEnumerable<string> At(JsonElement part, string place) => PartsOf(part, place).Append(place);
        return value.ValueKind switch
        {
            JsonValueKind.Object => value.EnumerateObject().Where(static it => !it.NameEquals("$id"))
                .SelectMany(member => At(member.Value, $"{path}.{member.Name}")),
            JsonValueKind.Array => value.EnumerateArray().SelectMany(item => At(item, path + "[]")),
            _ when JsonTree.IsEmpty(value.GetRawText()) => [],
            _ => [$"{path}={value.GetRawText()}"],
        };
    }
}
