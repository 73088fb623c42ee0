using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text.Json;

namespace CoreEngine.Typed.Json;

/// <param name="Source">Null in another release's shape.</param>
internal sealed record ShapeMember(Shape Shape, bool IsComputed, bool IsRequired, JsonMember? Source = null)
{
    /// <summary>The JSON of the value that it has if it is left out, or null if it cannot be left out.</summary>
    internal string? Initial { get; set; }
}

/// <summary>The structure of a JSON value. Its bytes have no name of the application's types.</summary>
/// <param name="kind">One of the constants, or the name of a built-in scalar type.</param>
/// <param name="declared">Null in another release's shape.</param>
internal sealed class Shape(string kind, Type? declared = null)
{
    internal const string Opaque = "any";
    internal const string Object = "object";
    internal const string Map = "map";
    internal const string List = "list";
    internal const string Set = "set";
    internal const string Choice = "enum";
    private const byte Version = 1;

    /// <summary>The names of a larger enum could make a shape too large for its announcement.</summary>
    private const int NumberedValuesMax = 512;

    internal static Shape Any { get; } = new(Opaque) { IsNullable = true };

    internal string Kind => kind;

    internal Type? Type { get; } = declared is null ? null : Nullable.GetUnderlyingType(declared) ?? declared;

    internal bool IsNullable { get; init; } = declared is not null && JsonMember.DefaultOf(declared) is null;

    /// <summary>It keeps unknown members as extension data.</summary>
    internal bool IsOpen { get; set; }

    /// <summary>Its extension data has no setter, so the serializer discards unknown members.</summary>
    internal bool DropsUnknown { get; set; }

    internal string Discriminator { get; set; } = "";

    internal OrderedDictionary<string, ShapeMember> Members { get; init; } = [];

    /// <summary>The derived types by discriminator, or the values of an enum.</summary>
    internal OrderedDictionary<string, Shape> Cases { get; } = [];

    /// <summary>For an enum that is written as numbers: NAME=NUMBER of each value, separated by commas. It is stored in
    /// place of the discriminator, which older releases ignore for an enum.</summary>
    internal string Numbering { get; set; } = "";

    internal Shape Item { get => field ?? Any; set; }

    internal Shape Key { get => field ?? Any; set; }

    internal bool IsCollection => kind is Map or List or Set;

    internal bool HasHiddenFields { get; private set; }

    internal bool HasOmittedArguments { get; private set; }

    internal bool IsMutable { get; private set; }

    /// <summary>Every value of the type has this structure and no identity, so it needs no inspection.</summary>
    internal bool IsSafe { get; private set; } = declared is null || kind == Choice;

    internal static bool IsSet(Type? type) =>
        type is not null && (type.Name.EndsWith("Set`1", StringComparison.Ordinal) || IsSet(type.BaseType));

    internal static bool HasKeys(Type type) =>
        IsSet(type) || type.Name is "SortedList`2" || type.Name.EndsWith("Dictionary`2", StringComparison.Ordinal);

    internal static Shape OfEnum(Type declared, Func<object, string?> render)
    {
        var shape = new Shape(Choice, declared);
        string[] names = Enum.GetNames(shape.Type!);
        List<string> numbering = [];
        foreach ((int at, object number) in Enum.GetValuesAsUnderlyingType(shape.Type!).Cast<object>().Index())
        {
            var written = JsonElement.Parse(render(Enum.ToObject(shape.Type!, number)) ?? "null");
            shape.Cases[written.ToString()] = Any;
            numbering.AddRange(written.ValueKind == JsonValueKind.Number ? [$"{names[at]}={written}"] : []);
        }

        shape.Numbering = names.Length > NumberedValuesMax ? "" : string.Join(',', numbering);
        return shape;
    }

