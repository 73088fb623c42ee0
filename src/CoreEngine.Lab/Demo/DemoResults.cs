using System;
using System.Collections.Generic;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Cli.Demo;

/// <summary>Everything that the demonstration has measured, as its phases fill it in.</summary>
internal sealed class DemoResults
{
    /// <summary>Counts of the phase in which nothing was killed.</summary>
    internal ClientTotals? Steady { get; set; }

    internal TimeSpan SteadyTime { get; set; }

    internal List<FailoverWindow> Windows { get; } = [];

    /// <summary>Time from the killed leader's restart until it had all previously committed entries.</summary>
    internal TimeSpan CatchUp { get; set; }

    /// <summary>Entries that it had to catch up.</summary>
    internal ulong CatchUpEntries { get; set; }

    /// <summary>The replicas at the end, when nothing was in flight any more.</summary>
    internal IReadOnlyList<ReplicaView> Final { get; set; } = [];

    /// <summary>The report's lines about verified evidence and proofs.</summary>
    internal List<(string Label, string Text)> Evidence { get; } = [];

    /// <summary>The report's lines about the latency in each region.</summary>
    internal List<(string Label, string Text)> Regions { get; } = [];

    internal int FinalReads { get; set; }

    internal HistoryJudgement? Judgement { get; set; }

    /// <summary>The path of the merged history.</summary>
    internal string HistoryPath { get; set; } = string.Empty;
}
