using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json;
using CoreEngine.Model;

namespace CoreEngine.Typed.Codecs;

/// <summary>Rewrites the marks of a command's collections for a replica that runs another release.</summary>
internal readonly struct CommandComparers(Utf8JsonWriter writer, uint replica)
{
    /// <summary>Whether the other release gives some unmarked collection another comparer.</summary>
    internal static bool Differ(Shape own, Shape reader) =>
        own.PairWith(reader).Any(static it => Differ(it.Own.Comparer, it.Other.Comparer));

    /// <exception cref="CommandRefusedException">The replica would not find a comparer.</exception>
    internal static ReadOnlyMemory<byte> Fit(ReadOnlySpan<byte> json, Shape own, uint replica, Shape reader)
    {
        var output = new ArrayBufferWriter<byte>(JsonTree.CapacityFor(json));
        using (var writer = new Utf8JsonWriter(output))
        {
            var root = new JsonCursor(json);
            new CommandComparers(writer, replica).Write(ref root, CommandFitter.Root, own, reader);
        }

        return output.WrittenMemory;
    }

    private static bool Differ(ShapeComparer? own, ShapeComparer? theirs) =>
        own is not null && own.IsSorted == theirs?.IsSorted && own.Name != theirs.Name;

    /// <summary>0.6.0 reads no mark. It takes the usual comparer, and promises no other for an interface.</summary>
    private string? Fit(string mark, string path, ShapeComparer own, Shape reader) => reader.Comparer switch
    {
        _ when reader.Kind == Shape.Opaque => mark,
        null when mark == own.Name || own.IsOfInterface => null,
        { } theirs when mark.Split('/').All(it => ComparerNames.IsOfFramework(it) || theirs.Known.Contains(it)) => mark,
        _ => throw new CommandRefusedException(
            new Refusal(RefusalCode.NotDeployed, replica),
            $"Replica {replica} runs a release that cannot read '{path}' with the comparer '{mark}'. Retry when "
            + "all replicas run this release."),
    };

    private void Write(ref JsonCursor value, string path, Shape own, Shape other)
    {
        if (value.Kind is not (JsonValueKind.Object or JsonValueKind.Array) || own.Kind == Shape.Opaque)
        {
            writer.WriteRawValue(value.Take(), skipInputValidation: true);
            return;
        }

        string? found = own.Comparer is not null && ComparerMark.TryEnter(ref value, out string? name) ? name : null;
        string? mark = found ?? (Differ(own.Comparer, other.Comparer) ? own.Comparer!.Name : null);
        mark = mark is null ? null : Fit(mark, path, own.Comparer!, other);
        ComparerMark.Begin(writer, mark);
        if (value.Kind == JsonValueKind.Object)
        {
            WriteMembers(ref value, path, value.CaseIn(own) ?? Shape.Any, value.CaseIn(other) ?? Shape.Any);
        }
        else
        {
            writer.WriteStartArray();
            while (value.NextItem())
            {
                Write(ref value, path, own.Item, other.Item);
            }

            writer.WriteEndArray();
        }

        ComparerMark.End(writer, mark);
        ComparerMark.Leave(ref value, found);
    }

    private void WriteMembers(ref JsonCursor value, string path, Shape own, Shape other)
    {
        writer.WriteStartObject();
        while (value.NextMember(out ReadOnlySpan<byte> written))
        {
            string name = JsonCursor.Unescape(written);
            writer.WritePropertyName(name);
            Write(
                ref value,
                own.Kind == Shape.Map ? path : CommandFitter.PathOf(path, name),
                own.ValueOf(own.Members.GetValueOrDefault(name)),
                other.ValueOf(other.Members.GetValueOrDefault(name)));
        }

        writer.WriteEndObject();
    }
}
