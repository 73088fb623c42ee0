using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text;

namespace CoreEngine.Typed.Codecs;

internal sealed record ShapeMember(Shape Shape, bool IsComputed, bool IsRequired)
{
    /// <summary>The JSON of the value that it has if it is left out, or null if it cannot be left out.</summary>
    internal string? Initial { get; set; }

    /// <summary>Its first value depends on its object's other members. This is not stored.</summary>
    internal bool IsDerived { get; init; }
}

/// <summary>The structure of a JSON value. Of the application's types, its bytes name only classes.
/// </summary>
/// <param name="kind">One of the constants, or the name of a built-in scalar type.</param>
internal sealed class Shape(string kind)
{
    internal const string Opaque = "any";
    internal const string Object = "object";
    internal const string Map = "map";
    internal const string List = "list";
    internal const string Set = "set";
    internal const string Choice = "enum";

    /// <summary>Begins the case that stores the name of a static instance. 0.6.0 finds no value with that case.
    /// </summary>
    private const string InstancePrefix = "$instance:";
    private const byte Version = 1;
    private const byte ExactVersion = 2;
    private const char LabelMark = '#';

    private static readonly EqualityComparer<Shape> Twins = EqualityComparer<Shape>.Create(
        static (one, other) => (one?.Twin ?? one) == (other?.Twin ?? other),
        static it => (it.Twin ?? it).GetHashCode());

    /// <summary>The label is stored as the kind of a key, which 0.6.0 ignores for an object and an enum.</summary>
    private Shape? _label;

    internal static Shape Any { get; } = new(Opaque) { IsNullable = true };

    internal string Kind => kind;

    internal bool IsNullable { get; init; }

    /// <summary>It keeps unknown members as extension data. Only a JSON context had such a shape.</summary>
    internal bool IsOpen { get; init; }

    /// <summary>An enum whose values combine. This is not stored.</summary>
    internal bool IsFlags { get; set; }

    /// <summary>A state's shape that 0.6.0 cannot parse. It has the declared nullability of references, and the order
    /// of collections.</summary>
    internal bool IsExact { get; init; }

    /// <summary>A collection whose order is a part of its value. Only an exact shape stores this.</summary>
    internal bool KeepsOrder { get; set; }

    /// <summary>A list that begins with its newest item. Only an exact shape stores this.</summary>
    internal bool IsStack { get; init; }

    /// <summary>For an enum: the names that it writes for the numbers that have several. This is not stored.</summary>
    internal string Preferred { get; set; } = "";

    /// <summary>The computed properties that a JSON context wrote into a state, and the fields that each reads. This
    /// is not stored.</summary>
    internal Dictionary<string, string[]> Computed { get; set; } = [];

    internal string Discriminator { get; set; } = "";

    internal OrderedDictionary<string, ShapeMember> Members { get; } = [];

    /// <summary>The derived types by discriminator, or the values of an enum.</summary>
    internal OrderedDictionary<string, Shape> Cases { get; } = [];

    /// <summary>The names that can stand for an object. Empty in a shape of 0.6.0 or earlier.</summary>
    internal string[] Instances { get; set; } = [];

    /// <summary>What decides which objects are hashed as such a name. This is not stored.</summary>
    internal string InstanceFields { get; set; } = "";

    /// <summary>For an enum that is written as numbers: NAME=NUMBER of each value, separated by commas. It is stored in
    /// place of the discriminator, which older releases ignore for an enum.</summary>
    internal string Numbering { get; set; } = "";

    /// <summary>The same for an enum of this release, even if it is written as names. This is not stored.</summary>
    internal string? OwnNumbering { get; set; }

    /// <summary>For a collection with a comparer. Null in a shape of 0.6.0 or earlier.</summary>
    internal ShapeComparer? Comparer { get; set; }

    /// <summary>What a value's meaning depends on, although its JSON lacks it: an enum's numbers in the order of its
    /// cases, a tuple's element names, or the name of a class. Commas separate the parts.</summary>
    internal string Label
    {
        get => field ?? "";
        set => (field, _label) = (value, value is "" ? null : new(LabelMark + value));
    }

    /// <summary>What an object has in its <see cref="TypeHints.Member"/>. This is not stored.</summary>
    internal byte[] Hint { get; set; } = [];

