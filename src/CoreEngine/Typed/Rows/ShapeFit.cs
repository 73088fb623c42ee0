using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Typed.Rows;

/// <summary>Decides whether one release reads another's JSON whole. It needs only their shapes, so a leader can decide
/// for another member. Thread-safe.</summary>
internal sealed class ShapeFit
{
    private readonly bool _isFields;
    private readonly bool _addsRequired;

    /// <param name="isFields">The JSON is that of a class's fields. Their initial values decide about the members that
    /// one release lacks, which is left to <see cref="StateJson"/>.</param>
    internal ShapeFit(Shape writer, Shape reader, bool isFields = false)
    {
        (Writer, Reader, _isFields) = (writer, reader, isFields);
        foreach ((Shape ours, Shape theirs) in
            writer.PairWith(reader).Where(static it => it.Other.Kind != Shape.Opaque))
        {
            DropsMembers |= ours.Members.Keys.Any(name => !theirs.Members.ContainsKey(name));
            ChangesComparers |= ours.Comparer?.Text != theirs.Comparer?.Text;
            _addsRequired |= FindMissing(ours, theirs) is not null;
            ChangesTypes |= !HasSameValues(ours, theirs) || theirs.Members.Any(it =>
                it.Value.Initial is null && !ours.Members.ContainsKey(it.Key));
        }

        Renumbering = EnumNumbers.FindChange(reader, writer.ToBytes());
    }

    internal Shape Writer { get; }

    internal Shape Reader { get; }

    /// <summary>The reader lacks a member, so the JSON needs <see cref="Strip"/>.</summary>
    internal bool DropsMembers { get; }

    internal bool ChangesComparers { get; }

    /// <summary>Some value may not convert, or a missing member may have no value.</summary>
    internal bool ChangesTypes { get; }

    /// <summary>The reader's codec takes every value as it is.</summary>
    internal bool IsTotal => !DropsMembers && !ChangesComparers && !ChangesTypes && Renumbering is null;

    /// <summary>Why no value can be read, or null.</summary>
    internal string? Renumbering { get; }

    /// <returns>The member and the cause, or null.</returns>
    internal string? FindLoss(ReadOnlySpan<byte> json)
    {
        var root = new JsonCursor(json);
        return Renumbering ?? (Walk(ref root, Writer, Reader, _isFields, []) is { } loss ? "$" + loss
            : ChangesTypes ? KindCheck.InState(json, json, Writer, Reader)
            : null);
    }

    /// <summary>Blanks the members that the reader lacks, in JSON that has no loss.</summary>
    internal ReadOnlySpan<byte> Strip(ReadOnlySpan<byte> json)
    {
        byte[] copy = json.ToArray();
        var root = new JsonCursor(json);
        _ = Walk(ref root, Writer, Reader, _isFields, copy);
        return copy;
    }

    private static bool HasSameValues(Shape writer, Shape reader) =>
        (writer.Kind == reader.Kind || Widens(writer.Kind, reader.Kind))
        && (reader.IsNullable || !writer.IsNullable)
        && (writer.KeepsOrder, writer.IsStack, writer.Discriminator, writer.Numbering is "")
            == (reader.KeepsOrder, reader.IsStack, reader.Discriminator, reader.Numbering is "")
        && writer.Cases.Keys.All(reader.Cases.ContainsKey) && writer.Instances.SequenceEqual(reader.Instances)
        && (writer.Kind == Shape.Choice
            ? !Numbers(writer).Except(Numbers(reader)).Any()
            : !Labels.Differ(writer, reader));

    /// <summary>A decimal holds every integer of up to 64 bits.</summary>
    private static bool Widens(string source, string target) => target is nameof(Decimal)
        ? IntegerKinds.Widens(source, nameof(Int64)) || source is nameof(UInt64)
        : IntegerKinds.Widens(source, target) && target is not (nameof(Int128) or nameof(UInt128));

    private static IEnumerable<(string, string)> Numbers(Shape choice) =>
        choice.Cases.Keys.Zip(choice.Label.Split(','));

    private static string StructureOf(Shape shape) => shape.Kind switch
    {
        Shape.Object => "an object",
        Shape.Map => "a dictionary",
        Shape.List or Shape.Set => "a list",
        Shape.Choice when shape.Numbering is not "" => "an enum's number",
        _ => "a single value",
    };

    /// <param name="text">A value or a key, without the quotes.</param>
    private static string? FindUnknownName(ReadOnlySpan<byte> text, Shape reader) =>
        reader is { Kind: Shape.Choice, Numbering: "" } && Array.Find(
            JsonCursor.Unescape(text).Split(", "),
            it => it is not ['-' or (>= '0' and <= '9'), ..] && !reader.Cases.ContainsKey(it)) is { } name
            ? $" has the enum value {JsonText.Quote(name)}, which the type lacks"
            : null;

