using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;

namespace CoreEngine.Analyzers.Generation;

/// <summary>How one of the framework's collections is built from a list of its items.</summary>
/// <param name="concrete">The type that is built for an interface.</param>
/// <param name="create">An expression of <c>items</c>. TYPE, NAME, COMPARER and VALUES are replaced.</param>
/// <param name="comparer">The property that has its comparer, if it has one.</param>
internal sealed class CollectionKind(string create, string? comparer = null, string? concrete = null)
{
    private const string Immutable = "global::System.Collections.Immutable";
    private const string Linq = "global::System.Linq.Enumerable";
    private const string Filled = $"{Linq}.Aggregate(items, new TYPE(COMPARER), "
        + "static (all, it) => { all.Add(it.Key, it.Value); return all; })";

    private static readonly CollectionKind Array = new("items.ToArray()");

    private static readonly Dictionary<string, CollectionKind> Kinds = new (string Names, CollectionKind Kind)[]
    {
        ("List IList IReadOnlyList ICollection IReadOnlyCollection IEnumerable", new("items")),
        ("Queue LinkedList", new("new TYPE(items)")),
        ("Stack", new($"new TYPE({Linq}.Reverse(items))")),
        ("HashSet SortedSet Dictionary OrderedDictionary PriorityQueue", new("new TYPE(items, COMPARER)", "Comparer")),
        ("ISet IReadOnlySet", new("new TYPE(items, COMPARER)", "Comparer", "HashSet")),
        ("IDictionary IReadOnlyDictionary", new("new TYPE(items, COMPARER)", "Comparer", "Dictionary")),
        ("SortedDictionary SortedList", new(Filled, "Comparer")),
        ("ImmutableArray ImmutableList ImmutableQueue", new($"{Immutable}.NAME.CreateRange(items)")),
        ("ImmutableStack", new($"{Immutable}.NAME.CreateRange({Linq}.Reverse(items))")),
        ("ImmutableHashSet ImmutableSortedSet", new($"{Immutable}.NAME.CreateRange(COMPARER, items)", "KeyComparer")),
        ("ImmutableDictionary ImmutableSortedDictionary",
            new($"{Immutable}.NAME.CreateRange(COMPARER, VALUES, items)", "KeyComparer")),
    }.SelectMany(static row => row.Names.Split(' '), static (row, name) => (name, row.Kind))
        .ToDictionary(static it => it.name, static it => it.Kind);

    /// <summary>The class that is built for an interface.</summary>
    internal string Concrete => concrete ?? "List";

    internal bool HasComparer => comparer is not null;

    internal static CollectionKind? Of(ITypeSymbol type) => type switch
    {
        IArrayTypeSymbol { IsSZArray: true } => Array,
        INamedTypeSymbol { Arity: > 0 } when type.IsIn("System.Collections")
            && Kinds.TryGetValue(type.Name, out CollectionKind? kind) => kind,
        _ => null,
    };

    internal static bool IsSorted(ITypeSymbol type) => type.Name.Contains("Sorted") || type.Name is "PriorityQueue";

    internal static bool IsMutable(ITypeSymbol type) =>
        !(type.Name.Contains("ReadOnly") || type.Name.Contains("Immutable") || type.Name is "IEnumerable");

    /// <summary>A dictionary whose keys cannot be names in a JSON object is an array of pairs.</summary>
    internal static bool IsArray(ITypeSymbol type) => Of(type) is not null
        && !(type is INamedTypeSymbol { Arity: 2, Name: not "PriorityQueue" } map
            && Scalars.IsKey(map.TypeArguments[0]));

    internal static ITypeSymbol ItemOf(ITypeSymbol type) =>
        (type.GetMembers("UnorderedItems").OfType<IPropertySymbol>().FirstOrDefault()?.Type ?? type).ItemType()!;

    /// <summary>The type that its comparer compares, and that of the values if they have a comparer too.</summary>
    internal ITypeSymbol[] ComparedIn(INamedTypeSymbol type) => create.Contains("VALUES")
        ? [.. type.TypeArguments]
        : [type.TypeArguments[type.Name is "PriorityQueue" ? 1 : 0]];

    /// <summary>The arguments of <c>ReplicatedModel.Collection</c> that follow the item.</summary>
    internal string ArgumentsFor(ITypeSymbol type)
    {
        string items = type.Name switch
        {
            "PriorityQueue" => "it.UnorderedItems",
            "ImmutableArray" => $"it.IsDefault ? null : ({Code.Generic}.IEnumerable<{Code.Of(ItemOf(type))}>)it",
            _ => "it",
        };
        string[] defaults = HasComparer ? [.. ContractsOf((INamedTypeSymbol)type).Select(DefaultOf)] : [""];
        bool isOrdered = !HasComparer || type.Name is "OrderedDictionary" or "PriorityQueue";
        return $"static it => {items}, static items => {Creation(type, defaults)}, "
            + $"static it => {IsRestorable(type, Built(type))}, "
            + $"isOrdered: {Code.Of(isOrdered)}, isMutable: {Code.Of(IsMutable(type))}";
    }

