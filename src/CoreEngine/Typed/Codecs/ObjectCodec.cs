using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Typed.Codecs;

/// <summary>A class, a record, a struct, or the arguments of a method. It is read without running a constructor or a
/// setter, so a copy has exactly the same fields.</summary>
/// <remarks>Fields and subclasses are added before the first use, so that a type can contain itself.</remarks>
/// <param name="create">Returns an instance with default fields. Null for an abstract type.</param>
/// <param name="hasIdentity">Code can tell an instance from its copy.</param>
internal sealed class ObjectCodec<T>(Func<T>? create, bool hasIdentity) : Codec<T>, IObjectCodec
{
    private const string UnknownSubclass =
        "holds a subclass that the build has not seen. Declare it in the project of its base type.";

    private bool? _isShared;

    internal List<FieldCodec<T>> Fields { get; } = [];

    /// <summary>Properties that commands have as a JSON context writes them, so that a retry has the same bytes.
    /// </summary>
    internal List<FieldCodec<T>> Computed { get; } = [];

    internal List<CaseCodec<T>> Cases { get; } = [];

    internal ExtensionCodec<T>? Extension { get; set; }

    /// <summary>The last of a repeated member counts, as it did for a JSON context.</summary>
    internal bool AllowsRepeats { get; set; }

    /// <inheritdoc cref="Shape.Label"/>
    internal string Label { get; set; } = "";

    internal bool HasIdentity { get; set; } = hasIdentity;

    /// <summary>Set only for a type with fields from another source generator.</summary>
    internal bool HasWritableField { get; set; }

    public bool HasUnstoredField { get; set; }

    /// <summary>Its JSON has only its fields.</summary>
    internal bool IsRegular => create is not null && Cases.Count == 0 && Computed.Count == 0 && Extension is null;

    private static bool IsRoot => typeof(T).BaseType == typeof(object);

    private FieldCodec<T>? Unwrapped => Fields is [{ Name: "" } only] ? only : null;

    /// <summary>The label of a tuple or a subclass, which another type could misread, as a member after others. Empty
    /// for any other type, and for one that keeps the format of a JSON context.</summary>
    private byte[] Hint => field ??= Label is "" || AllowsRepeats || IsRoot
        ? []
        : Encoding.UTF8.GetBytes($",\"{TypeHints.Member}\":\"{JsonEncodedText.Encode(Label)}\"");

    internal override void Write(JsonSink sink, T value)
    {
        if (typeof(T).IsValueType || value?.GetType() == typeof(T))
        {
            Write(sink, value, tag: "");
        }
        else if (value is not null && CaseOf(value) is { } derived)
        {
            derived.Write(sink, value);
        }
        else
        {
            sink.Writer.WriteNullValue();
            if (value is not null)
            {
                sink.Lose(UnknownSubclass);
            }
        }
    }

    /// <param name="tag">The discriminator, or empty for none.</param>
    internal void Write(JsonSink sink, T value, string tag)
    {
        if (Unwrapped is { } only)
        {
            only.Write(sink, value);
            return;
        }

        if (!sink.TryEnter(HasIdentity ? value : null))
        {
            return;
        }

        sink.Writer.WriteStartObject();
        if (tag is not "")
        {
            sink.Writer.WriteString(Discriminator.Utf8Name, tag);
        }

        WriteFields(sink, value, Fields);
        if (sink is { Use: JsonUse.Command, HasLoss: false })
        {
            WriteFields(sink, value, Computed);
        }

        Extension?.Write(sink, value, Fields);
        if (sink.HasHints && tag is "" && Hint is not [])
        {
            sink.Writer.WriteString(TypeHints.Member, Label);
        }

        sink.Writer.WriteEndObject();
    }

