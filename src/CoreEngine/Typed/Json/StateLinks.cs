using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Text.Json.Nodes;

namespace CoreEngine.Typed.Json;

/// <summary>Carries what a state's JSON lacks: shared arrays and JSON nodes, and null fields behind getters.</summary>
/// <remarks>A link is a line. It has a part's path alone if its field is null. Otherwise the path of the part that
/// contains it follows, and then its offset in that array or its position at each level of that node.</remarks>
internal sealed class StateLinks
{
    private readonly JsonContract _contract;

    /// <summary>The shapes that can have a link, or contain one that can.</summary>
    private readonly HashSet<Shape> _wanted;

    internal StateLinks(JsonContract contract)
    {
        Shape[] all = [.. contract.Root.Reachable().Keys];
        HashSet<Type?> items = [.. all.Select(ItemOfBuffer).OfType<Type>()];

        // Without references, the inspection refuses a list that is shared with another list.
        Shape[] holders = Array.FindAll(all, shape => ItemOfBuffer(shape) is not null || IsNode(shape)
            || (shape is { Kind: Shape.List, Type: { IsArray: true } or { IsInterface: true } }
                && (contract.KeepsReferences || items.Contains(shape.Item.Type))));
        holders = holders.Any(IsWritable) ? holders : [];
        _contract = contract;
        _wanted = [.. all.Where(shape => shape.Reachable().Keys.Any(part =>
            holders.Contains(part) || part.Members.Values.Any(static member => member.Source!.MayHideNull)))];
    }

    /// <summary>Returns the links in an order that is the same for equal states.</summary>
    internal string Find(object? state)
    {
        List<StatePart> parts = Walk(state);
        HashSet<object> seen = [];
        HashSet<object?> shared = [.. parts.Select(StorageOf).Where(storage => storage != null && !seen.Add(storage))];
        return string.Join('\n', parts.Where(part => shared.Contains(StorageOf(part)))
            .OrderBy(static part => part.Path, StringComparer.Ordinal).GroupBy(StorageOf)
            .Where(static group => group.Any(static part => IsWritable(part.Shape)))
            .SelectMany(static group => group.Key is JsonNode ? LinkNodes([.. group]) : LinkSlices(group))
            .Concat(parts.Where(static part => part.HidesNull).Select(static part => part.Path))
            .Order(StringComparer.Ordinal));
    }

    /// <summary>Gives links to a state that was just read, where it still has their parts.</summary>
    internal object? Restore(object? state, string links)
    {
        if (links.Length == 0)
        {
            return state;
        }

        List<StatePart> parts = Walk(state);
        ILookup<string, StatePart> byPath = parts.ToLookup(static part => part.Path);
        foreach (string[] link in links.Split('\n').Distinct().Select(static line => line.Split(' ')))
        {
            foreach (StatePart part in byPath[link[0]])
            {
                if (link is [_, var target, .. var steps])
                {
                    part.Share(JsonContract.Attempt(() => Follow(byPath[target].First().Value, steps, part)));
                }
                else
                {
                    part.Clear();
                }
            }
        }

        foreach (IGrouping<StatePart?, StatePart> group in parts.GroupBy(static part => part.Owner).Reverse())
        {
            group.Key?.Store(group);
        }

        return parts[0].Value;
    }

    /// <summary>Names the first part whose link differs in a restored copy, without the application's keys.</summary>
    internal string? FindLoss(object? copy, string links)
    {
        HashSet<string> differing = [.. links.Split('\n')];
        differing.SymmetricExceptWith(Find(copy).Split('\n'));
        return differing.FirstOrDefault(static link => link.Length > 0) is { } lost
            ? $"{NameOf(lost)} shares an array or JSON node, or has a null field, in a way that a snapshot cannot "
                + "restore. Store a copy, in a property that keeps and returns its value unchanged."
            : null;
    }

    /// <summary>Refuses a migrated state that lacks a link and has values that it may belong to. Otherwise the
    /// migration has deleted or replaced them.</summary>
    internal object? RequireUnmoved(object? state, string links)
    {
        string[] lost = [.. links.Split('\n', StringSplitOptions.RemoveEmptyEntries).Except(Find(state).Split('\n'))];
        List<StatePart> parts = lost is [] ? [] : Walk(state);
        StatePart[] holders = [.. parts.Where(static part => StorageOf(part) is not null)];
        StatePart[] apart = [.. holders.DistinctBy(StorageOf)];

