using System.Globalization;

namespace CoreEngine.Protocol.Log;

/// <summary>How a repair stands, for people.</summary>
/// <param name="First">First entry that cannot be read; 0 when all can.</param>
/// <param name="Last">Last of the same hole.</param>
/// <param name="Term">Their term.</param>
/// <param name="Holes">How many such ranges there are.</param>
/// <param name="Doubt">What not even the names are known of.</param>
/// <param name="Damaged">Peers that claim them too and cannot read them either.</param>
/// <param name="NeverHad">Peers whose logs hold other entries there, or none.</param>
/// <param name="Trimmed">Peers that have trimmed them: a snapshot holds what they did.</param>
/// <param name="IsStuck">Every peer was asked, and none can give them.</param>
/// <param name="IsGivenUp">The same of those that answer.</param>
internal readonly record struct RepairStatus(
    ulong First,
    ulong Last,
    ulong Term,
    int Holes,
    StateLoss Doubt,
    int Damaged,
    int NeverHad,
    int Trimmed,
    bool IsStuck,
    bool IsGivenUp)
{
    /// <summary>Nothing is missing.</summary>
    internal bool IsWhole => First == 0 && Doubt == StateLoss.None;

    public override string ToString()
    {
        if (IsWhole)
        {
            return "the log is intact";
        }

        string lost = First == 0 ? "no entry is known to be lost" : string.Create(
            CultureInfo.InvariantCulture, $"entries {First}..{Last} of term {Term} are corrupt here");
        string peers = !IsStuck ? "requesting them from peers" : string.Create(
            CultureInfo.InvariantCulture,
            $"no other replica can supply them ({Damaged} lost them too, {NeverHad} never had them, {Trimmed} keep "
            + $"them in a snapshot only)");
        string doubt = (Doubt & StateLoss.Vote) != 0 ? "; follows no leader until every voter has reported its term"
            : Doubt != StateLoss.None ? "; does not vote until a leader has confirmed the end of the log"
            : string.Empty;
        return $"{lost}; {peers}{doubt}; this replica votes as if its log were intact and cannot lead";
    }
}