    internal override T Read(ref Utf8JsonReader reader, JsonUse use)
    {
        if (Unwrapped is { } only)
        {
            return only.Read(ref reader, use, create!());
        }

        if (reader.TokenType == JsonTokenType.Null && !typeof(T).IsValueType)
        {
            return default!;
        }

        if (reader.TokenType == JsonTokenType.String && !typeof(T).IsValueType)
        {
            throw new JsonException(
                $"The JSON has the text {JsonText.Quote(reader.GetString()!)} where the fields of a {typeof(T).Name} "
                + "are expected. If it names a static instance, keep that instance, and keep the class immutable.");
        }

        Expect(reader, JsonTokenType.StartObject);
        return Cases.Count > 0 && Discriminator.TryRead(ref reader)
            ? Discriminator.Find(Cases, ref reader).ReadFields(ref reader, use)
            : ReadFields(ref reader, use);
    }

    /// <summary>Begins on the token before the first field.</summary>
    internal T ReadFields(ref Utf8JsonReader reader, JsonUse use)
    {
        T value = (create ?? throw new JsonException($"{typeof(T).Name} needs {Discriminator.Name} first."))();
        UInt128 seen = 0;
        string? unknown = null;
        Dictionary<string, JsonElement>? others = null;
        List<(FieldCodec<T> Property, JsonElement Value)>? computed = null;
        for (int next = 0; reader.Read() && reader.TokenType != JsonTokenType.EndObject;)
        {
            int index = IndexOf(ref reader, next);
            if (index < 0)
            {
                unknown = TryReadComputed(ref reader, seen, ref computed)
                    ? unknown
                    : ReadUnknown(ref reader, use, ref others) ?? unknown;
                continue;
            }

            if ((seen & (UInt128.One << index)) != 0 && !AllowsRepeats)
            {
                throw new JsonException($"The member '{Fields[index].Name}' occurs twice.");
            }

            _ = reader.Read();
            value = Fields[index].Read(ref reader, use, value);
            (seen, next) = (seen | (UInt128.One << index), index + 1);
        }

        value = InitializeMissing(value, seen, unknown);
        value = Extension is null ? value : Extension.Set(value, others);
        if (computed is not null)
        {
            RequireRecomputed(value, seen, computed);
        }

        return value;
    }

    internal override bool TryRead(ref QuickReader reader, out T value)
    {
        if (Unwrapped is { } only)
        {
            value = create!();
            return only.TryRead(ref reader, ref value);
        }

        return IsRegular && reader.TryEnter('{')
            ? TryReadFields(ref reader, isFirst: true, out value)
            : base.TryRead(ref reader, out value);
    }

    /// <summary>For an object that <see cref="IsRegular"/>.</summary>
    /// <param name="isFirst">No discriminator has come before.</param>
    internal bool TryReadFields(ref QuickReader reader, bool isFirst, out T value)
    {
        value = create!();
        foreach (FieldCodec<T> field in Fields)
        {
            if (!(isFirst || reader.TryTake(',')) || !reader.TryTake(field.Prefix)
                || !field.TryRead(ref reader, ref value))
            {
                return false;
            }

            isFirst = false;
        }

        return reader.TryLeave('}') || (!isFirst && reader.TryTake(Hint) && reader.TryLeave('}'));
    }

    internal override T Copy(T value, int depth)
    {
        if (value is null)
        {
            return value;
        }

        if (!typeof(T).IsValueType && value.GetType() != typeof(T))
        {
            return (CaseOf(value) ?? throw new InvalidOperationException($"{typeof(T).Name} {UnknownSubclass}"))
                .Copy(value, depth);
        }

        if (_isShared ??= IObjectCodec.IsLikeItsCopy(IsImmutable) && Immutability.IsProvenExactly(typeof(T)))
        {
            return value;
        }

        T copy = create!();
        foreach (FieldCodec<T> field in Fields)
        {
            copy = field.Copy(value, copy, Deeper(depth));
        }

        return Extension is null ? copy : Extension.Copy(value, copy);
    }

    /// <summary>A struct is a copy, so its own fields need not be read-only.</summary>
    internal override bool IsImmutable(HashSet<object> seen) => !seen.Add(this) || (!HasIdentity && Extension is null
        && Fields.TrueForAll(it => it.IsImmutable(seen)) && Cases.TrueForAll(it => it.IsImmutable(seen)));

