using System.Collections.Immutable;

namespace CoreEngine.Hosting.DataProtection;

/// <summary>This instance's copy of a key ring, and the way to its group. Thread-safe.</summary>
/// <remarks>The framework's interface is synchronous, so calls block, for a bounded time. Once a call has found no
/// quorum, later ones stop waiting, or they would occupy the thread pool.</remarks>
internal interface IKeyStore
{
    string Name { get; }

    /// <summary>Each change is a new object.</summary>
    ImmutableList<string> Elements { get; }

    /// <summary>Whether <see cref="Elements"/> may be used without a quorum.</summary>
    bool HasLoaded { get; }

    /// <summary>Why the last call found no quorum, or null if there has been a sign of one since.</summary>
    string? OutageCause { get; }

    /// <summary>Brings <see cref="Elements"/> up to date.</summary>
    /// <returns>Why no quorum has answered, or null.</returns>
    string? TryCatchUp();

    /// <exception cref="System.IO.IOException">The change was refused, or may not have taken effect.</exception>
    void Commit(KeyRingChange change);
}
