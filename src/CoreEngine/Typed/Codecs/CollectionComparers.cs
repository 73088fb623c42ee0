using System;
using System.Collections.Generic;
using Comparers = (object Keys, object? Values);

namespace CoreEngine.Typed.Codecs;

/// <summary>Takes the comparers from a set or a dictionary, and builds one with them. Thread-safe.</summary>
/// <param name="isAmbiguous">See <see cref="ShapeComparer.IsAmbiguous"/>.</param>
internal sealed class CollectionComparers<T, TItem>(
    ComparerNames names, Func<T, Comparers> of, Func<List<TItem>, Comparers, T> create, bool isSorted, bool isAmbiguous)
{
    internal ComparerNames Names => names;

    internal string? NameOf(T value) => names.NameOf(of(value));

    internal T CreateLike(List<TItem> items, T model) => create(items, of(model));

    /// <param name="name">Null for the usual comparer.</param>
    internal T Create(List<TItem> items, string? name)
    {
        try
        {
            return create(items, name is null ? names.Usual : names.Find(name));
        }
        catch (InvalidCastException) when (name is not null)
        {
            throw ComparerNames.Unknown(name);
        }
    }

    internal ShapeComparer Describe(JsonUse use, bool isDeclared) =>
        new(names.UsualName ?? "", isSorted, use == JsonUse.Command ? [.. names.Known] : [])
        {
            IsDeclared = isDeclared,
            IsAmbiguous = isAmbiguous,
            IsOfInterface = typeof(T).IsInterface,
        };
}
