using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Text.RegularExpressions;
using Xunit.Sdk;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>A check of the operator that has failed.</summary>
/// <param name="Facts">The steps and troubles since the last complete audit.</param>
/// <param name="Story">All that the operator did, and the end of the replicas' log.</param>
internal sealed record Finding(string Text, IReadOnlySet<string> Facts, string Story)
{
    /// <summary>The product's known faults. This list is the only place that excuses a finding: delete a row with its
    /// fault.</summary>
    internal static readonly KnownFault[] Expected =
    [
        new("hanging backup before a join", "is ready, but takes no change", "HungBackups", "Outage|Isolation"),
    ];

    /// <summary>The known fault that explains it, or null.</summary>
    internal KnownFault? Fault => Array.Find(Expected, fault => Regex.IsMatch(Text, fault.Pattern)
        && fault.Facts.All(choice => choice.Split('|').Any(Facts.Contains)));

    public override string ToString() => $"{Text} ({string.Join(", ", Facts.Order())})\n{Story}";
}

/// <param name="Pattern">Matches the finding's text.</param>
/// <param name="Facts">What must have happened before it. Each entry lists alternatives.</param>
internal sealed record KnownFault(string Name, string Pattern, params string[] Facts);

/// <summary>A finding after which the site cannot continue.</summary>
[SuppressMessage("Design", "CA1032", Justification = "it always has a finding")]
[SuppressMessage("Design", "CA1064", Justification = "only the operator catches it")]
internal sealed class FindingException(Finding finding) : XunitException(finding.ToString())
{
    internal Finding Finding => finding;
}
