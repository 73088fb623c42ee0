using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Typed.Codecs;

/// <summary>An <see cref="ObjectCodec{T}"/> of any type.</summary>
internal interface IObjectCodec
{
    /// <summary>The type has a member with <c>[NotStored]</c>, which a copy lacks.</summary>
    bool HasUnstoredField { get; }

    /// <summary>Whether a value can stand for its copy: it is immutable, and all that it holds is stored.</summary>
    /// <param name="isImmutable">A codec's check, which adds each object's codec to the set.</param>
    static bool IsLikeItsCopy(Func<HashSet<object>, bool> isImmutable)
    {
        HashSet<object> seen = [];
        return isImmutable(seen) && !seen.Any(static it => it is IObjectCodec { HasUnstoredField: true });
    }
}
