using CoreEngine.Model;

namespace CoreEngine.Protocol.Sessions;

/// <summary>The session ID that clients keep. The table's own ID is a log index, which each history uses again.
/// </summary>
/// <remarks>Bit 52, then 16 bits of the history's ID, then the low 36 bits of the index, so that JavaScript holds it
/// exactly. A number without bit 52 is a plain index, as older releases issue and expect it. The table keeps the
/// upper 17 bits as the position at which the session's replies start, which every snapshot format stores.</remarks>
internal static class SessionNumber
{
    /// <summary>Set in the first field of an opening entry whose number names the history.</summary>
    internal const ulong OpenFlag = 2;

    private const int ReplyPositionBits = 45;
    private const int IndexBits = 36;
    private const ulong IndexMask = (1UL << IndexBits) - 1;
    private const ulong Flag = 1UL << 52;

    /// <summary>How far a replica may lag behind a session's opening.</summary>
    private const ulong LagEntriesMax = 1UL << 32;

    internal static ulong Of(ulong index, ulong term) =>
        Flag | ((HistoryTerms.IdOf(term) & ushort.MaxValue) << IndexBits) | (index & IndexMask);

    /// <summary>The latest index that a number can stand for.</summary>
    internal static ulong IndexOf(ulong number, ulong lastIndex)
    {
        ulong ceiling = ulong.Max(lastIndex + LagEntriesMax, IndexMask);
        return number < Flag ? number : ceiling - (unchecked(ceiling - number) & IndexMask);
    }

    internal static ulong FirstReplyPosition(ulong term) => Of(0, term) >> IndexBits << ReplyPositionBits;

    /// <summary>The bits of a session's reply position that a snapshot must keep.</summary>
    internal static ulong HistoryPartOf(ulong position) => position >> ReplyPositionBits << ReplyPositionBits;

    /// <summary>The number that the session's client was given.</summary>
    internal static ulong Of(ClientSession session) => session.Replies.Tail >> ReplyPositionBits is var upper and not 0
        ? (upper << IndexBits) | (session.Id & IndexMask)
        : session.Id;
}
