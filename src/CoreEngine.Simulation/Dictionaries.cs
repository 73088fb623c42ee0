using System.Collections.Generic;

namespace CoreEngine.Simulation;

internal static class Dictionaries
{
    /// <summary>The value of a key, which is created and added if the key is absent.</summary>
    internal static TValue GetOrAddNew<TKey, TValue>(this Dictionary<TKey, TValue> values, TKey key)
        where TKey : notnull
        where TValue : class, new()
    {
        if (!values.TryGetValue(key, out TValue? value))
        {
            value = new TValue();
            values.Add(key, value);
        }

        return value;
    }
}
