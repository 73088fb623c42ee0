using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Json;

namespace CoreEngine.Typed.Codecs;

/// <summary>Finds the values of another release's JSON that this release's types would change.</summary>
internal sealed class KindCheck
{
    private readonly Stack<string> _path = [];

    /// <summary>By path: the cause, and the hashes of the values.</summary>
    private readonly OrderedDictionary<string, (string Cause, HashSet<ulong> Values)> _found = [];
    private readonly Source _source;

    private KindCheck(ReadOnlySpan<byte> json, Shape stored, Shape own, Source source)
    {
        _source = source;
        var root = new JsonCursor(json);
        Walk(ref root, stored, own);
    }

    private enum Source
    {
        Snapshot,
        Log,
        Client,
    }

    /// <summary>For the arguments of a client, which may have written them without any shape.</summary>
    /// <returns>The path and the cause, or null.</returns>
    internal static string? InCall(ReadOnlySpan<byte> json, Shape own) =>
        new KindCheck(json, own, own, Source.Client)._found.Values.FirstOrDefault().Cause;

    /// <returns>The path and the cause, or null.</returns>
    internal static string? InCommand(ReadOnlySpan<byte> json, Shape stored, Shape own) =>
        new KindCheck(json, stored, own, Source.Log)._found.Values.FirstOrDefault().Cause;

    /// <summary>A member in which the migrations have put a new value no longer has its stored kind. Any other still
    /// has it, because a migration may be about something else.</summary>
    /// <returns>The path and the cause, or null.</returns>
    internal static string? InState(ReadOnlySpan<byte> json, ReadOnlySpan<byte> migrated, Shape stored, Shape own)
    {
        var before = new KindCheck(json, stored, own, Source.Snapshot)._found;
        var after = before.Count == 0 || json == migrated
            ? before
            : new KindCheck(migrated, stored, own, Source.Snapshot)._found;
        return after.FirstOrDefault(it => before.TryGetValue(it.Key, out var old)
            && it.Value.Values.IsSubsetOf(old.Values)).Value.Cause;
    }

    /// <summary>Whether another release's set surely keeps each item of a list. Only that release can compare items
    /// that may be equal with different texts, as 1.0 and 1.00 are.</summary>
    internal static bool StaysDistinct(ReadOnlySpan<byte> array, Shape set) => PartsOf(array).Count <= 1
        || (!HasRepeats(array) && (set.Item.Kind, set.Comparer?.Name ?? ComparerNames.Default) switch
        {
            ("String", var comparer) => comparer is "Ordinal"
                || (comparer == ComparerNames.Default && set.Comparer is not { IsSorted: true }),
            (Shape.Choice or "Guid" or "Char" or "DateOnly" or "Byte" or "SByte" or "Int16" or "UInt16" or "Int32"
                or "UInt32" or "Int64" or "UInt64", var comparer) => comparer == ComparerNames.Default,
            _ => false,
        });

    /// <summary>0.6.0 itself merged the items of a set, so they must merge again unless its type has changed.</summary>
    private static bool WasDistinct(Shape stored, Shape own) => stored.IsCollection
        && (stored.Comparer is not null || stored.Kind != own.Kind || stored.Item.Kind != own.Item.Kind);

    /// <summary>Whether an array has two items with the same text.</summary>
    private static bool HasRepeats(ReadOnlySpan<byte> array) =>
        PartsOf(array) is var items && items.DistinctBy(static it => it.GetRawText()).Count() < items.Count;

    private static bool GainsOrder(Shape stored, Shape own) =>
        own.KeepsOrder && stored is { Kind: Shape.Set } or { Kind: Shape.Map, IsExact: true, KeepsOrder: false };

    /// <summary>The items of an array, or the names of an object.</summary>
    private static List<JsonElement> PartsOf(ReadOnlySpan<byte> json)
    {
        List<JsonElement> parts = [];
        var value = new JsonCursor(json);
        bool isArray = value.Kind == JsonValueKind.Array;
        ReadOnlySpan<byte> name = default;
        while (isArray ? value.NextItem() : value.NextMember(out name))
        {
            ReadOnlySpan<byte> item = value.Take();
            parts.Add(JsonElement.Parse(isArray ? item : [(byte)'"', .. name, (byte)'"'], JsonTree.Deep));
        }

        return parts;
    }

    /// <summary>Replicas may have a set's items in different orders. Those that accept only this one agree.</summary>
    private static bool IsAscending(List<JsonElement> parts) => parts.Zip(parts.Skip(1)).All(static it =>
        (it.First.ValueKind, it.Second.ValueKind) is (JsonValueKind.Number, JsonValueKind.Number)
            ? it.First.GetDouble() < it.Second.GetDouble()
            : string.CompareOrdinal(it.First.ToString(), it.Second.ToString()) < 0);

