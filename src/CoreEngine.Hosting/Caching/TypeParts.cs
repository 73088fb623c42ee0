using System;
using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;

namespace CoreEngine.Hosting.Caching;

/// <summary>Where a type keeps its data, for <see cref="CopyCheck"/>.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "the default JSON needs reflection anyway")]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "the default JSON needs reflection anyway")]
[UnconditionalSuppressMessage("AOT", "IL3050", Justification = "the default JSON needs reflection anyway")]
internal sealed class TypeParts
{
    private const BindingFlags Declared =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    private static readonly ConcurrentDictionary<Type, TypeParts> Known = [];

    /// <summary>Gives a collection's comparer, or the collection behind a read-only view.</summary>
    private readonly PropertyInfo? _comparer;
    private readonly object? _defaultComparer;

    private TypeParts(Type type)
    {
        bool isTuple = type.IsAssignableTo(typeof(ITuple)) || type.Name is "KeyValuePair`2";
        IsOpaque = IsOfFramework(type) && !isTuple;
        IsStored = type.GetInterfaces()
            .Any(static it => it.Name is "ICollection" or "ICollection`1" or "IReadOnlyCollection`1");
        ToArray = type.Name is "Memory`1" or "ReadOnlyMemory`1" ? type.GetMethod("ToArray") : null;
        Fields = FieldsOf(type, isTuple);
        _comparer = Bases(type).Where(IsOfFramework).SelectMany(static it => it.GetProperties(Declared)).FirstOrDefault(
            static it => it.Name is "Comparer" or "KeyComparer" or "EqualityComparer" or "Dictionary" or "Set");
        _defaultComparer = DefaultOf(_comparer?.PropertyType);
    }

    /// <summary>A type of the framework, whose fields are its own business.</summary>
    internal bool IsOpaque { get; }

    /// <summary>A collection, and not a sequence that is computed as it is read.</summary>
    internal bool IsStored { get; }

    internal bool HasComparer => _comparer is not null;

    /// <summary>Null unless the type is a block of memory.</summary>
    internal MethodInfo? ToArray { get; }

    /// <summary>Those that hold data.</summary>
    internal Part[] Fields { get; }

    internal static TypeParts Of(Type type) => Known.GetOrAdd(type, static it => new(it));

    /// <returns>Null for the default. Also for identity, as in an ORM's sets, which no copy could keep.</returns>
    internal static object? ComparerOf(object collection)
    {
        TypeParts type = Of(collection.GetType());
        object? found = type._comparer?.GetValue(collection);
        return found is IEnumerable viewed ? ComparerOf(viewed)
            : found == type._defaultComparer || found is ReferenceEqualityComparer
                || (found == StringComparer.Ordinal && type._defaultComparer is IEqualityComparer) ? null
            : found;
    }

    private static object? DefaultOf(Type? comparer) => (comparer?.Name switch
    {
        "IEqualityComparer`1" => typeof(EqualityComparer<>),
        "IComparer`1" => typeof(Comparer<>),
        _ => null,
    })?.MakeGenericType(comparer!.GenericTypeArguments).GetProperty("Default")!.GetValue(null);

    /// <summary>A converter decides what its type stores. A collection of the application's own has its items, and
    /// their bookkeeping, in the fields that belong to no property.</summary>
    private static Part[] FieldsOf(Type type, bool isTuple)
    {
        Type[] levels = [.. Bases(type).Where(it => isTuple || !IsOfFramework(it))];
        bool holdsItems = levels is [.., var root] && IsCollection(type) && !IsCollection(root.BaseType!);
        PropertyInfo[] properties = [.. levels.SelectMany(static it => it.GetProperties(Declared))];
        return IsExempt(type) ? [] :
        [
            .. from field in levels.SelectMany(static it => it.GetFields(Declared))
               let property = Array.Find(properties, it => IsBehind(field, it))
               where !IsExempt(field) && !IsExempt(property) && IsData(field.FieldType)
               where !holdsItems || (field.Name is ['<', ..] && property is not null)
               select new Part(field, property),
        ];
    }

    private static bool IsCollection(Type type) => type.IsAssignableTo(typeof(IEnumerable));

    /// <summary>The compiler names such a field, or the usual convention does.</summary>
    private static bool IsBehind(FieldInfo field, PropertyInfo property) =>
        field.Name == $"<{property.Name}>k__BackingField" || (property.GetIndexParameters() is []
            && field.Name.Trim('_').Equals(property.Name, StringComparison.OrdinalIgnoreCase));

    private static bool IsExempt(MemberInfo? member) => member is not null
        && (member.IsDefined(typeof(JsonConverterAttribute)) || member.GetCustomAttribute<JsonIgnoreAttribute>()
            is { Condition: JsonIgnoreCondition.Always or JsonIgnoreCondition.WhenWriting });

    /// <summary>A delegate, a lazy value or a service such as a logger is none.</summary>
    private static bool IsData(Type type) => !type.IsSubclassOf(typeof(Delegate)) && type.Name is not "Lazy`1"
        && !(type.IsInterface && IsIn(type, "Microsoft."));

    private static bool IsOfFramework(Type type) => IsIn(type, "System.");

    private static bool IsIn(Type type, string prefix) =>
        $"{type.Namespace}.".StartsWith(prefix, StringComparison.Ordinal);

    private static IEnumerable<Type> Bases(Type type) => type.BaseType is { } next ? [type, .. Bases(next)] : [];

    /// <summary>A field, and the property that shows it.</summary>
    internal sealed class Part(FieldInfo data, PropertyInfo? property)
    {
        internal string Name => property?.Name ?? data.Name;

        /// <summary>A getter may put a default in the place of null, which the JSON then has.</summary>
        internal object? In(object owner) =>
            data.GetValue(owner) ?? (property?.GetGetMethod() is null ? null : property.GetValue(owner));
    }
}
