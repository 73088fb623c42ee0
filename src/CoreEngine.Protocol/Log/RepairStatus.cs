using System.Globalization;

namespace CoreEngine.Protocol.Log;

/// <summary>The progress of log repair, for status reports.</summary>
/// <param name="First">The first index of the hole being repaired; 0 if there is none.</param>
/// <param name="Holes">The number of unreadable ranges.</param>
/// <param name="PossibleLoss">The state that may have been lost without a trace.</param>
/// <param name="Corrupt">The number of peers whose copy of the hole is corrupt too.</param>
/// <param name="NeverHad">The number of peers with other entries, or none, at those indexes.</param>
/// <param name="Trimmed">The number of peers that have trimmed those entries.</param>
/// <param name="IsStuck">Whether every peer has replied that it cannot supply them.</param>
/// <param name="IsUnavailable">Like <paramref name="IsStuck"/>, but ignoring peers that do not reply.</param>
internal readonly record struct RepairStatus(
    ulong First,
    ulong Last,
    ulong Term,
    int Holes,
    StateLoss PossibleLoss,
    int Corrupt,
    int NeverHad,
    int Trimmed,
    bool IsStuck,
    bool IsUnavailable)
{
    internal bool IsIntact => First == 0 && PossibleLoss == StateLoss.None;

    public override string ToString()
    {
        if (IsIntact)
        {
            return "the log is intact";
        }

        string peers = !IsStuck ? "requesting them from peers" : string.Create(
            CultureInfo.InvariantCulture,
            $"no other replica can supply them ({Corrupt} lost them too, {NeverHad} never had them, {Trimmed} keep "
            + $"them in a snapshot only)");
        string lost = First == 0 ? "acknowledged state may be lost" : string.Create(
            CultureInfo.InvariantCulture, $"entries {First}..{Last} of term {Term} are corrupt here; {peers}");
        string limits =
            (PossibleLoss & StateLoss.Vote) != 0
            ? "does not vote, lead or follow until every member has reported its term. If that does not end although "
                + "the others have a leader, replace this replica"
            : PossibleLoss != StateLoss.None ? "does not vote or lead until a leader has confirmed the end of the log"
            : "votes as if its log were intact and cannot lead";
        return $"{lost}; this replica {limits}";
    }
}