    internal override bool IsNull(T value) => Unwrapped?.IsNull(value) ?? value is null;

    internal override JsonNode? DescribeOrder(HashSet<object> outer)
    {
        JsonNode?[] parts = outer.Contains(this) || Cases is not [] || create is null
            ? []
            : [.. Fields.Select(it => it.DescribeOrder([.. outer, this]))];
        return parts is [] || Array.Exists(parts, static it => it is null)
            ? null
            : new JsonObject(Fields.Zip(parts, static (field, part) => KeyValuePair.Create(field.Name, part)));
    }

    internal override void WriteOrder(KeyWriter key, T value)
    {
        if (!typeof(T).IsValueType && value?.GetType() != typeof(T))
        {
            throw new ArgumentException($"A key has null or a subclass in place of a {typeof(T).Name}.", nameof(key));
        }

        foreach (FieldCodec<T> field in Fields)
        {
            field.WriteOrder(key, value);
        }
    }

    internal override T ReadOrder(ref KeyReader key)
    {
        T value = create!();
        foreach (FieldCodec<T> field in Fields)
        {
            value = field.ReadOrder(ref key, value);
        }

        return value;
    }

    /// <summary>Returns an instance whose fields hold the same objects.</summary>
    internal T CopyFields(T value)
    {
        T copy = create!();
        Fields.ForEach(field => field.Move(value, copy));
        return copy;
    }

    internal override Shape Describe(ShapeTable shapes, bool allowsNull) =>
        Unwrapped?.Describe(shapes, addsNull: allowsNull && typeof(T).IsValueType).Shape
        ?? shapes.Get(this, Shape.Object, allowsNull, shape =>
        {
            shape.Discriminator = Cases is [] ? "" : Discriminator.Name;
            (shape.Label, shape.Hint) = (shapes.HasLabels ? Label : "", Hint);
            shape.Default = typeof(T).IsValueType ? () => shapes.Render(this, shape, static () => default!) : null;
            Computed.ForEach(property => shape.Computed[property.Name] = [.. Fields.ConvertAll(static it => it.Name)
                .Where((_, index) => (property.Sources.GetValueOrDefault() & (UInt128.One << index)) != 0)]);
            Fields.ForEach(field => shape.Members[field.Name] = field.Describe(shapes));
            Cases.ForEach(derived => shape.Cases[derived.Name] = derived.Describe(shapes));
            foreach (FieldCodec<T> property in shapes.Use == JsonUse.Command ? Computed : [])
            {
                shape.Members[property.Name] = new(Shape.Any, IsComputed: true, IsRequired: false);
            }
        });

    private static void WriteFields(JsonSink sink, T value, List<FieldCodec<T>> fields)
    {
        foreach (FieldCodec<T> field in fields)
        {
            if (field.OmitsDefault && sink.Use is JsonUse.Command or JsonUse.Reply && field.IsDefault(value))
            {
                continue;
            }

            sink.Writer.WritePropertyName(field.EncodedName);
            field.Write(sink, value);
        }
    }

    /// <summary>A property without any of its fields may be the only copy of their data.</summary>
    private static void RequireRecomputed(T value, UInt128 seen, List<(FieldCodec<T>, JsonElement)> computed)
    {
        foreach ((FieldCodec<T> property, JsonElement stored) in computed)
        {
            if ((property.Sources.GetValueOrDefault() & seen) == 0 && !property.HasValue(value, stored))
            {
                throw new JsonException(
                    $"{typeof(T).Name} has data in {JsonText.Quote(property.Name)}, which is computed from fields "
                    + "that the JSON lacks. Give the field that name with [StoredAs], or convert it with ReadsWith.");
            }
        }
    }

    /// <remarks>Only a type with KeepsJsonFormat allows repeats.</remarks>
    private JsonException NoMember(string name) => new(
        $"{typeof(T).Name} has no member {JsonText.Quote(name)}. "
        + (AllowsRepeats ? "" : "If a JSON context wrote it as a computed property, set KeepsJsonFormat. ")
        + "If it was renamed, add [StoredAs].");

