using System.Collections.Generic;

namespace CoreEngine;

/// <summary>Consecutive items of a set, fields or map, sorted by the bytes of their keys.</summary>
/// <remarks>Each page is a read of its own. A scan returns every item that exists throughout it exactly once; items
/// that are added or removed meanwhile may be missing.</remarks>
/// <typeparam name="T">The type of an item.</typeparam>
public sealed class DocumentPage<T>
{
    internal DocumentPage(IReadOnlyList<T> items, string? next) => (Items, Next) = (items, next);

    /// <summary>The items. There are fewer than requested on the last page, or once they reach 1 MiB.</summary>
    public IReadOnlyList<T> Items { get; }

    /// <summary>The cursor for the next page, or null if this is the last. It is safe in a URL, holds no resources, and
    /// works at any replica and after a restart.</summary>
    public string? Next { get; }
}
