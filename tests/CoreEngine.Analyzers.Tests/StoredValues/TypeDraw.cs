using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Analyzers.Tests.StoredValues;

/// <summary>Draws types of the kinds that the manual says are stored.</summary>
internal sealed class TypeDraw(Random random)
{
    internal static readonly string[] Collections =
    [
        "Array", "List", "IReadOnlyList", "Queue", "Stack", "LinkedList", "ImmutableArray", "ImmutableList",
        "ImmutableStack", "HashSet", "SortedSet", "IReadOnlySet", "ImmutableHashSet", "ImmutableSortedSet",
        "Dictionary", "SortedDictionary", "SortedList", "OrderedDictionary", "IReadOnlyDictionary",
        "ImmutableDictionary", "ImmutableSortedDictionary",
    ];

    internal static readonly string?[] Comparers = [null, "Ordinal", "OrdinalIgnoreCase"];

    /// <summary>IDs have three digits, so that none is found in another's name.</summary>
    private int _lastId = 100;

    internal int NextId() => ++_lastId;

    /// <summary>The root uses each of the other types, so that an edit of any of them meets data.</summary>
    internal Release Release()
    {
        List<Declaration> types = [];
        for (int count = random.Next(1, 4); count > 0; count--)
        {
            Declaration type = Declaration(types);
            types.Add(type);
            types.AddRange(Enumerable.Range(0, type.Form == Form.Abstract ? 2 : 0).Select(_ => Subclass(type)));
        }

        IEnumerable<TypeUse> uses =
        [
            .. types.Where(static it => it.Base is null).Select(it => Around(new DeclaredType(it.Id))),
            Type([]),
            Around(Collection(Scalars.Text), levels: 1),
        ];
        return new([new(NextId(), Form.Record) { Fields = [.. uses.Select(Field)] }, .. types]);
    }

    internal Declaration Subclass(Declaration parent) =>
        new(NextId(), Form.Record) { Base = parent.Id, Fields = [Field(Type([]))] };

    internal Field Field(TypeUse type) =>
        new(NextId(), type) { Initializer = random.Next(2) == 0 ? random.Next() : null };

    internal TypeUse Type(IEnumerable<Declaration> known) => Around(
        random.Next(3) == 0 && random.Pick(known.Where(static it => it.Base is null)) is { } declared
            ? new DeclaredType(declared.Id)
            : Scalar());

    internal ScalarType Scalar() => random.Pick(random.Pick([Scalars.Numbers, Scalars.Times, Scalars.Others])!)!;

    /// <summary>Only strings have comparers here. Their default order depends on the culture, which is an error.
    /// </summary>
    internal static bool IsValid(TypeUse type) => type switch
    {
        PairType pair => IsValid(pair.First) && IsValid(pair.Second),
        CollectionType { IsKeyed: false } list => list.Comparer is null && IsValid(list.Item),
        CollectionType { IsMap: true, Item.IsNullable: true } or CollectionType { Key: null or { IsNullable: true } }
            or CollectionType { Key: CollectionType } or CollectionType { IsInterface: true, Comparer: not null } =>
            false,
        CollectionType keyed => IsValid(keyed.Item) && (keyed.Key == Scalars.Text
            ? !keyed.IsSorted || keyed.Comparer is not null
            : keyed.Comparer is null && (keyed.Key is ScalarType key
                ? !key.Type.IsArray && (!keyed.IsSorted || key.Type.IsAssignableTo(typeof(IComparable)))
                : !keyed.IsSorted)),
        _ => true,
    };

    private Declaration Declaration(List<Declaration> known)
    {
        var type = new Declaration(NextId(), random.Pick(Enum.GetValues<Form>()));
        if (type.IsEnum)
        {
            return type with
            {
                Choices = [new(NextId()), new(NextId()), new(NextId())],
                Alias = random.Next(2) == 0 ? ^1 : (Index?)null,
            };
        }

        type = type with { Fields = [Field(Scalar()), Field(Type(known))] };
        return type.IsClass && random.Next(4) == 0
            ? type with { Fields = type.Fields.Add(new(NextId(), new DeclaredType(type.Id) { IsNullable = true })) }
            : type;
    }

    private TypeUse Around(TypeUse inner, int levels = 2) => random.Next(levels > 0 ? 0 : 4, 10) switch
    {
        0 or 1 or 2 => Around(Collection(inner), levels - 1),
        3 => new PairType(Scalar(), inner),
        4 or 5 => inner with { IsNullable = true },
        _ => inner,
    };

    private CollectionType Collection(TypeUse inner)
    {
        var type = new CollectionType(random.Pick(Collections)!, inner, random.Pick(Comparers));
        if (type.IsMap)
        {
            bool isKey = inner == Scalars.Text || random.Next(3) == 0;
            type = type with { Item = isKey ? new PairType(inner, Scalar()) : new(Scalar(), inner) };
        }

        return IsValid(type) ? type : Collection(inner);
    }
}

internal static class RandomExtensions
{
    /// <returns>The default if there is nothing to pick.</returns>
    internal static T? Pick<T>(this Random random, IEnumerable<T> choices) =>
        choices.ToArray() is [_, ..] all ? all[random.Next(all.Length)] : default;
}
