using System.Collections.Generic;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Protocol.Releases;

/// <summary>What the latest comparison says about one replica's state.</summary>
internal enum StateVerdict : byte
{
    /// <summary>Too few replicas have reported.</summary>
    Open,

    /// <summary>The states differ, and the voters that could decide have not reported. They may never report.</summary>
    Undecided,

    /// <summary>A majority has this state, and any replica that differs has diverged.</summary>
    Confirmed,

    /// <summary>The states differ, and nothing shows which is right.</summary>
    Disputed,

    /// <summary>A majority that can be trusted has another state.</summary>
    Diverged,
}

/// <summary>Decides from the reports of a comparison whether a replica has diverged.</summary>
/// <remarks>A majority can be wrong together, and stopping the one replica that is right would hide the only correct
/// copy. So it does not count if the difference may be older than strict mode, or if all of it has changed to another
/// release since the dissenter last did.</remarks>
internal static class VerdictRule
{
    internal static StateVerdict Decide(ReleaseLedger ledger, Configuration members, uint replica)
    {
        if (ledger.Find(replica) is not { Report: { } own } self)
        {
            return StateVerdict.Open;
        }

        List<LedgerMember> reported = Reported(ledger, members, out int voters);
        List<LedgerMember> dissenters = reported.FindAll(other => other.Report!.DiffersFrom(own));
        if (Majority(reported, voters) is not { } majority)
        {
            // An unconfirmed copy outvotes nobody, but counts if nobody differs.
            bool areMost = 2 * reported.FindAll(other => other.Report!.Format == own.Format).Count > voters;
            return dissenters.Count == 0 ? (areMost ? StateVerdict.Confirmed : StateVerdict.Open)
                : reported.Count < voters ? StateVerdict.Undecided
                : StateVerdict.Disputed;
        }

        if (majority[0].Report!.DiffersFrom(own))
        {
            return Outweighs(ledger, majority, self) ? StateVerdict.Diverged : StateVerdict.Disputed;
        }

        return dissenters.TrueForAll(other => Outweighs(ledger, majority, other))
            ? StateVerdict.Confirmed
            : StateVerdict.Disputed;
    }

    /// <summary>The report that most voters share, or null.</summary>
    internal static StateReport? MajorityReport(ReleaseLedger ledger, Configuration members) =>
        Majority(Reported(ledger, members, out int voters), voters)?[0].Report;

    /// <summary>Whether all voters have a state, or a majority has it without counting unconfirmed copies.</summary>
    internal static bool ConfirmsCopy(ReleaseLedger ledger, Configuration members, StateReport state)
    {
        List<LedgerMember> equal = Reported(ledger, members, out int voters)
            .FindAll(other => other.Report!.Format == state.Format && !other.Report.DiffersFrom(state));
        return equal.Count == voters || 2 * equal.FindAll(static other => other.Report!.IsConclusive).Count > voters;
    }

    /// <summary>The voters that have not reported a state; none if a majority has.</summary>
    internal static List<uint> MissingConfirmations(ReleaseLedger ledger, Configuration members, StateReport state)
    {
        List<uint> missing = [];
        int voters = 0;
        foreach (ConfigurationMember member in members.Members)
        {
            voters += member.MayLead ? 1 : 0;
            if (member.MayLead && ledger.Find(member.Replica)?.Report?.DiffersFrom(state) != false)
            {
                missing.Add(member.Replica);
            }
        }

        return 2 * missing.Count < voters ? [] : missing;
    }

    private static List<LedgerMember> Reported(ReleaseLedger ledger, Configuration members, out int voters)
    {
        List<LedgerMember> reported = [];
        voters = 0;
        foreach (ConfigurationMember member in members.Members)
        {
            voters += member.MayLead ? 1 : 0;
            if (member.MayLead && ledger.Find(member.Replica) is { Report: not null } found)
            {
                reported.Add(found);
            }
        }

        return reported;
    }

    private static List<LedgerMember>? Majority(List<LedgerMember> reported, int voters)
    {
        foreach (LedgerMember candidate in reported)
        {
            List<LedgerMember> equal = reported.FindAll(other => other.Report == candidate.Report);
            if (2 * equal.Count > voters)
            {
                return equal;
            }
        }

        return null;
    }

    private static bool Outweighs(ReleaseLedger ledger, List<LedgerMember> majority, LedgerMember dissenter)
    {
        StateReport agreed = majority[0].Report!;
        bool isConclusive = agreed.IsConclusive || agreed.Digest != dissenter.Report!.Digest;
        bool isNewer = majority.TrueForAll(
            member => member.ChangedAt > dissenter.ChangedAt && member.Release.Build != dissenter.Release.Build);
        return isConclusive && !isNewer && !ledger.IsUnverified;
    }
}
