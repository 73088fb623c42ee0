using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Text.Json;

namespace CoreEngine.Typed.Codecs;

/// <summary>Finds JSON that two releases both read, but as different values. See <see cref="Shape.Label"/>.</summary>
internal static class Labels
{
    /// <summary>Whether some value could have another meaning. A shape of 0.6.0 has no labels.</summary>
    internal static bool Differ(Shape one, Shape other) => one.Kind == other.Kind && (one.Kind == Shape.Choice
        ? one.Label is not "" && other.Label is not ""
            && (one.Label != other.Label || !one.Cases.Keys.SequenceEqual(other.Cases.Keys))
        : one.Label != other.Label
            && (Extends(one, other) || Extends(other, one) || Moves(one.Label, other.Label).Any()));

    /// <param name="writer">The shape of the subclass, if the object names one. So is the reader's.</param>
    /// <returns>The cause, or null.</returns>
    internal static string? InObject(Shape writer, Shape reader, JsonCursor value)
    {
        if (!Differ(writer, reader))
        {
            return null;
        }

        if (Extends(writer, reader) || Extends(reader, writer))
        {
            return Extends(writer, reader)
                ? Widened(writer.Label)
                : $"holds a base class of {reader.Label}, and would be read as that subclass";
        }

        JsonElement tuple = JsonElement.Parse(value.Take(), JsonTree.Deep);
        string? Item(int at) => tuple.TryGetProperty($"Item{at + 1}", out JsonElement it) ? it.GetRawText() : null;
        return Moves(writer.Label, reader.Label).Where(it => Item(it.From) != Item(it.To)).Select(Moved)
            .FirstOrDefault();
    }

    /// <summary>The same for an object that has its writer's label as a hint.</summary>
    /// <param name="subclasses">The labels of the reader's cases.</param>
    /// <param name="isRoot">The reader's class has no base class, so it writes no hint itself.</param>
    internal static string? InHint(string writer, string reader, string[] subclasses, bool isRoot)
    {
        // A subclass may have been renamed, or have the name of its base. A class may have lost its base.
        bool isSubclass = writer == reader
            ? isRoot && subclasses.Contains(writer)
            : (isRoot && subclasses is not [] && !writer.Contains(',', StringComparison.Ordinal))
                || subclasses.Contains(writer);
        return isSubclass ? Widened(writer) : Moves(writer, reader).Select(Moved).FirstOrDefault();
    }

    /// <summary>A number in an enum's text must belong to the same names in both releases.</summary>
    /// <returns>The cause, or null.</returns>
    internal static string? InChoice(Shape writer, Shape reader, string text)
    {
        string[] parts = text.Split(", ");
        if (writer.Kind != Shape.Choice || !TryParse(parts[^1], out long unnamed) || !Differ(writer, reader))
        {
            return null;
        }

        Dictionary<string, long> before = NumbersOf(writer), after = NumbersOf(reader);
        long ValueIn(Dictionary<string, long> numbers) =>
            parts[..^1].Aggregate(unnamed, (all, name) => all | numbers.GetValueOrDefault(name));
        bool Has(long value, long part) => writer.IsFlags || reader.IsFlags ? (value & part) == part : value == part;
        (long sent, long read) = (ValueIn(before), ValueIn(after));
        string[] kept = [.. before.Keys.Where(after.ContainsKey)];
        if (kept.Any(it => before[it] == sent && after[it] == read) || kept.All(it => before[it] == after[it]))
        {
            return null;
        }

        bool Changes(string name) => before.TryGetValue(name, out long old)
            ? Has(sent, old) != Has(read, after[name])
            : Has(read, after[name]) && !Has(read & ~unnamed, after[name]);
        return after.Keys.FirstOrDefault(Changes) is { } changed
            ? $"has the enum value {JsonText.Quote(text)}, whose number has another meaning now. Compare the numbers "
                + $"of {changed} in both releases"
            : null;
    }

    private static bool Extends(Shape derived, Shape parent) =>
        derived.Label is not "" && parent.Cases.Values.Any(it => it.Label == derived.Label);

    private static string Widened(string subclass) =>
        $"was declared as the subclass {subclass}, so it has no $type and would be read as its base class";

    private static string Moved((string Name, int From, int To) move) =>
        $"has the tuple element {move.Name} as Item{move.From + 1}, which is now Item{move.To + 1}";

    private static IEnumerable<(string Name, int From, int To)> Moves(string writer, string reader) =>
        from old in writer.Split(',').Index()
        join now in reader.Split(',').Index() on old.Item equals now.Item
        where old.Item is not "" && old.Index != now.Index
        select (old.Item, old.Index, now.Index);

    private static Dictionary<string, long> NumbersOf(Shape choice) => choice.Cases.Keys.Zip(choice.Label.Split(','))
        .ToDictionary(static it => it.First, static it => TryParse(it.Second, out long number) ? number : 0);

    private static bool TryParse(string text, out long number) =>
        long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out number);
}