    private CaseCodec<T>? CaseOf(T value)
    {
        foreach (CaseCodec<T> derived in Cases)
        {
            if (derived.Matches(value))
            {
                return derived;
            }
        }

        return null;
    }

    /// <param name="expected">Where the search begins, because fields usually come in order.</param>
    private int IndexOf(ref Utf8JsonReader reader, int expected)
    {
        for (int tried = 0; tried < Fields.Count; tried++)
        {
            int index = (expected + tried) % Fields.Count;
            if (reader.ValueTextEquals(Fields[index].Utf8Name))
            {
                return index;
            }
        }

        return -1;
    }

    /// <summary>Skips a computed property, or keeps it if none of its fields has been read yet.</summary>
    private bool TryReadComputed(
        ref Utf8JsonReader reader, UInt128 seen, ref List<(FieldCodec<T>, JsonElement)>? kept)
    {
        foreach (FieldCodec<T> property in Computed)
        {
            if (!reader.ValueTextEquals(property.Utf8Name))
            {
                continue;
            }

            if (property.Sources is { } sources && sources != 0 && (sources & seen) == 0)
            {
                (kept ??= []).Add((property, JsonElement.ParseValue(ref reader)));
            }
            else
            {
                reader.Skip();
            }

            return true;
        }

        return false;
    }

    /// <summary>Whether a JSON context's naming policy could have given a field this name.</summary>
    private bool IsRespelled(string name)
    {
        static string Letters(string text) => string.Concat(text.Split('_', '-'));
        return Fields.Exists(it => Letters(it.Name).Equals(Letters(name), StringComparison.OrdinalIgnoreCase));
    }

    /// <summary>A cached reply may come from a later release, and 0.2.0 ignored what a command's type lacked.</summary>
    /// <returns>The name of a dropped member that may be a field under another name, or null.</returns>
    private string? ReadUnknown(ref Utf8JsonReader reader, JsonUse use, ref Dictionary<string, JsonElement>? others)
    {
        string name = reader.GetString()!;
        if (name == TypeHints.Member && reader.Read())
        {
            string[] subclasses = [.. Cases.Select(static it => it.Label)];
            return Labels.InHint(reader.GetString() ?? "", Label, subclasses, IsRoot) is { } change
                ? throw new JsonException($"It {change}. Keep its type, and add a new member.")
                : null;
        }

        if (name != Discriminator.Name && use == JsonUse.Value && Extension is not null)
        {
            (others ??= [])[name] = JsonElement.ParseValue(ref reader);
            return null;
        }

        // In a type with subclasses, the member may be another discriminator.
        if (name == Discriminator.Name || !(use == JsonUse.Reply || (use == JsonUse.OldCommand && Cases is [])))
        {
            throw NoMember(name);
        }

        reader.Skip();
        return use == JsonUse.Reply && !MayBeRenamed(name) ? null : name;
    }

    /// <summary>A JSON context left out defaults, so only a naming policy shows a rename in its format.</summary>
    private bool MayBeRenamed(string name) => AllowsRepeats ? IsRespelled(name) : !name.StartsWith('$');

    /// <param name="unknown">A dropped member, which may be a missing one under another name.</param>
    private T InitializeMissing(T value, UInt128 seen, string? unknown)
    {
        // A derived field comes last, because it reads the others.
        UInt128 derived = 0;
        for (int index = 0; index < Fields.Count; index++)
        {
            if ((seen & (UInt128.One << index)) == 0)
            {
                derived |= Fields[index].IsDerived ? UInt128.One << index : 0;
                value = unknown is not null ? throw NoMember(unknown)
                    : Fields[index].IsDerived ? value
                    : Fields[index].Initialize(value, Fields);
            }
        }

        for (; derived != 0; derived &= derived - 1)
        {
            value = Fields[(int)UInt128.TrailingZeroCount(derived)].Initialize(value, Fields);
        }

        return value;
    }
}