    private static bool IsInitial(ReadOnlySpan<byte> value, ShapeMember? member) => member?.Initial is { } initial
        && (System.Text.Ascii.Equals(value, initial)
            || StateJson.HasSortedText(JsonElement.Parse(value, JsonTree.Deep), member.Shape, initial));

    /// <summary>Removes a member with one comma.</summary>
    private static void Blank(Span<byte> copy, int start, int end)
    {
        bool isFirst = copy[start - 1] != ',';
        copy[(isFirst ? start : start - 1)..(isFirst && copy[end] == ',' ? end + 1 : end)].Fill((byte)' ');
    }

    /// <param name="hasInitial">The reader's initial state has this object, and so gives its missing members.</param>
    /// <param name="copy">Empty, or the JSON in which to blank members.</param>
    /// <returns>The rest of the path, and the cause.</returns>
    private string? Walk(ref JsonCursor value, Shape writer, Shape reader, bool hasInitial, Span<byte> copy)
    {
        if (value.Kind == JsonValueKind.Null || reader.Kind == Shape.Opaque || writer.Kind == Shape.Opaque)
        {
            _ = value.Take();
            return null;
        }

        if (StructureOf(writer) != StructureOf(reader))
        {
            return $" was stored as {StructureOf(writer)}, and is now {StructureOf(reader)}";
        }

        if (reader.Kind == Shape.Object)
        {
            return WalkObject(ref value, writer, reader, hasInitial, copy);
        }

        if (!reader.IsCollection)
        {
            return value.Take() is [(byte)'"', .. var text, _] ? FindUnknownName(text, reader) : null;
        }

        _ = ComparerMark.TryEnter(ref value, out string? mark);
        bool isArray = value.Kind == JsonValueKind.Array;
        ReadOnlySpan<byte> key = default;
        while (isArray ? value.NextItem() : value.NextMember(out key))
        {
            string? loss = FindUnknownName(key, reader.Key) ?? Walk(ref value, writer.Item, reader.Item, false, copy);
            if (loss is not null)
            {
                return "[]" + loss;
            }
        }

        ComparerMark.Leave(ref value, mark);
        return null;
    }

    /// <summary>A static instance is stored as its name, or as an array of that and its fields.</summary>
    private string? WalkObject(ref JsonCursor value, Shape writer, Shape reader, bool hasInitial, Span<byte> copy)
    {
        if (value.Kind != JsonValueKind.Object)
        {
            JsonElement instance = JsonElement.Parse(value.Take(), JsonTree.Deep);
            string name = (instance.ValueKind == JsonValueKind.Array ? instance[0] : instance).ToString();
            return reader.Instances.Contains(name) ? null : $" has the instance {JsonText.Quote(name)}, which is gone";
        }

        Shape written = value.CaseIn(writer) ?? writer;
        return value.CaseIn(reader) is { } read && (written == writer) == (read == reader)
            ? WalkMembers(ref value, written, read, writer.Discriminator, hasInitial, copy)
            : $" has the subclass {writer.Cases.FirstOrDefault(it => it.Value == written).Key}, which the type lacks";
    }

    private string? WalkMembers(
        ref JsonCursor value, Shape writer, Shape reader, string tag, bool hasInitial, Span<byte> copy)
    {
        while (value.NextMember(out ReadOnlySpan<byte> written))
        {
            (string name, int start) = (JsonCursor.Unescape(written), value.Position);
            ShapeMember? stored = writer.Members.GetValueOrDefault(name);
            if (reader.Members.GetValueOrDefault(name) is { } member)
            {
                if (Walk(ref value, writer.ValueOf(stored), member.Shape, hasInitial, copy) is { } loss)
                {
                    return $".{name}{loss}";
                }

                continue;
            }

            ReadOnlySpan<byte> text = value.Take();
            if (name != tag && !copy.IsEmpty)
            {
                Blank(copy, start - written.Length - "\"\":".Length, start + text.Length);
            }
            else if (name != tag && !_isFields && !IsInitial(text, stored))
            {
                return $".{name} has data, and the type has no such member";
            }
        }

        return hasInitial || !_addsRequired ? null : FindMissing(writer, reader);
    }

    private static string? FindMissing(Shape writer, Shape reader) => reader.Members
        .Where(it => it.Value is { IsRequired: true, Initial: null } && !writer.Members.ContainsKey(it.Key))
        .Select(static it => $".{it.Key} was not stored, and has no default value").FirstOrDefault();
}
