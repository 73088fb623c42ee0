using System;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed.Json;

/// <summary>Checks the get-only auto-properties whose fields NativeAOT hides, which JSON writes and never reads.
/// Reading them instead would replay the logs of earlier releases to another state.</summary>
internal static class UnreadMembers
{
    /// <summary>So many copies of a random bool hardly ever agree.</summary>
    private const int CopiesMax = 24;

    private static readonly ConditionalWeakTable<JsonTypeInfo, JsonTypeInfo> TolerantWriters = [];

    /// <param name="type">What wrote the JSON.</param>
    internal static string? FindLoss(ReadOnlySpan<byte> json, JsonTypeInfo type, JsonContract contract)
    {
        if (!contract.HasUnreadMembers || FindLost(json.ToArray(), type, contract) is not { Property: var lost })
        {
            return null;
        }

        return $"{lost.DeclaringType.Name}.{lost.Name} would be lost, because NativeAOT cannot set a get-only "
            + "property. Give it a setter. If the log has such commands, first take a snapshot at every replica.";
    }

    private static JsonMember? FindLost(byte[] json, JsonTypeInfo type, JsonContract contract)
    {
        if (Copy(json, type, contract) is not { } copy || json.AsSpan().SequenceEqual(copy))
        {
            return null;
        }

        ILookup<Place, string> written = PartsOf(json, contract.Root);
        ILookup<Place, string> read = PartsOf(copy, contract.Root);
        if (contract.Use == JsonUse.Reply)
        {
            // Another release may have written it, with other members and initializers.
            return written.Select(static parts => parts.Key).Where(place => place.Path is "" || read.Contains(place))
                .FirstOrDefault(place => read[place].All(IsEmpty) && !written[place].All(IsEmpty))?.Member;
        }

        // Earlier releases accept an initializer that gives each copy its own time or random value.
        List<Place> changed = [.. written.Concat(read).Select(static parts => parts.Key).Distinct()];
        _ = changed.RemoveAll(place => AreSame(written[place], read[place]) || read[place].Any(MayBeTime));
        for (int copies = 1; copies < CopiesMax && changed is not []; copies++)
        {
            ILookup<Place, string> again = PartsOf(Copy(json, type, contract) ?? copy, contract.Root);
            _ = changed.RemoveAll(place => !AreSame(read[place], again[place]));
        }

        return changed.FirstOrDefault()?.Member;
    }

    /// <summary>Returns null if the JSON cannot be read, which its real reader reports.</summary>
    private static byte[]? Copy(byte[] json, JsonTypeInfo type, JsonContract contract)
    {
        byte[]? WriteWith(JsonTypeInfo writer) =>
            JsonContract.Attempt(() => JsonOutput.ToBytes(contract.Read<object?>(json), writer));
        return WriteWith(type)
            ?? WriteWith(TolerantWriters.GetValue(type, static it => JsonOutput.WithoutGeneratedCode(it, CatchErrors)));
    }

    /// <summary>A computed property may throw because the copy has lost its input.</summary>
    private static void CatchErrors(JsonTypeInfo owner)
    {
        foreach (JsonPropertyInfo property in owner.Properties)
        {
            if (property.Get is { } get)
            {
                object? zero = JsonMember.DefaultOf(property.PropertyType);
                property.Get = instance => JsonContract.Attempt(() => get(instance)) ?? zero;
                property.IsGetNullable |= zero is null;
            }
        }
    }

    private static bool AreSame(IEnumerable<string> left, IEnumerable<string> right) =>
        left.Order(StringComparer.Ordinal).SequenceEqual(right.Order(StringComparer.Ordinal));

    private static bool IsEmpty(string text) => JsonTree.IsEmpty(text)
        || text is "\"0001-01-01T00:00:00\"" or "\"0001-01-01T00:00:00+00:00\"" or "\"0001-01-01\"" or "\"00:00:00\""
            or "\"00000000-0000-0000-0000-000000000000\"";

    /// <summary>Copies cannot tell a coarse clock from a constant.</summary>
    private static bool MayBeTime(string text) => !IsEmpty(text) && text.Count(char.IsAsciiDigit) >= 6;

    private static ILookup<Place, string> PartsOf(byte[] json, Shape root) =>
        Find(JsonElement.Parse(json, JsonTree.Deep), root).ToLookup(static it => it.Place, static it => it.Text);

    private static IEnumerable<Part> Find(JsonElement value, Shape shape)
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

    private static IEnumerable<Part> Find(JsonProperty property, Shape owner)
    {
        if (owner.Kind is Shape.List or Shape.Set)
        {
            // With preserved references, an object wraps the items.
            return Find(property.Value, owner);
        }

        ShapeMember? member = owner.Members.GetValueOrDefault(property.Name);
        if (member?.Source is { IsUnread: true } unread)
        {
            return Flatten(property.Value, new(unread, ""));
        }

        return Find(property.Value, owner.ValueOf(member));
    }

    private static IEnumerable<Part> Flatten(JsonElement value, Place place)
    {
        if (!JsonTree.IsComposite(value))
        {
            return [new(place, value.GetRawText())];
        }

        Part[] inner = value.ValueKind == JsonValueKind.Array
            ? [.. value.EnumerateArray().SelectMany(item => Flatten(item, place.Enter("[]")))]
            : [.. value.EnumerateObject().Where(static member => !member.NameEquals("$id"))
                .SelectMany(member => Flatten(member.Value, place.Enter(member.Name)))];
        return inner.Append(new(place, inner is [] ? "[]" : "[...]"));
    }

    /// <param name="Path">It has no positions, because a copy may order its items differently.</param>
    private sealed record Place(JsonMember Member, string Path)
    {
        internal Place Enter(string name) => new(Member, $"{Path}.{name}");
    }

    private sealed record Part(Place Place, string Text);
}
