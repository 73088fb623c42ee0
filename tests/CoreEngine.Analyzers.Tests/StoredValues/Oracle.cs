using System;
using System.Collections;
using System.Collections.Generic;
using System.ComponentModel;
using System.Globalization;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;

namespace CoreEngine.Analyzers.Tests.StoredValues;

/// <summary>Compares an object of the later release with the model of what the earlier one sent, by reflection.
/// </summary>
internal sealed class Oracle(Release before, Release after, Route route)
{
    /// <returns>The first difference with its path, or null.</returns>
    internal string? Compare(Instance sent, object? got) =>
        got is null ? "the result is null" : CompareFields(sent, after.Root, got);

    private static object? Read(object owner, string name) =>
        owner.GetType().GetProperty(name) is { } property ? property.GetValue(owner)
        : owner.GetType().GetField(name)?.GetValue(owner);

    private static bool IsDefault(object? value) => value is null || (value.GetType().IsValueType
        && value.Equals(RuntimeHelpers.GetUninitializedObject(value.GetType())));

    private static bool IsBlank(Value? value) => value switch
    {
        Scalar scalar => IsDefault(scalar.Content),
        Pair pair => IsBlank(pair.First) && IsBlank(pair.Second),
        Instance instance => instance.Fields.Values.All(IsBlank),
        _ => value is null or Items { All: [] } or Chosen { Choices: [], Unnamed: 0 },
    };

    /// <summary>Where no types are recorded, text converts in any spelling that the new type parses.</summary>
    private static bool IsParsed(string text, object got) => got is not (string or byte[] or DateTime)
        && TypeDescriptor.GetConverter(got).ConvertFromInvariantString(text)!.Equals(got);

    private static string? Unless(bool isSame, object? sent, object? got) =>
        isSame ? null : $": {sent ?? "null"} came back as {(got is null ? "null" : Scalars.TextOf(got))}";

    /// <summary>For strings, a hash table's default is the ordinal comparer.</summary>
    private static bool Has(object collection, string? comparer) =>
        (Read(collection, "Comparer") ?? Read(collection, "KeyComparer")) is var own
        && (own is StringComparer ? own : StringComparer.Ordinal)
            .Equals(typeof(StringComparer).GetProperty(comparer ?? "Ordinal")!.GetValue(null));

    private static IEnumerable<string> ComparersIn(Release release) =>
        Regex.Matches(new Source(release).Library + new Source(release).Application([]), @"StringComparer\.\w+")
            .Select(static it => it.Value).Order();

    private static IEnumerable<Value?> ValuesOf(Field field, Value? within) => within switch
    {
        Pair pair => [.. ValuesOf(field, pair.First), .. ValuesOf(field, pair.Second)],
        Instance owner => owner.Fields.SelectMany(it => it.Key == field.Id
            ? ValuesOf(field, it.Value).Prepend(it.Value)
            : ValuesOf(field, it.Value)),
        _ => [],
    };

    private string? Compare(Value? sent, TypeUse type, object? got) => (sent, type) switch
    {
        _ when sent is null || got is null || Read(got, "IsDefault") is true =>
            Unless(sent is null && IsDefault(got), (sent as Scalar)?.Source ?? sent?.GetType().Name, got),
        (Scalar { Content: string text }, _) when route is Route.CachedReply or Route.Store && IsParsed(text, got) =>
            null,
        (Scalar scalar, _) => Unless(Scalars.AreSame(scalar.Content, got), scalar.Source, got),
        (Chosen chosen, _) => CompareChoices(chosen, type, got),
        (Pair pair, PairType parts) => Compare(pair.First, parts.First, Read(got, "Item1") ?? Read(got, "Key"))
            ?? Compare(pair.Second, parts.Second, Read(got, "Item2") ?? Read(got, "Value")),
        (Items items, CollectionType collection) => CompareItems(items, collection, got),
        (Instance instance, DeclaredType) when after.Types.Find(it => it.Id == instance.Type.Id) is { } declared =>
            Unless(got.GetType().Name == declared.Name, declared.Name, got) ?? CompareFields(instance, declared, got),
        _ => Unless(false, sent.GetType().Name, got),
    };

    private string? CompareChoices(Chosen sent, TypeUse type, object got)
    {
        IEnumerable<string> parts = sent.Choices.Select(static it => it.Name);
        string name = string.Join(", ", sent.HasNumber ? [.. parts, $"{sent.Unnamed}"] : parts);
        return Unless(
            type is DeclaredType { Id: var id }
                ? sent.Choices.Aggregate((int?)sent.Unnamed, (sum, it) => sum + after[id].NumberOf(it.Id))
                    == Convert.ToInt32(got, CultureInfo.InvariantCulture)
                : Scalars.AreSame(name, got),
            name,
            got);
    }

