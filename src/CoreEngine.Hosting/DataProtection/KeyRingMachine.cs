using System.Collections.Immutable;

namespace CoreEngine.Hosting.DataProtection;

/// <summary>Adds or removes the XML of a key or revocation. Repeating it has no further effect.</summary>
internal sealed record KeyRingChange(string Xml, bool IsRemoval);

/// <summary>The elements of a key ring.</summary>
/// <remarks>Every release stores the state as a bare array, and the command without a name.</remarks>
[Replicated(Deterministic = true)]
internal sealed partial class KeyRingMachine
{
    internal const int MaxElements = 4096;

    /// <summary>Its callers block threads of the pool, so it must not wait for one.</summary>
    public override bool InlineSafe => true;

    [StoredAs("")]
    internal ImmutableList<string> Elements { get; private set; } = [];

    /// <summary>A full memory budget lets it pass: the ring is bounded, and nobody can sign in once its keys have
    /// expired.</summary>
    /// <returns>Whether the ring changed.</returns>
    [Command(FreesMemory = true), StoredAs("")]
    internal bool Change(string xml, bool isRemoval)
    {
        bool isPresent = Elements.Contains(xml);
        if (isPresent != isRemoval)
        {
            return false;
        }

        if (!isRemoval && Elements.Count >= MaxElements)
        {
            throw new CommandRejectedException($"The key ring is at its limit of {MaxElements} keys and revocations. "
                + "Delete expired keys with XmlKeyManager.DeleteKeys.");
        }

        Elements = isRemoval ? Elements.Remove(xml) : Elements.Add(xml);
        return true;
    }
}
