using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Releases;

namespace CoreEngine.Fuzz.Targets;

/// <summary>The entries and the snapshot section of the release ledger.</summary>
internal static class ReleaseTargets
{
    private const ulong NextIndex = 100;

    private static readonly ReleaseEntry[] History =
    [
        new(ReleaseAction.Activate, 1),
        new(ReleaseAction.Announce, 1) { Release = new(7, 2, 11, [1, 2, 3]) },
        new(ReleaseAction.Announce, 2) { Release = new(8, 2, 11, []) },
        new(ReleaseAction.Raise, 1, Value: 2),
        new(ReleaseAction.Compare, 2),
        new(ReleaseAction.Report, 1, Basis: 5, Value: 3) { Report = new(3, 1, 4, IsConclusive: true) },
        new(ReleaseAction.SetSecret, 1) { Secret = new byte[ReleaseEntry.SecretBytes] },
    ];

    internal static IEnumerable<Target> List =>
    [
        new("release-ledger", Restore, [Open().Capture().ToArray()]),
        new("release-entry", Execute, Array.ConvertAll(History, static entry => entry.ToBytes().ToArray())),
    ];

    private static bool Restore(ReadOnlySpan<byte> bytes)
    {
        if (ReleaseLedger.Read(bytes) is not { } ledger)
        {
            return false;
        }

        Invariant.Holds(bytes.SequenceEqual(ledger.Capture().Span));
        _ = VerdictRule.Decide(ledger, Configuration.OfVoters([1, 2, 3]), 1);
        return true;
    }

    private static bool Execute(ReadOnlySpan<byte> bytes)
    {
        if (ReleaseEntry.Read(bytes) is not { } entry)
        {
            return false;
        }

        ReleaseLedger ledger = Open();
        if (ledger.Accepts(entry))
        {
            ledger.Execute(entry, NextIndex);
        }

        Invariant.Holds(ledger.Version >= 2);
        Invariant.Holds(Restore(ledger.Capture().Span));
        return true;
    }

    private static ReleaseLedger Open()
    {
        var ledger = new ReleaseLedger();
        for (int i = 0; i < History.Length; i++)
        {
            ledger.Execute(History[i], (ulong)i + 1);
        }

        return ledger;
    }
}
