namespace CoreEngine.Protocol;

/// <summary>A core that can serve reads under a leader lease.</summary>
internal interface ILeaseHolder
{
    /// <summary>
    /// True when this replica may answer a read by its lease at a time of its own clock, not before the turn's.
    /// </summary>
    bool HoldsLease(long nowNs);
}
