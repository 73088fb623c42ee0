using System;
using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed.Json;

/// <summary>How a property is stored, and what it holds if the JSON lacks it.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "without the field, the value is read back")]
[UnconditionalSuppressMessage("Trimming", "IL2067", Justification = "only for the default of a value type")]
internal sealed class JsonMember
{
    private readonly JsonSerializerOptions _options;

    /// <param name="samples">Two new instances of the owner, or none if its constructor refused.</param>
    internal JsonMember(JsonPropertyInfo property, JsonTypeInfo owner, JsonSerializerOptions options, object[] samples)
    {
        (Property, _options) = (property, OptionsFor(property, owner, options));
        Parameter = property.AssociatedParameter is { IsMemberInitializer: false } parameter ? parameter : null;
        JsonIgnoreCondition? ignored = (property.AttributeProvider as MemberInfo)?
            .GetCustomAttribute<JsonIgnoreAttribute>()?.Condition;
        Get = ignored == JsonIgnoreCondition.WhenWriting ? null : property.Get;
        IsComputed = ignored == JsonIgnoreCondition.WhenReading;
        IsIgnoredAsReadOnly =
            property.Set is null && (options.IgnoreReadOnlyProperties || options.IgnoreReadOnlyFields);
        IsOmittedArgument = this is { Parameter: not null, Get: not null, IsComputed: false } && IsIgnoredAsReadOnly;
        FindInitializer(samples);
        if (!IsComputed)
        {
            FindStorage();
            HiddenField = property.AttributeProvider is PropertyInfo { GetMethod: { } getter } source
                && !getter.IsDefined(typeof(CompilerGeneratedAttribute), inherit: false) ? NearestField(source) : null;
            IsPlain &= !MayTransform(samples);
        }
    }

    internal JsonPropertyInfo Property { get; }

    internal JsonParameterInfo? Parameter { get; }

    internal Func<object, object?>? Get { get; }

    /// <summary>Also reaches private and init-only setters, and the field of a get-only property.</summary>
    internal Action<object, object?>? Set { get; private set; }

    /// <summary>The field of its name, if the application's own getter stands between that field and JSON.</summary>
    internal FieldInfo? HiddenField { get; private set; }

    internal bool MayHideNull =>
        HiddenField?.FieldType is { } type && (!type.IsValueType || Nullable.GetUnderlyingType(type) is not null);

    internal bool IsComputed { get; private set; }

    /// <summary>An auto-property that counts as computed only because NativeAOT hides its field.</summary>
    internal bool IsUnread { get; private set; }

    internal bool IsIgnoredAsReadOnly { get; }

    /// <summary>The constructor takes it, but the context may leave it out as read-only.</summary>
    internal bool IsOmittedArgument { get; }

    internal bool IsMutable { get; private set; }

    /// <summary>It returns what it was given, so there is no need to read it back.</summary>
    internal bool IsPlain { get; private set; } = true;

    /// <summary>The JSON of its initial value, or null if that is unknown.</summary>
    internal string? Initial { get; private set; }

    internal bool HasInitializer { get; private set; }

    /// <summary>Its initializer gives a new value each time, which would differ between replicas.</summary>
    internal bool IsRandom { get; private set; }

    internal KeyComparer? Comparer { get; set; }

    internal bool IsOmittable => Property.ShouldSerialize is not null || _options.DefaultIgnoreCondition switch
    {
        JsonIgnoreCondition.WhenWritingNull => DefaultOf(Property.PropertyType) is null,
        var condition => condition == JsonIgnoreCondition.WhenWritingDefault,
    };

    internal static object? DefaultOf(Type type) => type.IsValueType && Nullable.GetUnderlyingType(type) is null
        ? RuntimeHelpers.GetUninitializedObject(type)
        : null;

    /// <summary>Returns a value's JSON as this member writes it, or null if it has none.</summary>
    internal string? Render(object? value) => JsonContract.Attempt(
        () => JsonSerializer.Serialize(value, _options.GetTypeInfo(Property.PropertyType)));

    internal bool CanCarry(object value) => Render(value) is { } json && ((Set is null && Parameter is null)
        || JsonContract.Attempt(() => JsonSerializer.Deserialize(json, _options.GetTypeInfo(Property.PropertyType)))
            is not null);

    internal void Assign(object owner, object? value) => Set!(owner, Comparer?.Apply(value) ?? value);

    /// <summary>The field's value if it fits the property, since a getter may return a copy or a default.</summary>
    internal object? Held(object owner)
    {
        object? shown = Get!(owner), held = HiddenField is null ? shown : HiddenField.GetValue(owner);
        return held is null || Property.PropertyType.IsInstanceOfType(held) ? held : shown;
    }

    /// <summary>Bypasses the setter if it can, since that may copy the value or count the change.</summary>
    internal void Hold(object owner, object? value)
    {
        if (NearestField(Property.AttributeProvider as PropertyInfo) is { } it && it.FieldType.IsInstanceOfType(value))
        {
            it.SetValue(owner, value);
        }
        else if (Get!(owner) != value)
        {
            Set?.Invoke(owner, value);
        }
    }