        // Whole arrays were shared only if they are equal. A slice or node can be any part of another.
        bool mayShare = holders.All(static part => part.Value is Array)
            ? apart.DistinctBy(static part => part.Json).Count() < apart.Length
            : apart.Length > 1;
        bool mayBeNull = parts.Exists(static part => part.Value is not null && part.ShowsDefault());
        return Array.Find(lost, link => link.Contains(' ', StringComparison.Ordinal) ? mayShare : mayBeNull) is { } it
            ? throw new InvalidDataException(
                $"{NameOf(it)} shares an array or JSON node, or has a null field, and a migration may have moved it. "
                + "Keep its stored name with [JsonPropertyName], and move it in OnVersionRaised instead.")
            : state;
    }

    private string NameOf(string link) => _contract.Root.Type?.Name
        + string.Concat(link.Split(' ')[0].Split('/').Select(static step => step is ['[', ..] ? "[]" : step));

    private static Type? ItemOfBuffer(Shape shape) => shape.Type == typeof(byte[]) ? typeof(byte)
        : Slice.IsMemory(shape.Type) ? shape.Type.GenericTypeArguments[0]
        : null;

    private static bool IsNode(Shape shape) => typeof(JsonNode).IsAssignableFrom(shape.Type);

    private static bool IsWritable(Shape shape) =>
        shape.IsMutable || shape.Type is { IsArray: true } or { Name: "Memory`1" } || IsNode(shape);

    private static object? StorageOf(StatePart part) => part.Shape == Shape.Any ? null
        : part.Value is JsonNode node and not JsonValue ? node.Root
        : Slice.Of(part.Value) is { Length: > 0 } slice ? slice.Storage
        : null;

    /// <summary>An interface is read as a list, so it is the last choice for the part that keeps the array.</summary>
    private static IEnumerable<string> LinkSlices(IEnumerable<StatePart> parts)
    {
        (string Path, Slice Slice) outer = ("", default);
        foreach ((StatePart part, Slice slice) in parts.Select(static part => (Part: part, Slice: Slice.Of(part.Value)))
            .OrderBy(static each => (each.Slice.Offset, -each.Slice.Length, each.Part.Shape.Type!.IsInterface)))
        {
            int offset = slice.Offset - outer.Slice.Offset;
            if (offset < outer.Slice.Length)
            {
                yield return $"{part.Path} {outer.Path} {offset}";
            }
            else
            {
                outer = (part.Path, slice);
            }
        }
    }

    private static IEnumerable<string> LinkNodes(StatePart[] parts)
    {
        ILookup<object?, StatePart> holders = parts.ToLookup(static part => part.Value);
        return parts.Select(part =>
        {
            (string? link, string steps) = (null, "");
            for (var node = (JsonNode?)part.Value; node is not null; node = node.Parent)
            {
                link = holders[node].FirstOrDefault() is { } outer && outer != part
                    ? $"{part.Path} {outer.Path}{steps}"
                    : link;
                int? position = (node.Parent as JsonObject)?.IndexOf(node.GetPropertyName());
                steps = $" {position ?? (node.Parent as JsonArray)?.IndexOf(node)}{steps}";
            }

            return link;
        }).OfType<string>();
    }

    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(Memory<>))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(ReadOnlyMemory<>))]
    [UnconditionalSuppressMessage("Trimming", "IL2072", Justification = "the dependencies keep the constructors")]
    private static object? Follow(object? target, string[] steps, StatePart part)
    {
        int[] at = Array.ConvertAll(steps, static step => int.Parse(step, CultureInfo.InvariantCulture));
        (object? array, int offset, _) = Slice.Of(target);
        return target is JsonNode root ? at.Aggregate(root, static (node, position) => node[position]!)
            : part.Value is not ValueType ? array
            : Activator.CreateInstance(part.Shape.Type!, array, offset + at[0], Slice.Of(part.Value).Length);
    }

    /// <summary>Lists each owner before its parts. JSON has no references to arrays and immutable collections.
    /// </summary>
    private List<StatePart> Walk(object? state)
    {
        List<StatePart> parts = [new(_contract, null, null, _contract.Root, state)];
        HashSet<object?> seen = new(ReferenceEqualityComparer.Instance);
        for (int next = 0; next < parts.Count; next++)
        {
            StatePart part = parts[next];
            if (!_contract.KeepsReferences
                || part.Shape.Type is { IsArray: true } or { Namespace: "System.Collections.Immutable" }
                || seen.Add(part.Value))
            {
                parts.AddRange(part.Parts(_wanted));
            }
        }

        return parts;
    }
}
