using System.Collections.Generic;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>The first keys of a range.</summary>
/// <param name="Items">The keys and values, in order. There may be fewer than requested although more follow.</param>
/// <param name="Rest">The range to scan next, or null at the end.</param>
public sealed record ScanPage(IReadOnlyList<KeyValuePair<StoreKey, byte[]>> Items, KeyRange? Rest);