    /// <summary>For this release's struct: gives the JSON of its default, which has run no initializer.</summary>
    internal Func<string?>? Default { get; set; }

    /// <summary>For this release's set or dictionary: whether it takes two items of a command's JSON for one.</summary>
    internal Func<ReadOnlySpan<byte>, bool>? Merges { get; set; }

    /// <summary>A shape that differs only in what is not stored. The bytes have one for both, as in 0.6.0.</summary>
    internal Shape? Twin { get; set; }

    internal Shape Item { get => field ?? Any; set; }

    internal Shape Key { get => field ?? Any; set; }

    internal bool IsCollection => kind is Map or List or Set;

    /// <summary>For commands. A JSON context allowed null for each that was a class, and the arguments of a method
    /// are a struct. Only a nullable parameter with an empty stored name looks the same.</summary>
    internal bool MayBeOfJsonContext => IsNullable && Cases.Values.All(static it => it.IsNullable);

    /// <summary>Returns null if the bytes are malformed or have another version.</summary>
    internal static Shape? Parse(byte[] bytes)
    {
        using var reader = new BinaryReader(new MemoryStream(bytes));
        try
        {
            List<Shape> all = [];
            byte version = reader.ReadByte();
            bool isExact = version == ExactVersion;
            for (int count = isExact || version == Version ? reader.Read7BitEncodedInt() : 0; count > 0; count--)
            {
                all.Add(new(reader.ReadString())
                {
                    IsExact = isExact,
                    IsNullable = reader.ReadBoolean(),
                    IsOpen = reader.ReadBoolean(),
                    KeepsOrder = isExact && reader.ReadBoolean(),
                    IsStack = isExact && reader.ReadBoolean(),
                });
            }

            all.ForEach(shape => shape.ReadParts(reader, all));
            return reader.BaseStream.Position == bytes.Length ? all.FirstOrDefault() : null;
        }
        catch (Exception error) when (error is IOException or FormatException or ArgumentException)
        {
            return null;
        }
    }

    /// <param name="hasNumbering">False gives the bytes of releases up to 0.5.0.</param>
    /// <param name="hasComparers">False gives those of 0.6.0, which have no labels either.</param>
    internal byte[] ToBytes(bool hasNumbering = true, bool hasComparers = true)
    {
        OrderedDictionary<Shape, int> all = Reachable(hasLabels: hasNumbering && hasComparers);
        using var bytes = new MemoryStream();
        using var writer = new BinaryWriter(bytes);
        writer.Write(IsExact ? ExactVersion : Version);
        writer.Write7BitEncodedInt(all.Count);
        foreach (Shape shape in all.Keys)
        {
            writer.Write(shape.Kind);
            writer.Write(shape.IsNullable);
            writer.Write(shape.IsOpen);
            if (IsExact)
            {
                writer.Write(shape.KeepsOrder);
                writer.Write(shape.IsStack);
            }
        }

        foreach (Shape shape in all.Keys)
        {
            string? comparer = hasNumbering && hasComparers ? shape.Comparer?.Text : null;
            writer.Write(comparer ?? (shape.Kind == Choice && hasNumbering ? shape.Numbering : shape.Discriminator));
            shape.WriteParts(writer, all, hasNumbering && hasComparers ? shape.Instances : []);
        }

        return bytes.ToArray();
    }

    /// <summary>What a value's hash depends on besides its data.</summary>
    internal byte[] ToFormatBytes()
    {
        string instances = string.Concat(Reachable().Keys.Select(static it => it.InstanceFields));
        return [.. ToBytes(hasComparers: false), .. Encoding.UTF8.GetBytes(instances)];
    }

    /// <summary>Numbers this shape and all that it contains.</summary>
    internal OrderedDictionary<Shape, int> Reachable(bool hasLabels = false)
    {
        OrderedDictionary<Shape, int> all = new(Twins) { [this] = 0 };
        for (int next = 0; next < all.Count; next++)
        {
            Shape at = all.GetAt(next).Key;
            foreach (Shape part in at.Members.Values.Select(static each => each.Shape).Concat(at.Cases.Values)
                .Append(at.Item).Append(hasLabels ? at._label ?? at.Key : at.Key))
            {
                _ = all.TryAdd(part, all.Count);
            }
        }

        return all;
    }

