using System;
using System.Linq;

namespace CoreEngine.Analyzers.Tests.StoredValues;

/// <summary>Draws values of a release's types. A reordering or a rename changes no draw.</summary>
/// <param name="isSample">False for an initializer, which must be storable and uses the declared comparer.</param>
internal sealed class ValueDraw(Release release, int seed, bool isSample)
{
    private const int DepthMax = 5;

    private readonly Random _random = new(seed);

    internal static Value? InitialOf(Release release, Field field) =>
        new ValueDraw(release, field.Initializer!.Value, isSample: false).Of(field.Type, 0, isZero: false);

    internal Instance Root() => Instance(release.Root, 0, isZero: false);

    /// <param name="isZero">Everything in the value is zero, empty or null, which looks like no data.</param>
    private Value? Of(TypeUse type, int depth, bool isZero)
    {
        isZero |= depth > DepthMax || _random.Next(isSample || type is not CollectionType ? 12 : 2) == 0;
        return type switch
        {
            { IsNullable: true } when isZero || _random.Next(4) == 0 => null,
            ScalarType scalar when isZero => scalar.Edges[0],
            _ when type == Scalars.Text && isSample && _random.Next(100) == 0 => Scalars.HalfPair,
            ScalarType scalar => _random.Pick(scalar.Edges),
            PairType pair => new Pair(Of(pair.First, depth + 1, isZero), Of(pair.Second, depth + 1, isZero)),
            CollectionType collection => Items(collection, depth + 1, isZero ? 0 : _random.Next(1, 5)),
            DeclaredType { Id: var id } when release[id].IsEnum => Chosen(release[id]),
            _ => Instance(release[((DeclaredType)type).Id], depth + 1, isZero),
        };
    }

    private Chosen Chosen(Declaration type)
    {
        Choice[] first = [.. type.Choices.OrderBy(static it => it.Id).Take(3)];
        int unnamed = isSample && _random.Next(10) == 0 ? 64 : 0;
        return new(
            type.Form == Form.Flags ? [.. first.Where(_ => _random.Next(2) == 0)]
                : unnamed == 0 ? [_random.Pick(first)!]
                : [],
            unnamed);
    }

    private Instance Instance(Declaration type, int depth, bool isZero)
    {
        type = _random.Pick(release.Types.Where(it => it.Base == type.Id).Take(2)) ?? type;
        return new(type, release.FieldsOf(type).OrderBy(static it => it.Id).ToDictionary(
            static it => it.Id,
            it => it.Initializer is not null && !isZero && _random.Next(6) == 0
                ? InitialOf(release, it)
                : Of(it.Type, depth, isZero)));
    }

    private Items Items(CollectionType type, int depth, int count)
    {
        Value?[] all = [.. Enumerable.Range(0, count).Select(_ => Of(type.Item, depth, isZero: false))];
        if (!type.IsKeyed)
        {
            return new(type, null, all);
        }

        // Two keys that another comparer would merge.
        if (type.Key == Scalars.Text && all is [var first, var second, ..] && _random.Next(2) == 0)
        {
            (all[0], all[1]) = (WithKey(first, Scalars.Text.Edges[1]), WithKey(second, Scalars.Text.Edges[2]));
        }

        CollectionType other = type with { Comparer = _random.Pick(TypeDraw.Comparers) };
        string? comparer = (isSample && _random.Next(3) == 0 && TypeDraw.IsValid(other) ? other : type).Comparer;
        return new(type, comparer, [.. all.DistinctBy(KeyOf)]);

        Value WithKey(Value? item, Scalar key) => type.IsMap ? (Pair)item! with { First = key } : key;

        // Keys that are objects may be equal in more ways than the model knows, so only one of them is kept.
        object KeyOf(Value? item) => (type.IsMap ? ((Pair)item!).First : item) switch
        {
            Scalar { Content: string text } when comparer is "OrdinalIgnoreCase" => text.ToUpperInvariant(),
            Scalar scalar => scalar.Content,
            Chosen chosen => (string.Concat(chosen.Choices.Select(static it => it.Name)), chosen.Unnamed),
            _ => "",
        };
    }
}
