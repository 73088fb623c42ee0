using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed.Json;

/// <summary>What a contract reads. Replies and old state were written with the context's own settings.</summary>
internal enum JsonUse
{
    Command,
    Reply,
    State,
    OldState,

    /// <summary>Like a command, but outside a state machine, so no log must replay as in earlier releases.</summary>
    Value,

    /// <summary>A command that a JSON context read before strict mode, when it ignored unknown members.</summary>
    OldCommand,
}

/// <summary>The application's JSON contract for a type, changed so that it reads back all that it writes.</summary>
internal sealed class JsonContract
{
    private static readonly ConditionalWeakTable<JsonTypeInfo, JsonContract?[]> Cache = [];

    private readonly JsonSerializerOptions _original;
    private readonly Dictionary<(Type, string), KeyComparer> _comparers;
    private readonly ConcurrentDictionary<Type, JsonMember[]> _members = new();
    private readonly Dictionary<Type, Shape> _shapes = [];
    private readonly RecordReader[] _records = [];
    private readonly ScalarReader? _scalar;
    private bool _writesMore;

    /// <param name="comparers">The initial state's, by owner and member. The root has an empty name.</param>
    internal JsonContract(
        JsonTypeInfo original,
        JsonUse use,
        Dictionary<(Type, string), KeyComparer> comparers,
        bool keepsDefaults = false)
    {
        KeepsDefaults = keepsDefaults;
        (Original, _original, Use, _comparers) = (original, original.Options, use, comparers);
        var options = new JsonSerializerOptions(_original)
        {
            TypeInfoResolver = _original.TypeInfoResolver!.WithAddedModifier(Modify),
        };
        if (use != JsonUse.Reply)
        {
            options.Converters.Add(new LocalTimeConverter(!IsInput));
        }

        options.MakeReadOnly();
        Reading = options.GetTypeInfo(original.Type);
        Root = Describe(original.Type);
        Writing = _writesMore ? Reading : original;
        Comparer = comparers.GetValueOrDefault((original.Type, ""));
        Shape = KeepsReferences ? Shape.Any : Root;
        if ((IsInput || use == JsonUse.Reply) && !KeepsReferences)
        {
            _records = Root.Kind == Shape.Object ? RecordReader.For(Reading, Root) : [];
            _scalar = ScalarReader.For(Reading, Root);
        }

        foreach (ShapeMember member in _shapes.Values.SelectMany(static shape => shape.Members.Values))
        {
            member.Initial = use == JsonUse.State && member.Initial is { } initial
                ? StateJson.SortedText(JsonElement.Parse(initial), member.Shape)
                : member.Initial;
        }
    }

    internal JsonUse Use { get; }

    internal JsonTypeInfo Original { get; }

    internal JsonTypeInfo Reading { get; }

    /// <summary>The generated code, which is faster, unless it would leave out a value.</summary>
    internal JsonTypeInfo Writing { get; }

    /// <summary>Writes the nulls and zeros that the context omits, and restores them in a reply that it reads.
    /// </summary>
    internal bool KeepsDefaults { get; }

    internal JsonContract WithDefaults => field ??= new(Original, Use, _comparers, keepsDefaults: true);

    /// <summary>The structure of the objects.</summary>
    internal Shape Root { get; }

    /// <summary>The structure of the JSON, which is not described if it has references.</summary>
    internal Shape Shape { get; }

    internal KeyComparer? Comparer { get; }

    internal bool KeepsReferences =>
        _original.ReferenceHandler is { } handler && handler != ReferenceHandler.IgnoreCycles;

    internal int MaxDepth => _original.MaxDepth == 0 ? 64 : _original.MaxDepth;

    /// <summary>Only reading a value back shows whether it survives.</summary>
    internal bool NeedsReadBack { get; private set; }

    internal bool HasUnreadMembers { get; private set; }

    /// <summary>An initializer may depend on a constructor's argument.</summary>
    internal bool HasUncertainInitializers { get; private set; }

    /// <summary>Such an initializer may replace a null or zero that <see cref="Writing"/> omits.</summary>
    internal bool MayReplaceDefaults { get; private set; }

    private bool IsInput => Use is JsonUse.Command or JsonUse.Value;

    internal static JsonContract For(JsonTypeInfo original, JsonUse use) =>
        Cache.GetValue(original, static _ => new JsonContract?[5])[(int)use] ??= new(original, use, []);

    /// <summary>Runs the application's code on made-up values, which it may refuse.</summary>
    internal static T? Attempt<T>(Func<T?> function)
        where T : class
    {
        try
        {
            return function();
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The application's code may refuse made-up values; the fact is then unknown.
            return null;
        }
    }

