using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Linq;

namespace CoreEngine.Analyzers.Tests.StoredValues;

/// <summary>The types of one release of an application.</summary>
/// <remarks>A declaration, member or choice keeps its ID through every edit, and its name ends with it.</remarks>
/// <param name="Types">The first is the root: its members are a class's fields, and a command's parameters.</param>
internal sealed record Release(ImmutableList<Declaration> Types)
{
    /// <summary>Where the other types are declared.</summary>
    internal Home Home { get; init; }

    /// <summary>The class has a query that creates collections with other comparers.</summary>
    internal bool HasReport { get; init; }

    internal Declaration Root => Types[0];

    internal Declaration this[int id] => Types.Single(it => it.Id == id);

    internal Release With(Declaration changed) => this with { Types = Types.Replace(this[changed.Id], changed) };

    internal IEnumerable<Field> FieldsOf(Declaration type) =>
        type.Base is { } parent ? [.. this[parent].Fields, .. type.Fields] : type.Fields;
}

internal enum Home { Application, MarkedLibrary, PlainLibrary }

internal enum Form { Record, PrivateFields, Properties, Struct, Abstract, Enum, Flags }

internal abstract record Named(int Id, string Name)
{
    internal string? StoredAs { get; init; }
}

internal sealed record Declaration(int Id, Form Form) : Named(Id, $"Type{Id}")
{
    internal ImmutableList<Field> Fields { get; init; } = [];

    /// <summary>An enum's values, which are numbered in this order.</summary>
    internal ImmutableList<Choice> Choices { get; init; } = [];

    /// <summary>The index of the choice that has a second name.</summary>
    internal Index? Alias { get; init; }

    internal int? Base { get; init; }

    internal bool IsEnum => Form is Form.Enum or Form.Flags;

    internal bool IsClass => Form is Form.Record or Form.PrivateFields or Form.Properties;

    /// <summary>Whether the member makes the type recursive.</summary>
    internal bool IsLink(Field field) => field.Type is DeclaredType target && target.Id == Id;

    /// <returns>Null if the enum has no such choice.</returns>
    internal int? NumberOf(int choice) => Choices.FindIndex(it => it.Id == choice) is >= 0 and var at
        ? Form == Form.Flags ? 1 << at : at
        : null;
}

internal sealed record Choice(int Id) : Named(Id, $"Choice{Id}");

internal sealed record Field(int Id, TypeUse Type) : Named(Id, $"Member{Id}")
{
    /// <summary>The seed of its initializer's value, which therefore fits the member after any edit.</summary>
    internal int? Initializer { get; init; }

    /// <summary>The constructor's parameter that is its initializer.</summary>
    internal Field? CopyOf { get; init; }

    internal bool IsInitialized => Initializer is not null || CopyOf is not null;

    /// <summary>Whether a parameter can have the initializer as its default.</summary>
    internal bool HasConstant => Initializer is not null && Type is ScalarType { IsConstant: true };
}

internal abstract record TypeUse
{
    internal bool IsNullable { get; init; }
}

internal sealed record ScalarType(Type Type, Scalar[] Edges) : TypeUse
{
    internal bool IsConstant => Type.IsPrimitive || Type == typeof(string) || Type == typeof(decimal);
}

internal sealed record DeclaredType(int Id) : TypeUse;

/// <summary>A tuple, or a dictionary's entry.</summary>
internal sealed record PairType(TypeUse First, TypeUse Second) : TypeUse;

/// <param name="Name">The generic class or interface, or "Array".</param>
/// <param name="Comparer">A property of <see cref="StringComparer"/>, or null for the default.</param>
internal sealed record CollectionType(string Name, TypeUse Item, string? Comparer) : TypeUse
{
    internal bool IsMap => Name.Contains("Dictionary", StringComparison.Ordinal) || Name is "SortedList";

    internal bool IsKeyed => IsMap || Name.EndsWith("Set", StringComparison.Ordinal);

    internal bool IsSorted => Name.Contains("Sorted", StringComparison.Ordinal);

    internal bool IsInterface => Name.StartsWith("IReadOnly", StringComparison.Ordinal);

    /// <summary>Whether the order of insertion is a part of its value.</summary>
    internal bool IsOrdered => !IsKeyed || Name is "OrderedDictionary";

    internal TypeUse? Key => IsMap ? (Item as PairType)?.First : Item;
}

/// <summary>What a value means, apart from any class or format. Null stands for itself.</summary>
internal abstract record Value;

internal sealed record Scalar(object Content, string Source) : Value;

/// <param name="Unnamed">Is added to the numbers of the choices.</param>
internal sealed record Chosen(Choice[] Choices, int Unnamed) : Value
{
    /// <summary>Whether names alone cannot express it.</summary>
    internal bool HasNumber => Choices is [] || Unnamed != 0;
}

internal sealed record Pair(Value? First, Value? Second) : Value;

/// <param name="Comparer">May differ from the one that its member's initializer has.</param>
internal sealed record Items(CollectionType Type, string? Comparer, Value?[] All) : Value;

internal sealed record Instance(Declaration Type, Dictionary<int, Value?> Fields) : Value;
