using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json;

namespace CoreEngine.Typed.Codecs;

/// <summary>Gives the logged commands of another release the meaning that they had there, or refuses them.</summary>
internal sealed class FormerCommands(Shape stored, Shape own)
{
    /// <param name="writer">The shape that the other release announced.</param>
    /// <returns>Null if this release reads all its commands as they were meant.</returns>
    internal static FormerCommands? Of(byte[] writer, Shape own) =>
        Shape.Parse(writer) is { MayBeOfJsonContext: false } stored && own.PairWith(stored).Any(static it =>
            it.Own.Kind != it.Other.Kind || ChangedDefaults(it.Other, it.Own).Any() || MeansDefault(it.Other, it.Own)
            || Labels.Differ(it.Other, it.Own) || ComparesOtherwise(it.Other.Comparer, it.Own.Comparer))
            ? new(stored, own)
            : null;

    /// <exception cref="JsonException">A value would change.</exception>
    internal ReadOnlySpan<byte> Adapt(ReadOnlySpan<byte> json)
    {
        var whole = new ArrayBufferWriter<byte>(JsonTree.CapacityFor(json));
        using (var writer = new Utf8JsonWriter(whole))
        {
            var root = new JsonCursor(json);
            Write(writer, ref root, stored, own);
        }

        return KindCheck.InCommand(whole.WrittenSpan, stored, own) is { } change
            ? throw new JsonException(
                $"{change}. Keep the old type, or let the release that wrote the command take a snapshot first.")
            : whole.WrittenSpan;
    }

    private static IEnumerable<KeyValuePair<string, ShapeMember>> ChangedDefaults(Shape stored, Shape own) =>
        stored.Members.Where(it => it.Value.Initial is not null
            && own.Members.GetValueOrDefault(it.Key) is { IsComputed: false } ours && ours.Initial != it.Value.Initial);

    private static bool ComparesOtherwise(ShapeComparer? stored, ShapeComparer? own) =>
        stored is not null && (stored.Name, stored.IsSorted) != (own?.Name, own?.IsSorted);

    /// <summary>Whether the other release left a default comparer unmarked where this one would guess another. This
    /// one marks its own collections there.</summary>
    private static bool MeansDefault(Shape stored, Shape own) =>
        own.Comparer is { IsGuessed: true } && stored.Comparer?.Name == ComparerNames.Default;

    private static void Write(Utf8JsonWriter writer, ref JsonCursor value, Shape stored, Shape own)
    {
        string? found = own.IsCollection && ComparerMark.TryEnter(ref value, out string? name) ? name : null;
        string? mark = own.Comparer is null || value.Kind == JsonValueKind.Null ? null
            : found ?? (MeansDefault(stored, own) ? ComparerNames.Default : null);
        ComparerMark.Begin(writer, mark);
        WriteUnmarked(writer, ref value, stored, own);
        ComparerMark.End(writer, mark);
        ComparerMark.Leave(ref value, found);
    }

    /// <summary>Adds the members that were left out because they had a default which this release lacks.</summary>
    private static void WriteUnmarked(Utf8JsonWriter writer, ref JsonCursor value, Shape stored, Shape own)
    {
        if (value.Kind == JsonValueKind.Object && own.Kind is Shape.Object or Shape.Map)
        {
            WriteObject(writer, ref value, value.CaseIn(stored) ?? Shape.Any, value.CaseIn(own) ?? Shape.Any);
        }
        else if (value.Kind == JsonValueKind.Array && own.IsCollection)
        {
            writer.WriteStartArray();
            while (value.NextItem())
            {
                Write(writer, ref value, stored.Item, own.Item);
            }

            writer.WriteEndArray();
        }
        else
        {
            writer.WriteRawValue(value.Take(), skipInputValidation: true);
        }
    }

    private static void WriteObject(Utf8JsonWriter writer, ref JsonCursor value, Shape stored, Shape own)
    {
        Dictionary<string, ShapeMember> missing = new(ChangedDefaults(stored, own));
        writer.WriteStartObject();
        while (value.NextMember(out ReadOnlySpan<byte> written))
        {
            string name = JsonCursor.Unescape(written);
            _ = missing.Remove(name);
            writer.WritePropertyName(name);
            Write(
                writer,
                ref value,
                stored.ValueOf(stored.Members.GetValueOrDefault(name)),
                own.ValueOf(own.Members.GetValueOrDefault(name)));
        }

        foreach ((string name, ShapeMember member) in missing)
        {
            writer.WritePropertyName(name);
            writer.WriteRawValue(member.Initial!);
        }

        writer.WriteEndObject();
    }
}