    /// <summary>Returns null unless the JSON is simple enough to be read without the serializer.</summary>
    /// <remarks>A value type must be unboxed before the next call.</remarks>
    internal object? ReadDirectly(ReadOnlySpan<byte> bytes)
    {
        try
        {
            foreach (RecordReader record in _records)
            {
                if (record.Read(bytes) is { } value)
                {
                    return value;
                }
            }

            return _scalar?.Read(ref bytes, 0) is { } scalar && bytes.IsEmpty ? scalar : null;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The JSON is malformed or a constructor refuses it. The serializer fails too, and names the path.
            return null;
        }
    }

    internal T Read<T>(ReadOnlySpan<byte> bytes)
    {
        if (ReadDirectly(bytes) is { } value)
        {
            return (T)value;
        }

        try
        {
            return Reading is JsonTypeInfo<T> typed && Comparer is null
                ? JsonSerializer.Deserialize(bytes, typed)!
                : (T)WithComparer(JsonSerializer.Deserialize(bytes, Reading))!;
        }
        catch
        {
            ObjectBuilder.Forget();
            throw;
        }
    }

    /// <summary>Writes a part of a value and reads it back. Returns null if that throws.</summary>
    internal object? Copy(object value, Type declared) => Attempt(() =>
    {
        JsonTypeInfo type = Reading.Options.GetTypeInfo(declared);
        return JsonSerializer.Deserialize(JsonSerializer.SerializeToUtf8Bytes(value, type), type);
    });

    private object? WithComparer(object? root) => Comparer?.Apply(root) ?? root;

    private void Modify(JsonTypeInfo type)
    {
        type.PolymorphismOptions?.IgnoreUnrecognizedTypeDiscriminators &= Use == JsonUse.Reply;
        if (type.Kind != JsonTypeInfoKind.Object || Nullable.GetUnderlyingType(type.Type) is not null)
        {
            return;
        }

        bool isOpen = type.Properties.Any(static property => property.IsExtensionData);
        type.UnmappedMemberHandling =
            isOpen || Use == JsonUse.Reply ? JsonUnmappedMemberHandling.Skip : JsonUnmappedMemberHandling.Disallow;
        foreach (JsonPropertyInfo ignored in
            type.Properties.Where(static each => each is { Get: null, Set: null, AssociatedParameter: null }).ToList())
        {
            _ = type.Properties.Remove(ignored);
        }

        object[] samples = ObjectBuilder.Samples(type);
        JsonMember[] members = _members[type.Type] =
        [
            .. type.Properties
                .Where(static each => each is not ({ IsExtensionData: true } or { Get: null, Set: null }))
                .Select(property => new JsonMember(property, type, _original, samples)),
        ];
        JsonMember[] cleared = [.. members.Where(IsCleared)];
        Array.ForEach(members, member => Modify(member, type.Type));
        ModifyConstruction(type, members, cleared, isOpen);
    }

    private void ModifyConstruction(JsonTypeInfo type, JsonMember[] members, JsonMember[] cleared, bool isOpen)
    {
        var constructor = type.ConstructorAttributeProvider as ConstructorInfo;
        bool usesBuilder = cleared is not [] || members.Any(NeedsBuilder);
        if (usesBuilder && isOpen && Use != JsonUse.Value && constructor?.GetParameters() is [_, ..])
        {
            // Earlier releases left this type to the generated code, and their logs must replay the same.
            type.OnDeserializing = ClearRandom + type.OnDeserializing;
            usesBuilder = false;
        }

        usesBuilder &= constructor is null ? type.Type.IsValueType : !type.Type.IsAbstract;
        MayReplaceDefaults |= OmittedDefaults.Protect(type, members, usesBuilder, this);
        if (usesBuilder)
        {
            ObjectBuilder.Install(type, members, cleared);
        }

        void ClearRandom(object instance)
        {
            foreach (JsonMember member in cleared.Where(static each => each.Property.AssociatedParameter is null))
            {
                member.Set!(instance, JsonMember.DefaultOf(member.Property.PropertyType));
            }
        }
    }

    /// <summary>The generated code gave an omitted init-only property its type's default, so that was its value.
    /// </summary>
    private bool IsCleared(JsonMember member) => member is { Set: not null, Parameter: null } && (member.IsRandom
        || (Use is JsonUse.Reply or JsonUse.OldState
            && member is { IsOmittable: true, HasInitializer: true, Property.AssociatedParameter: not null }));

    private static bool NeedsBuilder(JsonMember member) => member.Property.AssociatedParameter is { } parameter
        && (member.Comparer is not null || (parameter.IsMemberInitializer && member.HasInitializer));

    private void Modify(JsonMember member, Type owner)
    {
        JsonPropertyInfo property = member.Property;
        member.Comparer = _comparers.GetValueOrDefault((owner, property.Name)) ?? member.Comparer;
        if (member.Set is not null && property.AssociatedParameter is null
            && (property.Set is null || member.Comparer is not null))
        {
            _writesMore |= _original.IgnoreReadOnlyProperties || _original.IgnoreReadOnlyFields;
            property.Set = member.Assign;
        }

        bool needsValue = Use == JsonUse.State || (Use != JsonUse.OldState && member.HasInitializer);
        needsValue |= KeepsDefaults && member.Initial is not null;
        if (needsValue && member is { IsOmittable: true, IsComputed: false, Get: not null })
        {
            property.ShouldSerialize = static (_, _) => true;
            _writesMore = true;
        }

        property.IsRequired &= IsInput || !member.HasInitializer;
    }