    /// <summary>The arguments of <c>ReplicatedModel.Compared</c> that follow the collection.</summary>
    internal string ArgumentsFor(INamedTypeSymbol type, Comparers source)
    {
        string[] contracts = ContractsOf(type);
        string keys = DefaultOf(contracts[0]), values = contracts.Length > 1 ? DefaultOf(contracts[1]) : "null";
        string actual = concrete is null ? $"it.{comparer}" : $"{Behind(type)} as {Interface(contracts[0])} ?? {keys}";
        string creation = Creation(type, [.. contracts.Select((it, at) => $"({Interface(it)})by.Item{at + 1}")]);
        return $"static it => ({actual}, {(contracts.Length > 1 ? "it.ValueComparer" : "null")}), "
            + $"static (items, by) => {creation}, ({keys}, {values}), "
            + $"static () => ({source.Keys ?? keys}, {source.Values ?? values}), "
            + $"[{Code.List(source.Named(ComparedIn(type)))}], "
            + $"isSorted: {Code.Of(IsSorted(type))}, isAmbiguous: {Code.Of(source.IsAmbiguous)}";
    }

    /// <summary>The immutable hash table that a value of this type may be, or null.</summary>
    internal static string? HashTableOf(ITypeSymbol type, out ITypeSymbol key)
    {
        key = ItemOf(type);
        if (type.Name.Contains("List")
            || (type.TypeKind != TypeKind.Interface && type.Name is not ("ImmutableHashSet" or "ImmutableDictionary")))
        {
            return null;
        }

        bool isMap = key.Name is "KeyValuePair" && !type.Name.Contains("Set");
        ITypeSymbol[] parts = isMap ? [.. ((INamedTypeSymbol)key).TypeArguments] : [key];
        key = parts[0];
        return $"{Immutable}.Immutable{(isMap ? "Dictionary" : "HashSet")}<{Code.List(parts.Select(Code.Of))}>";
    }

    private static string DefaultOf(string contract) => $"{Code.Generic}.{contract}.Default";

    private static string Interface(string contract) => $"{Code.Generic}.I{contract}";

    /// <summary>An expression for the comparer of whichever of the framework's classes is behind an interface.
    /// </summary>
    private static string Behind(INamedTypeSymbol type)
    {
        string[] classes = type.Arity == 1
            ? ["Generic.HashSet", "Generic.SortedSet", "Frozen.FrozenSet", "Immutable.ImmutableHashSet",
                "Immutable.ImmutableSortedSet"]
            : ["Generic.Dictionary", "Generic.SortedDictionary", "Generic.SortedList", "Generic.OrderedDictionary",
                "Frozen.FrozenDictionary", "Concurrent.ConcurrentDictionary", "Immutable.ImmutableDictionary",
                "Immutable.ImmutableSortedDictionary"];
        IEnumerable<string> arms = classes.Select(it =>
            $"global::System.Collections.{it}<{Code.List(type.TypeArguments.Select(Code.Of))}> known => "
            + $"(object)known.{(it.Contains("Immutable") ? "KeyComparer" : "Comparer")}");
        string inner = $"{Code.Model}.Unwrap<{Code.List(type.TypeArguments.Select(Code.Of))}>(it)";
        return $"({inner} switch {{ {Code.List(arms)}, _ => null }})";
    }

    private string[] ContractsOf(INamedTypeSymbol type) =>
    [
        .. ComparedIn(type)
            .Select((it, at) => $"{(at == 0 && IsSorted(type) ? "" : "Equality")}Comparer<{Code.Of(it)}>"),
    ];

    private string Built(ITypeSymbol type) => concrete is null
        ? Code.Of(type)
        : $"{Code.Generic}.{concrete}<{Code.List(((INamedTypeSymbol)type).TypeArguments.Select(Code.Of))}>";

    /// <summary>One pass, because the application's names may contain the placeholders.</summary>
    private string Creation(ITypeSymbol type, string[] comparers) => System.Text.RegularExpressions.Regex.Replace(
        create, "TYPE|NAME|COMPARER|VALUES", found => found.Value switch
        {
            "TYPE" => Built(type),
            "NAME" => type.Name,
            "VALUES" => comparers[1],
            _ => comparers[0],
        });

    private string IsRestorable(ITypeSymbol type, string built)
    {
        string item = Code.Of(ItemOf(type));
        return type.TypeKind == TypeKind.Class || HasComparer ? $"it.GetType() == typeof({built})"
            : type.TypeKind == TypeKind.Interface
                ? $"it is {Code.Generic}.IReadOnlyList<{item}> and not {Code.Generic}.ISet<{item}>"
            : "true";
    }
}
