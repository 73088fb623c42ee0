using System;
using System.Buffers;
using System.Text.Unicode;

namespace CoreEngine.Recipes.Locks;

/// <summary>The bounds of a lock table. All replicas must agree on them, so they are not options.</summary>
internal static class LockLimits
{
    internal const int SessionsMax = 16_384;

    /// <summary>Holders and waiters of all locks together.</summary>
    internal const int RequestsMax = 16_384;

    internal const int NameBytesMax = 256;
    internal const int LeaseMsMin = 1000;
    internal const int LeaseMsMax = 3_600_000;

    internal static bool IsName(string name)
    {
        Span<byte> bytes = stackalloc byte[NameBytesMax];
        return name.Length > 0
            && Utf8.FromUtf16(name, bytes, out _, out _, replaceInvalidSequences: false) == OperationStatus.Done;
    }
}
