using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Numerics;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace CoreEngine.Typed;

/// <summary>Proves from its type that nothing reachable from a value can change. In doubt, it can.</summary>
internal static class Immutability
{
    /// <summary>Ends the search in a generic type that contains ever larger instances of itself.</summary>
    private const int TypesMax = 256;

    /// <summary>These are immutable if their type arguments are.</summary>
    private static readonly HashSet<Type> Known =
    [
        typeof(string), typeof(decimal), typeof(BigInteger), typeof(Guid), typeof(TimeSpan), typeof(DateTime),
        typeof(DateTimeOffset), typeof(DateOnly), typeof(TimeOnly), typeof(Nullable<>), typeof(KeyValuePair<,>),
        typeof(ImmutableArray<>), typeof(ImmutableList<>), typeof(ImmutableQueue<>), typeof(ImmutableStack<>),
        typeof(ImmutableHashSet<>), typeof(ImmutableSortedSet<>), typeof(ImmutableDictionary<,>),
        typeof(ImmutableSortedDictionary<,>),
    ];

    /// <summary>The value's own class need not be sealed, since it is known. A boxed struct can change in place.
    /// </summary>
    internal static bool IsProven<T>(T value) =>
        value?.GetType() is { } type && type.IsValueType == typeof(T).IsValueType && IsImmutable(type, []);

    /// <summary>For the instances of this type, but not those of a subclass.</summary>
    internal static bool IsProvenExactly(Type type) => IsImmutable(type, []);

    /// <summary>For whatever a variable of this type can hold.</summary>
    internal static bool IsProvenAlways(Type type) => IsAlwaysImmutable(type, []);

    private static bool IsImmutable(Type type, HashSet<Type> seen)
    {
        if (type.IsPrimitive || type.IsEnum)
        {
            // A native integer may be the address of something that changes.
            return type != typeof(nint) && type != typeof(nuint);
        }

        if (Known.Contains(type.IsGenericType ? type.GetGenericTypeDefinition() : type))
        {
            return type.GenericTypeArguments.All(argument => IsAlwaysImmutable(argument, seen));
        }

        // NativeAOT may drop the metadata of fields, and a type would then seem to have none.
        bool hasFields = RuntimeFeature.IsDynamicCodeSupported && !type.HasElementType;
        return hasFields && (!seen.Add(type) || (seen.Count <= TypesMax && AreFieldsImmutable(type, seen)));
    }

    /// <summary>A subclass could add mutable fields.</summary>
    private static bool IsAlwaysImmutable(Type declared, HashSet<Type> seen) =>
        declared.IsSealed && IsImmutable(declared, seen);

    /// <summary>A struct is a copy, or lies in a read-only field, so its own fields need not be read-only.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "a field that was trimmed does not exist")]
    private static bool AreFieldsImmutable(Type type, HashSet<Type> seen) =>
        type.GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly)
            .All(field => (field.IsInitOnly || type.IsValueType) && IsAlwaysImmutable(field.FieldType, seen))
        && (type.BaseType is not { } parent || AreFieldsImmutable(parent, seen));
}
