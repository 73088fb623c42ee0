namespace CoreEngine.Protocol.Crdt.Reconciliation;

/// <summary>The status of a <see cref="SketchDecoder"/>.</summary>
internal enum SketchResult : byte
{
    /// <summary>More symbols are needed.</summary>
    More,

    /// <summary>The whole difference is known.</summary>
    Complete,

    /// <summary>
    /// The symbols are inconsistent: corrupt, forged or made with another seed. The caller falls back to comparing
    /// ranges (<see cref="RangePage"/>).
    /// </summary>
    Contradiction,

    /// <summary>The difference exceeds the budget, and comparing ranges is cheaper.</summary>
    OverBudget,
}