    private void Walk(ref JsonCursor value, Shape stored, Shape own)
    {
        JsonCursor whole = value;
        string? mark = own.IsCollection && ComparerMark.TryEnter(ref value, out string? name) ? name : null;
        WalkUnmarked(ref value, stored, own);
        ComparerMark.Leave(ref value, mark);
        if (_source == Source.Log && own.Merges is { } merges && WasDistinct(stored, own)
            && whole.Take() is var items && merges(items))
        {
            Add(items, "has items that are now equal, so one would be lost");
        }
    }

    private void WalkUnmarked(ref JsonCursor value, Shape stored, Shape own)
    {
        if (stored.Kind == Shape.Opaque || own.Kind == Shape.Opaque)
        {
            _ = value.Take();
        }
        else if (value.Kind == JsonValueKind.Object && own.Kind is Shape.Object or Shape.Map)
        {
            CheckOrder(value, stored, own);
            (stored, own) = (value.CaseIn(stored) ?? Shape.Any, value.CaseIn(own) ?? Shape.Any);
            if (Labels.InObject(stored, own, value) is { } change)
            {
                JsonCursor whole = value;
                Add(whole.Take(), change);
            }

            WalkMembers(ref value, stored, own);
        }
        else if (value.Kind == JsonValueKind.Array && own.IsCollection)
        {
            CheckOrder(value, stored, own);
            _path.Push("[]");
            while (value.NextItem())
            {
                Walk(ref value, stored.Item, own.Item);
            }

            _ = _path.Pop();
        }
        else
        {
            CheckScalar(value.Kind, value.Take(), stored, own);
        }
    }

    private void WalkMembers(ref JsonCursor value, Shape stored, Shape own)
    {
        while (value.NextMember(out ReadOnlySpan<byte> written))
        {
            if (own.Kind == Shape.Map && !Conversion.IsExactKey(stored.Key, own.Key, written))
            {
                Add(written, $"has a key of type {stored.Key.Kind} that {own.Key.Kind} does not hold exactly");
            }

            CheckChoice(written, stored.Key, own.Key);
            string name = JsonCursor.Unescape(written);
            _path.Push(own.Kind == Shape.Map ? "[]" : "." + name);
            Walk(
                ref value,
                stored.ValueOf(stored.Members.GetValueOrDefault(name)),
                own.ValueOf(own.Members.GetValueOrDefault(name)));
            _ = _path.Pop();
        }
    }

    /// <summary>An object or an array where none belongs is left to the codec, which refuses it.</summary>
    private void CheckScalar(JsonValueKind kind, ReadOnlySpan<byte> token, Shape stored, Shape own)
    {
        if (kind == JsonValueKind.Null && stored is { IsExact: true, IsNullable: true } && !own.IsNullable)
        {
            Add(token, "is null, and is no longer declared nullable");
        }
        else if (_source == Source.Client && own.Kind is "DateTime" && LocalTimeConverter.HasOffset(token))
        {
            Add(token, "has an offset, which its type would drop. Send the time in UTC, or without an offset");
        }
        else if (kind is not (JsonValueKind.Null or JsonValueKind.Object or JsonValueKind.Array)
            && own is { Kind: not Shape.Object, IsCollection: false } && !Conversion.IsExact(stored, own, token))
        {
            Add(token, $"has a value of type {stored.Kind} that {own.Kind} does not hold exactly");
        }
        else if (kind == JsonValueKind.String)
        {
            CheckChoice(token[1..^1], stored, own);
        }
    }

    /// <param name="text">A value or a key as it is written, without the quotes.</param>
    private void CheckChoice(ReadOnlySpan<byte> text, Shape stored, Shape own)
    {
        if (own.Kind == Shape.Choice && text is [.., >= (byte)'0' and <= (byte)'9']
            && Labels.InChoice(stored, own, JsonCursor.Unescape(text)) is { } change)
        {
            Add(text, change);
        }
    }

    /// <summary>A command's items have the same order on every replica, and are only enumerated.</summary>
    private void CheckOrder(JsonCursor value, Shape stored, Shape own)
    {
        if (stored.Kind == Shape.List && own.Kind == Shape.Set && value.Take() is var list && HasRepeats(list))
        {
            Add(list, "has equal items, and is now a set");
        }
        else if (_source == Source.Snapshot && GainsOrder(stored, own) && value.Take() is var set
            && !IsAscending(PartsOf(set)))
        {
            Add(set, "was stored without an order, and now has one. Its items must be in ascending order");
        }
        else if (stored is { IsExact: true, Kind: Shape.List } && own.Kind == Shape.List
            && stored.IsStack != own.IsStack && value.Take() is var stack && PartsOf(stack).Count > 1)
        {
            Add(stack, $"{(own.IsStack ? "is now" : "was")} a stack, whose JSON has the newest item first");
        }
    }

    private void Add(ReadOnlySpan<byte> value, string cause)
    {
        string path = $"${string.Concat(_path.Reverse())}";
        _ = _found.TryAdd(path, ($"{path} {cause}", []));

        // A migration changes the spelling of all that it passes on.
        string text = JsonStrings.Normalize(Encoding.UTF8.GetString(value));
        _ = _found[path].Values.Add(JsonTree.Hash(Encoding.UTF8.GetBytes(text)));
    }
}