    /// <summary>A release that declares another comparer may get that one. So may a reply, from any of its code.
    /// </summary>
    private bool LosesComparer(Items sent, CollectionType type, object got) =>
        sent.Type.IsKeyed && type.IsKeyed && !Has(got, sent.Comparer)
        && !(type.Comparer != sent.Type.Comparer && Has(got, type.Comparer))
        && (route != Route.CachedReply || ComparersIn(before).SequenceEqual(ComparersIn(after)));

    private string? CompareItems(Items sent, CollectionType type, object got)
    {
        List<object?> rest = [.. ((IEnumerable)got).Cast<object?>()];
        if (LosesComparer(sent, type, got))
        {
            return $": the comparer {sent.Comparer ?? "by default"} is lost";
        }

        if (rest.Count != sent.All.Length)
        {
            return $": {sent.All.Length} items came back as {rest.Count}";
        }

        foreach (Value? item in sent.All)
        {
            int at = sent.Type.IsOrdered && type.IsOrdered ? 0 : Find(item);
            if (Compare(item, type.Item, rest[at]) is { } difference)
            {
                return $"[]{difference}";
            }

            rest.RemoveAt(at);
        }

        return null;

        // A key that is read as another type matches every key, so the whole entry is tried first.
        int Find(Value? item) => rest.FindIndex(it => Compare(item, type.Item, it) is null) is >= 0 and var whole
            ? whole
            : int.Max(0, rest.FindIndex(it => HasKeyOf(item, it)));

        bool HasKeyOf(Value? item, object? other) =>
            type.IsMap && item is Pair entry && Compare(entry.First, type.Key!, Read(other!, "Key")) is null;
    }

    private string? CompareFields(Instance sent, Declaration type, object got)
    {
        Field[] old = [.. before.FieldsOf(sent.Type)], now = [.. after.FieldsOf(type)];
        bool isParameter = type == after.Root && route is Route.Log or Route.RollingUpgrade;
        IEnumerable<string> changed =
            from field in now
            let difference = old.Any(it => it.Id == field.Id)
                ? Compare(sent.Fields[field.Id], field.Type, Read(got, field.Name))
                : CompareAdded(field, sent, Read(got, field.Name), isParameter)
            where difference is not null
            select $".{field.Name}{difference}";

        // A reply may come from a later release, so the manual lets it lose members.
        IEnumerable<string> lost =
            from field in old
            where route != Route.CachedReply && !now.Any(it => it.Id == field.Id)
            where HasData(field, sent.Fields[field.Id], isParameter)
            select $".{field.Name}: its data is dropped";
        return changed.Concat(lost).FirstOrDefault();
    }

    private string? CompareAdded(Field field, Instance sent, object? got, bool isParameter)
    {
        var within = new Oracle(after, after, route);
        return InInitialState(after, field).Any(it => within.Compare(it, field.Type, got) is null) ? null
            : field.CopyOf is { } source ? Compare(sent.Fields[source.Id], field.Type, got)
            : (isParameter ? field.HasConstant : field.IsInitialized)
                ? within.Compare(ValueDraw.InitialOf(after, field), field.Type, got)
            : Unless(isParameter ? got is null && field.Type.IsNullable : IsDefault(got), "no value", got);
    }

    /// <summary>Whether the earlier release would notice that the member is missing.</summary>
    private bool HasData(Field field, Value? value, bool isParameter)
    {
        bool Is(Value? other) => new Source(before).Of(value, field.Type) == new Source(before).Of(other, field.Type);
        bool isZero = IsBlank(value) || (value is Chosen { Choices: [var only], Unnamed: 0 }
            && before[((DeclaredType)field.Type).Id].NumberOf(only.Id) == 0);
        bool hasInitial = isParameter ? field.HasConstant : field.IsInitialized;
        return !(hasInitial ? Is(ValueDraw.InitialOf(before, field)) : isZero)
            && !InInitialState(before, field).Any(Is);
    }

    /// <summary>A nested member's values in the objects with which the replicated class starts.</summary>
    private IEnumerable<Value?> InInitialState(Release release, Field field) => release.Root.Fields
        .Where(it => route == Route.Snapshot && it.IsInitialized)
        .SelectMany(it => ValuesOf(field, ValueDraw.InitialOf(release, it)));
}
