namespace CoreEngine.Protocol;

/// <summary>A core that can serve reads under a leader lease.</summary>
internal interface ILeaseHolder
{
    /// <summary>Whether a lease read is allowed at a monotonic time, which must not be before this turn's.</summary>
    bool HoldsLease(long nowNs);
}
