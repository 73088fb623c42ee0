using System.Collections.Generic;

namespace CoreEngine.Recipes.Storage;

/// <summary>When the arrays of a table that drains are replaced by smaller ones.</summary>
internal static class Shrinking
{
    internal static bool IsSparse(int count, int capacity) => capacity > 16 && count < capacity / 4;

    internal static void ShrinkIfSparse<TElement, TPriority>(this PriorityQueue<TElement, TPriority> queue)
    {
        if (IsSparse(queue.Count, queue.Capacity))
        {
            queue.TrimExcess();
        }
    }
}
