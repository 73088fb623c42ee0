namespace CoreEngine.Protocol.HotStuff;

/// <summary>Why a message was dropped.</summary>
internal enum DropReason
{
    /// <summary>It was accepted.</summary>
    None,

    /// <summary>It does not parse, or breaks a protocol rule.</summary>
    Malformed,

    /// <summary>A signature or digest is wrong.</summary>
    Forged,

    /// <summary>It is a duplicate or belongs to another view. Honest peers send these too.</summary>
    Stale,

    /// <summary>The sender is not another member of this epoch.</summary>
    NonMember,

    /// <summary>The sender has used up its share of memory or CPU.</summary>
    OverBudget,
}