    private static JsonSerializerOptions OptionsFor(
        JsonPropertyInfo property, JsonTypeInfo owner, JsonSerializerOptions options)
    {
        JsonNumberHandling numbers = property.NumberHandling ?? owner.NumberHandling ?? options.NumberHandling;
        if (property.CustomConverter is null && numbers == options.NumberHandling && !options.WriteIndented)
        {
            return options;
        }

        options = new(options) { NumberHandling = numbers, WriteIndented = false };
        if (property.CustomConverter is { } converter)
        {
            options.Converters.Insert(0, converter);
        }

        return options;
    }

    private void FindInitializer(object[] samples)
    {
        Type type = Property.PropertyType;
        string? zero = Render(DefaultOf(type));
        if (Parameter is not null || Get is null || samples is [])
        {
            Initial = Parameter is { HasDefaultValue: true, DefaultValue: { } given } ? Render(given) : zero;
            HasInitializer = Parameter is null || Initial != zero;
            return;
        }

        object? value = JsonContract.Attempt(() => Get(samples[0]));
        string? first = Render(value);
        bool isConstant = first == Render(JsonContract.Attempt(() => Get(samples[1])));
        IsRandom = !isConstant && value is ValueType or string;
        HasInitializer = first != zero;
        Initial = HasInitializer && MayBeNow(value) ? null : IsRandom ? zero : isConstant ? first : null;
        Comparer = Shape.HasKeys(type) ? KeyComparer.Of(value, type) : null;
    }

    /// <summary>Two samples cannot tell today's date or the Unix time from a constant.</summary>
    private static bool MayBeNow(object? value) =>
        value is DateTime or DateTimeOffset or DateOnly or > 1_700_000_000L and < long.MaxValue;

    private void FindStorage()
    {
        var source = Property.AttributeProvider as PropertyInfo;
        FieldInfo? field = Property.AttributeProvider as FieldInfo ?? FieldOf(source);
        bool hasSetter = source?.SetMethod is not null;
        IsMutable = field is null ? hasSetter && Property.AssociatedParameter is null : !field.IsInitOnly;
        IsPlain = field is null ? !RuntimeFeature.IsDynamicCodeSupported : field.IsPublic || field.Name[0] == '<';
        if (Property.Set is not null || Parameter is not null)
        {
            Set = hasSetter && Property.AssociatedParameter is not null ? source!.SetValue : Property.Set;
        }
        else
        {
            FindHiddenSetter(hasSetter ? source : null, field);
        }
    }

    /// <summary>Only generated accessors, and parameters that look like a positional record's, are trusted.</summary>
    private bool MayTransform(object[] samples)
    {
        if (Parameter is not null && (Set is null || samples is []
            || (Property.AttributeProvider is MemberInfo member && member.Name != Parameter.Name)
            || !Equals(JsonContract.Attempt(() => Get?.Invoke(samples[0])),
                ObjectBuilder.SampleOf(Property.PropertyType) ?? DefaultOf(Property.PropertyType))))
        {
            return true;
        }

        return !IsComputed && RuntimeFeature.IsDynamicCodeSupported && Property.AttributeProvider is PropertyInfo source
            && !source.GetAccessors(true).All(static each => each.IsDefined(typeof(CompilerGeneratedAttribute)));
    }

    private void FindHiddenSetter(PropertyInfo? settable, FieldInfo? field)
    {
        Type type = Property.PropertyType;
        if (settable is null && field is null)
        {
            // NativeAOT may have dropped the field's metadata.
            IsComputed = RuntimeFeature.IsDynamicCodeSupported || !typeof(ICollection).IsAssignableFrom(type);
            IsPlain = IsComputed;
            if (IsComputed && !IsRandom && !RuntimeFeature.IsDynamicCodeSupported)
            {
                MethodInfo? getter = (Property.AttributeProvider as PropertyInfo)?.GetMethod;
                IsUnread = getter?.IsDefined(typeof(CompilerGeneratedAttribute), inherit: false) == true;
            }
        }
        else if (Initial is not (null or "null")
            && JsonContract.Attempt(() => JsonSerializer.Deserialize(Initial, _options.GetTypeInfo(type))) is null)
        {
            IsPlain = false;
        }
        else
        {
            Set = settable is not null ? settable.SetValue : (owner, value) => field!.SetValue(
                owner, value is null || field.FieldType.IsInstanceOfType(value) ? value : field.GetValue(owner));
        }
    }

    /// <summary>An override may keep its value in a base class.</summary>
    private static FieldInfo? NearestField(PropertyInfo? property, Type? owner = null) => FieldOf(property, owner)
        ?? ((owner ?? property?.DeclaringType)?.BaseType is { } parent ? NearestField(property, parent) : null);

    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "without the field, the value is read back")]
    private static FieldInfo? FieldOf(PropertyInfo? property, Type? owner = null) => (owner ?? property?.DeclaringType)?
        .GetFields(BindingFlags.Instance | BindingFlags.NonPublic | BindingFlags.DeclaredOnly)
        .FirstOrDefault(field => Stores(field, property!) && !field.IsDefined(typeof(JsonIgnoreAttribute)));

    internal static string NameOf(FieldInfo field) => field.Name.Split('>')[0].TrimStart('<');

    internal static bool Stores(FieldInfo field, PropertyInfo property)
    {
        string name = NameOf(field);
        string stem = name.StartsWith("m_", StringComparison.Ordinal) ? name[2..] : name;
        return property.Name.Trim('_').Equals(stem.Trim('_'), StringComparison.OrdinalIgnoreCase);
    }
}
