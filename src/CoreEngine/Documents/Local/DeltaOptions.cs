using System;

namespace CoreEngine;

/// <summary>How <see cref="Document.ImportAsync"/> treats a client's changes.</summary>
[Flags]
public enum DeltaOptions
{
    /// <summary>Only a delta that changes a counter or a custom object is ordered by the control group.</summary>
    None = 0,

    /// <summary>Orders every delta. Two replicas that cannot reach each other then never both apply a change, but the
    /// import needs a majority.</summary>
    InOrder = 1,

    /// <summary>Applies changes that are too old for the replica to know whether it has applied them before.</summary>
    AcceptExpired = 2,

    /// <summary>Applies changes to counters without a majority. They count twice if another replica imports them too
    /// before it has heard from this one.</summary>
    CountLocally = 4,
}
