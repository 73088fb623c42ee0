using CoreEngine.Model;

namespace CoreEngine.Protocol.Log;

/// <summary>
/// A reader can continue from the log only if it has all trimmed entries; otherwise it needs a snapshot.
/// </summary>
internal static class TrimBoundary
{
    /// <summary>Refuses with BelowTrim if the reader's last index is below the trimmed index.</summary>
    internal static Refusal Validate(ulong held, ulong trimmed) =>
        held >= trimmed ? default : new Refusal(RefusalCode.BelowTrim, held, trimmed);
}
