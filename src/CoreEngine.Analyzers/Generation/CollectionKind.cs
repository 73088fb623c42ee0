using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;

namespace CoreEngine.Analyzers.Generation;

/// <summary>How one of the framework's collections is built from a list of its items.</summary>
/// <param name="concrete">The type that is built for an interface.</param>
/// <param name="create">An expression of <c>items</c>. TYPE and COMPARER are replaced.</param>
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
        ("ImmutableHashSet ImmutableSortedSet ImmutableDictionary ImmutableSortedDictionary",
            new($"{Immutable}.NAME.CreateRange(COMPARER, items)", "KeyComparer")),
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

    /// <summary>A dictionary whose keys cannot be names in a JSON object is an array of pairs.</summary>
    internal static bool IsArray(ITypeSymbol type) => Of(type) is not null
        && !(type is INamedTypeSymbol { Arity: 2, Name: not "PriorityQueue" } map
            && Scalars.IsKey(map.TypeArguments[0]));

    internal static ITypeSymbol ItemOf(ITypeSymbol type) =>
        (type.GetMembers("UnorderedItems").OfType<IPropertySymbol>().FirstOrDefault()?.Type ?? type).ItemType()!;

    /// <summary>The arguments of <c>ReplicatedModel.Collection</c> that follow the item.</summary>
    /// <param name="given">The source's comparer, or null.</param>
    internal string ArgumentsFor(ITypeSymbol type, string? given)
    {
        ITypeSymbol[] arguments = [.. (type as INamedTypeSymbol)?.TypeArguments ?? []];
        string built = concrete is null
            ? Code.Of(type)
            : $"{Code.Generic}.{concrete}<{Code.List(arguments.Select(Code.Of))}>";
        given ??= HasComparer ? DefaultComparer(type, arguments[type.Name is "PriorityQueue" ? 1 : 0]) : "";
        string items = type.Name switch
        {
            "PriorityQueue" => "it.UnorderedItems",
            "ImmutableArray" => $"it.IsDefault ? null : ({Code.Generic}.IEnumerable<{Code.Of(arguments[0])}>)it",
            _ => "it",
        };

        // One pass, because the application's names may contain the placeholders.
        string creation = System.Text.RegularExpressions.Regex.Replace(
            create, "TYPE|NAME|COMPARER",
            found => found.Value switch { "TYPE" => built, "NAME" => type.Name, _ => given });
        bool isOrdered = !HasComparer || type.Name is "OrderedDictionary" or "PriorityQueue";
        bool isMutable =
            !(type.Name.Contains("ReadOnly") || type.Name.Contains("Immutable") || type.Name is "IEnumerable");
        return $"static it => {items}, static items => {creation}, static it => {IsRestorable(type, built, given)}, "
            + $"isOrdered: {Code.Of(isOrdered)}, isMutable: {Code.Of(isMutable)}";
    }

    private static string DefaultComparer(ITypeSymbol type, ITypeSymbol key) =>
        $"{Code.Generic}.{(IsSorted(type) ? "Comparer" : "EqualityComparer")}<{Code.Of(key)}>.Default";

    private string IsRestorable(ITypeSymbol type, string built, string given)
    {
        if (HasComparer)
        {
            return $"it.GetType() == typeof({built}) && {Code.Model}.IsSameComparer((({built})it).{comparer}, {given})";
        }

        string item = Code.Of(ItemOf(type));
        return type.TypeKind == TypeKind.Class ? $"it.GetType() == typeof({built})"
            : type.TypeKind == TypeKind.Interface
                ? $"it is {Code.Generic}.IReadOnlyList<{item}> and not {Code.Generic}.ISet<{item}>"
            : "true";
    }
}