    /// <summary>Returns null if the bytes are malformed or have another version.</summary>
    internal static Shape? Parse(byte[] bytes)
    {
        using var reader = new BinaryReader(new MemoryStream(bytes));
        try
        {
            List<Shape> all = [];
            for (int count = reader.ReadByte() == Version ? reader.Read7BitEncodedInt() : 0; count > 0; count--)
            {
                all.Add(new(reader.ReadString()) { IsNullable = reader.ReadBoolean(), IsOpen = reader.ReadBoolean() });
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
    internal byte[] ToBytes(bool hasNumbering = true)
    {
        OrderedDictionary<Shape, int> all = Reachable();
        using var bytes = new MemoryStream();
        using var writer = new BinaryWriter(bytes);
        writer.Write(Version);
        writer.Write7BitEncodedInt(all.Count);
        foreach (Shape shape in all.Keys)
        {
            writer.Write(shape.Kind);
            writer.Write(shape.IsNullable);
            writer.Write(shape.IsOpen);
        }

        foreach (Shape shape in all.Keys)
        {
            writer.Write(shape.Kind == Choice && hasNumbering ? shape.Numbering : shape.Discriminator);
            shape.WriteParts(writer, all);
        }

        return bytes.ToArray();
    }

    /// <summary>Numbers this shape and all that it contains.</summary>
    internal OrderedDictionary<Shape, int> Reachable()
    {
        OrderedDictionary<Shape, int> all = new() { [this] = 0 };
        for (int next = 0; next < all.Count; next++)
        {
            Shape at = all.GetAt(next).Key;
            foreach (Shape part in at.Members.Values.Select(static each => each.Shape).Concat(at.Cases.Values)
                .Append(at.Item).Append(at.Key))
            {
                _ = all.TryAdd(part, all.Count);
            }
        }

        return all;
    }

    /// <summary>Returns the derived type that an object names, this if it names none, or null if it is unknown.
    /// </summary>
    internal Shape? CaseOf(JsonElement value) =>
        Discriminator.Length > 0 && value.TryGetProperty(Discriminator, out JsonElement name)
            ? Cases.GetValueOrDefault(name.ToString())
            : this;

    internal Shape CaseOf(object? value) => Cases.Values.FirstOrDefault(each => each.Type == value?.GetType()) ?? this;

    /// <summary>The shape of a member's value, or of a dictionary's.</summary>
    internal Shape ValueOf(ShapeMember? member) => member?.Shape ?? Item;

    /// <summary>As a dictionary's key, an enum is written by name even if its values are numbers.</summary>
    internal Shape AsKey() => kind == Choice && Cases.Keys.All(static value => long.TryParse(value, out _))
        ? OfEnum(Type!, static value => $"\"{value}\"")
        : this;

    /// <summary>Ends the description. Until then the shape counts as unsafe, which covers recursive types.</summary>
    internal void Seal(JsonUse use)
    {
        Type type = Type!;
        bool isReadOnly = type.Name is "IEnumerable`1" || type.Name.Contains("ReadOnly", StringComparison.Ordinal)
            || type.Namespace == "System.Collections.Immutable";
        IsMutable = !type.IsValueType
            && (IsCollection ? !isReadOnly : Members.Values.Any(static member => member.Source!.IsMutable));
        IsSafe = kind == Object
            ? type.IsSealed && !IsMutable && Members.Values.All(static member => member.Shape.IsSafe)
            : !IsCollection && type != typeof(object);
        HasOmittedArguments = Members.Values.Any(static member => member.Source!.IsOmittedArgument);
        IsSafe &= !HasOmittedArguments;
        if (use == JsonUse.State)
        {
            SealAsState();
        }
    }

    /// <summary>Later commands also depend on a state's fields.</summary>
    private void SealAsState()
    {
        HasHiddenFields = Members.Values.Any(static member => member.Source!.HiddenField is not null);
        IsSafe &= !HasHiddenFields;
    }

    private void WriteParts(BinaryWriter writer, OrderedDictionary<Shape, int> all)
    {
        writer.Write7BitEncodedInt(all[Item]);
        writer.Write7BitEncodedInt(all[Key]);
        writer.Write7BitEncodedInt(Members.Count);
        foreach ((string name, ShapeMember member) in Members)
        {
            writer.Write(name);
            writer.Write7BitEncodedInt(all[member.Shape]);
            writer.Write(member.IsComputed);
            writer.Write(member.IsRequired);
            writer.Write(member.Initial ?? "");
        }

        writer.Write7BitEncodedInt(Cases.Count);
        foreach ((string name, Shape derived) in Cases)
        {
            writer.Write(name);
            writer.Write7BitEncodedInt(all[derived]);
        }
    }

    private void ReadParts(BinaryReader reader, List<Shape> all)
    {
        Shape Next() => all[reader.Read7BitEncodedInt()];
        (string text, Item, Key) = (reader.ReadString(), Next(), Next());
        (Numbering, Discriminator) = kind == Choice ? (text, "") : ("", text);
        for (int count = reader.Read7BitEncodedInt(); count > 0; count--)
        {
            Members.Add(reader.ReadString(), new(Next(), reader.ReadBoolean(), reader.ReadBoolean())
            {
                Initial = reader.ReadString() is { Length: > 0 } initial ? initial : null,
            });
        }

        for (int count = reader.Read7BitEncodedInt(); count > 0; count--)
        {
            Cases.Add(reader.ReadString(), Next());
        }
    }
}