    private Shape Describe(Type declared)
    {
        if (_shapes.TryGetValue(declared, out Shape? shape))
        {
            return shape;
        }

        Type type = Nullable.GetUnderlyingType(declared) ?? declared;
        if (!Reading.Options.TryGetTypeInfo(type, out JsonTypeInfo? contract))
        {
            return Shape.Any;
        }

        if (type.IsEnum)
        {
            return _shapes[declared] =
                Shape.OfEnum(declared, value => Attempt(() => JsonSerializer.Serialize(value, contract)));
        }

        shape = _shapes[declared] = new(KindOf(contract), declared)
        {
            IsOpen = contract.Properties.Any(static property => property.IsExtensionData),
            Discriminator = contract.PolymorphismOptions?.TypeDiscriminatorPropertyName ?? "",
            Members = new(_original.PropertyNameCaseInsensitive ? StringComparer.OrdinalIgnoreCase : null),
        };
        if (shape.Kind == Shape.Object)
        {
            DescribeObject(shape, contract);
        }
        else if (shape.IsCollection)
        {
            shape.Item = Describe(contract.ElementType!);
            shape.Key = contract.KeyType is { } key ? Describe(key).AsKey() : Shape.Any;

            // Stacks come back reversed, and some collections can be written but not created.
            NeedsReadBack |= type.Name.Contains("Stack", StringComparison.Ordinal)
                || Attempt(() => JsonSerializer.Deserialize(shape.Kind == Shape.Map ? "{}" : "[]", contract)) is null;
        }

        shape.Seal(Use);
        return shape;
    }

    private void DescribeObject(Shape shape, JsonTypeInfo contract)
    {
        JsonMember[] members = _members[contract.Type];
        foreach (JsonMember member in members.OrderBy(static member => member.Property.Order))
        {
            JsonPropertyInfo property = member.Property;
            Type type = property.PropertyType;
            Shape value = member.IsComputed ? Shape.Any
                : property.CustomConverter is null ? Describe(type)
                : (Nullable.GetUnderlyingType(type) ?? type).IsEnum ? Shape.OfEnum(type, member.Render)
                : Shape.Any;
            shape.Members[property.Name] = new(value, member.IsComputed, property.IsRequired, member)
            {
                Initial = member.IsComputed || (property.IsRequired && IsInput) ? null : member.Initial,
            };
        }

        foreach (JsonDerivedType derived in contract.PolymorphismOptions?.DerivedTypes ?? [])
        {
            if (derived.TypeDiscriminator is { } name)
            {
                shape.Cases[FormattableString.Invariant($"{name}")] = Describe(derived.DerivedType);
            }
        }

        RecordRisks(shape, contract, members);
    }

    private void RecordRisks(Shape shape, JsonTypeInfo contract, JsonMember[] members)
    {
        shape.DropsUnknown = contract.Properties.Any(static each => each is { IsExtensionData: true, Set: null });
        NeedsReadBack |= shape.DropsUnknown && IsInput;
        HasUnreadMembers |= members.Any(static member => member.IsUnread);
        bool hasParameters = members.Any(static member => member.Parameter is not null);
        NeedsReadBack |= contract.Type.IsAssignableTo(typeof(IJsonOnDeserialized))
            || members.Any(static member => !member.IsPlain || member.Comparer is not null)
            || (contract.PreferredPropertyObjectCreationHandling ?? _original.PreferredObjectCreationHandling) != 0
            || members.Any(static member => member.Property.ObjectCreationHandling is not null);
        HasUncertainInitializers |=
            hasParameters && members.Any(static member => member is { Parameter: null, IsComputed: false });
    }

    private static string KindOf(JsonTypeInfo contract) => contract.Kind switch
    {
        JsonTypeInfoKind.Object => Shape.Object,
        _ when contract.PolymorphismOptions is not null => Shape.Opaque,
        JsonTypeInfoKind.Dictionary => Shape.Map,
        JsonTypeInfoKind.Enumerable => Shape.IsSet(contract.Type) ? Shape.Set : Shape.List,
        _ when contract.Type == typeof(object) || contract.Type == typeof(JsonElement)
            || contract.Type == typeof(JsonDocument) || contract.Type.IsAssignableTo(typeof(JsonNode)) => Shape.Opaque,
        _ => contract.Converter is LocalTimeConverter
            || contract.Converter.GetType().Assembly == typeof(JsonConverter).Assembly
                ? contract.Type.Name
                : Shape.Opaque,
    };
}
