using System;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.InteropServices;
using System.Text.Json;
using CoreEngine.Model;
using Reader = (uint Replica, CoreEngine.Typed.Codecs.Shape Shape);

namespace CoreEngine.Typed.Codecs;

/// <summary>Rewrites a command for other releases, or refuses it if a replica could not read it whole.</summary>
/// <remarks>Members are written in the baseline's order and then by name, whatever their order in this release.
/// </remarks>
internal readonly struct CommandFitter(Utf8JsonWriter writer)
{
    /// <summary>The name of the whole value in a refusal.</summary>
    internal const string Root = "command";

    /// <summary>The baseline of a part that was added later.</summary>
    private static readonly Shape Added = new(Shape.Object);

    /// <summary>Names a member in a refusal. A tuple's Item1 alone would not identify it.</summary>
    internal static string PathOf(string owner, string name) => owner == Root ? name : $"{owner}.{name}";

    /// <summary>Finds the readers whose shapes differ. The baseline is null if commands need no fitting.</summary>
    /// <param name="former">The same commands as 0.6.0 described them.</param>
    internal static (Shape? Baseline, Reader[] Peers) FindOthers(Shape own, Shape former, CommandReaders readers)
    {
        byte[][] same = [own.ToBytes(hasNumbering: false), former.ToBytes(hasNumbering: false)];
        bool IsOther(Shape shape) =>
            shape.ToBytes(hasNumbering: false) is var bytes && !Array.Exists(same, it => it.SequenceEqual(bytes));
        Reader[] peers =
        [
            .. from member in readers.Members
               let shape = Shape.Parse(member.Shape)
               where shape is not null
               where IsOther(shape) || own.PairWith(shape).Any(static it =>
                   Labels.Differ(it.Own, it.Other) || it.Own.Instances.Except(it.Other.Instances).Any())
               select (member.Replica, shape),
        ];
        Shape? first = Shape.Parse(readers.Baseline);
        return (first is not null && IsOther(first) ? first : peers is [] ? null : own, peers);
    }

    internal void Write(JsonElement value, string name, Shape own, Shape baseline, Reader[] peers)
    {
        string? mark = own.Comparer is null ? null : ComparerMark.Unwrap(ref value);
        ComparerMark.Begin(writer, mark);
        WriteUnmarked(value, name, own, baseline, peers);
        ComparerMark.End(writer, mark);
    }

    private void WriteUnmarked(JsonElement value, string name, Shape own, Shape baseline, Reader[] peers)
    {
        foreach (Reader peer in peers)
        {
            if (!Accepts(peer.Shape, own, value))
            {
                throw Refuse(peer, IsName(own, value) ? $"the value {value} of '{name}'" : $"this '{name}'");
            }
        }

        if (value.ValueKind == JsonValueKind.Object && own.Kind == Shape.Object)
        {
            WriteObject(value, name, own, baseline, peers);
        }
        else if (value.ValueKind != JsonValueKind.Null && own.IsCollection)
        {
            WriteItems(value, name, own, baseline == Added ? Added : baseline.Item, peers);
        }
        else if (value.ValueKind == JsonValueKind.Array && own.Instances is not [])
        {
            writer.WriteStartArray();
            value[0].WriteTo(writer);
            WriteObject(value[1], name, own, baseline, peers);
            writer.WriteEndArray();
        }
        else
        {
            writer.WriteRawValue(JsonMarshal.GetRawUtf8Value(value), skipInputValidation: true);
        }
    }

    private void WriteItems(JsonElement value, string name, Shape own, Shape baseline, Reader[] peers)
    {
        Reader[] inner = Map(peers, static peer => peer.Shape.Item);
        if (own.Kind != Shape.Map)
        {
            writer.WriteStartArray();
            foreach (JsonElement item in value.EnumerateArray())
            {
                Write(item, name, own.Item, baseline, inner);
            }

            writer.WriteEndArray();
            return;
        }

        writer.WriteStartObject();
        foreach (JsonProperty entry in value.EnumerateObject())
        {
            foreach (Reader peer in peers.Where(peer => !AcceptsKey(peer.Shape.Key, own.Key, entry)))
            {
                throw Refuse(peer, $"the key '{entry.Name}' of '{name}'");
            }

            writer.WritePropertyName(entry.Name);
            Write(entry.Value, name, own.Item, baseline, inner);
        }

        writer.WriteEndObject();
    }

    private void WriteObject(JsonElement value, string path, Shape own, Shape baseline, Reader[] peers)
    {
        writer.WriteStartObject();
        string? tag = null;
        if (own.Discriminator.Length > 0 && value.TryGetProperty(own.Discriminator, out JsonElement kind))
        {
            (tag, string name) = (own.Discriminator, kind.ToString());
            Shape? Derived(Shape shape) => shape.Kind == Shape.Opaque ? shape
                : shape.Discriminator == tag ? shape.Cases.GetValueOrDefault(name) : null;
            peers = Map(peers, peer => Derived(peer.Shape) ?? throw Refuse(peer, $"the kind '{name}'"));
            (own, baseline) = (own.Cases[name], Derived(baseline) ?? Added);
            writer.WritePropertyName(tag);
            writer.WriteRawValue(JsonMarshal.GetRawUtf8Value(kind), skipInputValidation: true);
        }

        RequireSameMeaning(value, path, own, peers);
        List<(uint Order, string Name, JsonElement Value)> members = [];
        foreach (JsonProperty member in value.EnumerateObject())
        {
            if (member.Name is var name && name != tag)
            {
                members.Add((unchecked((uint)baseline.Members.IndexOf(name)), name, member.Value));
            }
        }

        members.Sort(static (left, right) => left.Order != right.Order
            ? left.Order.CompareTo(right.Order)
            : string.CompareOrdinal(left.Name, right.Name));
        foreach ((_, string name, JsonElement member) in members)
        {
            // Only a peer can refuse, so the path is not built without one.
            WriteMember(member, name, peers is [] ? name : PathOf(path, name), own.Members[name], baseline, peers);
        }

        RequireMissing(value, own, peers);
        writer.WriteEndObject();
    }

    private void WriteMember(
        JsonElement value, string name, string path, ShapeMember own, Shape baseline, Reader[] peers)
    {
        ShapeMember? first = baseline.Members.GetValueOrDefault(name);
        Reader? lacking = null;
        bool isImplied = own.IsComputed || JsonTree.HasText(value, own.Initial);
        Reader[] inner = peers is [] ? peers : new Reader[peers.Length];
        for (int index = 0; index < peers.Length; index++)
        {
            ShapeMember? theirs = peers[index].Shape.Members.GetValueOrDefault(name);
            lacking ??= Lacks(peers[index].Shape, theirs, own) ? peers[index] : null;
            isImplied &= theirs is not { IsComputed: false } || JsonTree.HasText(value, theirs.Initial);
            inner[index] = (peers[index].Replica, theirs?.Shape ?? Shape.Any);
        }

        if (isImplied && (lacking is not null || Lacks(baseline, first, own)))
        {
            return;
        }

        writer.WritePropertyName(lacking is { } peer ? throw Refuse(peer, $"the member '{path}'") : name);
        Write(value, path, own.Shape, BaselineOf(first, baseline), inner);
    }

    private static Shape BaselineOf(ShapeMember? member, Shape owner) =>
        member?.Shape ?? (owner.Kind == Shape.Opaque ? Shape.Any : Added);

    private static bool Lacks(Shape reader, ShapeMember? theirs, ShapeMember own) =>
        theirs is null ? reader.Kind != Shape.Opaque : theirs.IsComputed && !own.IsComputed;

    private static void RequireSameMeaning(JsonElement value, string path, Shape own, Reader[] peers)
    {
        foreach (Reader peer in peers)
        {
            if (Labels.InObject(own, peer.Shape, new(JsonMarshal.GetRawUtf8Value(value))) is not null)
            {
                throw Refuse(peer, $"this '{path}'");
            }
        }
    }

    private static void RequireMissing(JsonElement value, Shape own, Reader[] peers)
    {
        foreach (Reader peer in peers)
        {
            foreach ((string name, ShapeMember theirs) in peer.Shape.Members)
            {
                bool differs = own.Members.GetValueOrDefault(name) is { IsComputed: false } ours
                    && !theirs.IsComputed && ours.Initial != theirs.Initial;
                if ((theirs.IsRequired || differs) && !value.TryGetProperty(name, out _))
                {
                    throw Refuse(peer, $"a command without the member '{name}'");
                }
            }
        }
    }

    private static bool Accepts(Shape reader, Shape own, JsonElement value) => reader.Kind switch
    {
        Shape.Opaque => true,
        _ when value.ValueKind == JsonValueKind.Null => reader.IsNullable,
        Shape.Choice => AcceptsChoice(reader, own, value.ToString()),
        Shape.Object when IsName(own, value) => reader.Instances.Contains(value.ToString()),
        _ when reader.Kind == own.Kind => true,
        Shape.List => value.ValueKind == JsonValueKind.Array,
        Shape.Set => value.ValueKind == JsonValueKind.Array
            && KindCheck.StaysDistinct(JsonMarshal.GetRawUtf8Value(value), reader),
        Shape.Object or Shape.Map => value.ValueKind == JsonValueKind.Object && own.Kind == Shape.Opaque,
        _ => Conversion.IsExact(own, reader, JsonMarshal.GetRawUtf8Value(value)),
    };

    private static bool IsName(Shape own, JsonElement value) =>
        own.Kind == Shape.Choice || (own.Kind == Shape.Object && value.ValueKind == JsonValueKind.String);

    private static bool AcceptsKey(Shape reader, Shape own, JsonProperty entry) => reader.Kind == Shape.Choice
        ? AcceptsChoice(reader, own, entry.Name)
        : Conversion.IsExactKey(own, reader, JsonMarshal.GetRawUtf8PropertyName(entry));

    private static bool AcceptsChoice(Shape reader, Shape own, string value)
    {
        bool Uses(string choice) => choice == value || (own.IsFlags
            && (long.TryParse(choice, out long bits) && long.TryParse(value, out long all)
                ? bits != 0 && (all & bits) == bits
                : value.Split(", ").Contains(choice)));
        return reader.Cases.ContainsKey(value)
            || (own.Kind == Shape.Choice && !own.Cases.Keys.Except(reader.Cases.Keys).Any(Uses)
                && Labels.InChoice(own, reader, value) is null);
    }

    private static Reader[] Map(Reader[] peers, Func<Reader, Shape> part) =>
        peers is [] ? peers : [.. peers.Select(peer => (peer.Replica, part(peer)))];

    private static CommandRefusedException Refuse(Reader peer, string what) => new(
        new Refusal(RefusalCode.NotDeployed, peer.Replica),
        $"Replica {peer.Replica} runs a release that cannot read {what}. Retry when all replicas run this release.");
}
