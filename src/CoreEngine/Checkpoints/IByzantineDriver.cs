using CoreEngine.Model.Signing;

namespace CoreEngine.Checkpoints;

/// <summary>What checkpoints need from the driver of a protocol that does not trust its peers.</summary>
internal interface IByzantineDriver
{
    /// <summary>The keys of the newest committed membership.</summary>
    KeyRing Ring { get; }

    /// <summary>Peers claim to have trimmed entries that this replica lacks.</summary>
    bool NeedsSnapshot { get; }
}