    /// <summary>This shape and all that it contains, each with what another release has in its place.</summary>
    internal IEnumerable<(Shape Own, Shape Other)> PairWith(Shape? other)
    {
        HashSet<(Shape, Shape)> seen = [];
        Stack<(Shape Own, Shape? Other)> pairs = new([(this, other)]);
        while (pairs.TryPop(out (Shape Own, Shape? Other) pair))
        {
            if (pair is not ({ } ours, { } theirs) || !seen.Add((ours, theirs)))
            {
                continue;
            }

            yield return (ours, theirs);
            pairs.Push((ours.Item, theirs.Item));
            pairs.Push((ours.Key, theirs.Key));
            foreach ((string name, ShapeMember member) in ours.Members.Where(static it => !it.Value.IsComputed))
            {
                pairs.Push((member.Shape, theirs.Members.GetValueOrDefault(name)?.Shape));
            }

            foreach ((string name, Shape derived) in ours.Cases)
            {
                pairs.Push((derived, theirs.Cases.GetValueOrDefault(name)));
            }
        }
    }

    /// <summary>Whether another release may write an equal value differently: it may have a name for an enum's
    /// number, and 0.6.0 wrote a file's URI as a path.</summary>
    /// <param name="text">A scalar or a key, without the quotes.</param>
    internal bool IsUnsettled(ReadOnlySpan<byte> text) => kind switch
    {
        Choice => Numbering is ""
            && text[(text.LastIndexOf((byte)' ') + 1)..] is [(byte)'-' or (>= (byte)'0' and <= (byte)'9'), ..],
        nameof(Uri) => text.StartsWith("file:"u8),
        _ => false,
    };

    /// <summary>The shape of a member's value, or of a dictionary's.</summary>
    internal Shape ValueOf(ShapeMember? member) => member?.Shape ?? Item;

    private void WriteParts(BinaryWriter writer, OrderedDictionary<Shape, int> all, string[] instances)
    {
        writer.Write7BitEncodedInt(all[Item]);
        writer.Write7BitEncodedInt(_label is not null && all.TryGetValue(_label, out int label) ? label : all[Key]);
        writer.Write7BitEncodedInt(Members.Count);
        foreach ((string name, ShapeMember member) in Members)
        {
            writer.Write(name);
            writer.Write7BitEncodedInt(all[member.Shape]);
            writer.Write(member.IsComputed);
            writer.Write(member.IsRequired);
            writer.Write(member.Initial ?? "");
        }

        writer.Write7BitEncodedInt(Cases.Count + instances.Length);
        foreach ((string name, Shape derived) in
            Cases.Concat(instances.Select(it => KeyValuePair.Create(InstancePrefix + it, Item))))
        {
            writer.Write(name);
            writer.Write7BitEncodedInt(all[derived]);
        }
    }

    private void ReadParts(BinaryReader reader, List<Shape> all)
    {
        Shape Next() => all[reader.Read7BitEncodedInt()];
        (string text, Item, Key) = (reader.ReadString(), Next(), Next());
        if (Key.Kind is [LabelMark, .. var label])
        {
            (Label, Key) = (label, Item);
        }

        Comparer = IsCollection ? ShapeComparer.Parse(text) : null;
        (Numbering, Discriminator) = kind == Choice ? (text, "") : ("", Comparer is null ? text : "");
        for (int count = reader.Read7BitEncodedInt(); count > 0; count--)
        {
            Members.Add(reader.ReadString(), new(Next(), reader.ReadBoolean(), reader.ReadBoolean())
            {
                Initial = reader.ReadString() is { Length: > 0 } initial ? initial : null,
            });
        }

        for (int count = reader.Read7BitEncodedInt(); count > 0; count--)
        {
            (string name, Shape derived) = (reader.ReadString(), Next());
            if (kind == Object && name.StartsWith(InstancePrefix, StringComparison.Ordinal))
            {
                Instances = [.. Instances, name[InstancePrefix.Length..]];
            }
            else
            {
                Cases.Add(name, derived);
            }
        }
    }
}
