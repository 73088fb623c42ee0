namespace CoreEngine.Apply;

/// <summary>Holds back a batch that has run, until its results are known to be the group's.</summary>
/// <remarks>Meanwhile the batch does not count as applied, so no caller, query, feed or snapshot sees it.</remarks>
internal interface IResultGate
{
    /// <summary>The next batch may be held, which only a worker's copy allows.</summary>
    bool MayHold { get; }

    /// <summary>The held transaction waits for a quorum, and may give way to queries.</summary>
    bool AwaitsQuorum { get; }

    /// <summary>A job is about to start.</summary>
    void Starting();

    /// <summary>Asked in each turn while a database waits.</summary>
    Ruling Decide(HeldTransaction held);

    /// <summary>Asked in each turn, until it returns true or has paused the replica.</summary>
    bool TryRelease(ulong first, ulong last);
}
