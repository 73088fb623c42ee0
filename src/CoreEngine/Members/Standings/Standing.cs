namespace CoreEngine.Members.Standings;

/// <summary>A data directory's place in its cluster. Status pages print these names in lower case.</summary>
internal enum StandingKind
{
    /// <summary>It is empty and knows of no cluster, so it may help to bootstrap one.</summary>
    Forming,

    /// <summary>It knows of a cluster, and does not hold all that it should yet.</summary>
    Joining,

    Member,

    /// <summary>It is handing its documents over, in order to be retired.</summary>
    Leaving,

    /// <summary>The cluster continues without it.</summary>
    Outside,
}

/// <param name="Reason">What the replica waits for or what is wrong, with the remedy; null if nothing.</param>
internal sealed record Standing(StandingKind Kind, string? Reason)
{
    /// <summary>A replica whose application has stored nothing yet is forming, and waits for nothing.</summary>
    internal bool MayServe => this is { Kind: StandingKind.Member } or { Kind: StandingKind.Forming, Reason: null };

    internal string Name => System.Text.Json.JsonNamingPolicy.CamelCase.ConvertName($"{Kind}");
}
