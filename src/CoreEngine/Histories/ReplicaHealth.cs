using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Members.Standings;

namespace CoreEngine.Histories;

/// <summary>A replica's findings at one moment, and the facts that reports print beside them.</summary>
internal sealed record ReplicaHealth(
    Finding[] Findings, Standing Standing, IReadOnlyList<ReplicaStatus> Peers, int? FaultTolerance, ZoneHealth Zones)
{
    /// <summary>It counts only if the histories were probed.</summary>
    internal bool IsReady => Array.TrueForAll(Findings, static it => it.Serves);

    internal string[] Causes => CausesOf(static _ => true);

    internal string[] CausesOf(Func<Finding, bool> filter) =>
        [.. Findings.Where(filter).Select(static it => it.Cause).OfType<string>().Distinct()];
}
