using System.Buffers.Binary;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Detects a replica that has lost acknowledged entries because its data directory was replaced by an older copy. The
/// replica cannot notice this itself, so its leader notifies it.
/// </summary>
/// <remarks>
/// The replica then assumes state loss (see <see cref="CorruptionRules"/>): it does not vote until it has learned the
/// other members' terms and caught up with a leader. The mark is persisted, but detection is best effort: if the leader
/// has changed since the rollback, the replica merely appears to lag. So never restore one replica's directory from a
/// copy; add a new replica instead.
/// </remarks>
internal static class RollbackDetection
{
    private const int NoticeBytes = 8;

    /// <summary>
    /// Sends a follower its match index if it rejects an append directly after that index. A delayed rejection only
    /// causes a needless notice.
    /// </summary>
    internal static void NotifyIfRolledBack(RaftState state, int member, in AppendReplyBody body, Outputs outputs)
    {
        Progress peer = state.Peers[member];
        bool isRequested = peer.State == ProgressState.Probe && peer.Match > 0 && peer.Next == peer.Match + 1;
        if (isRequested && body.RejectedPrev == peer.Match && body.HintIndex < peer.Match)
        {
            ref OutboundMessage message = ref outputs.Send();
            message.Header = state.HeaderTo(MessageType.Forgotten, member, peer.Match);
            BinaryPrimitives.WriteUInt64LittleEndian(message.Body, body.Incarnation);
            message.BodyLength = NoticeBytes;
        }
    }

    /// <summary>
    /// Assumes state loss if the log ends before the index acknowledged to this leader. A leader never truncates such
    /// entries in its own term.
    /// </summary>
    internal static ReceiveResult OnNotice(RaftState state, in Message message, Outputs outputs)
    {
        if (message.Body.Length != NoticeBytes)
        {
            return ReceiveResult.Malformed;
        }

        MessageHeader header = message.Header;
        bool isOurs = BinaryPrimitives.ReadUInt64LittleEndian(message.Body) == state.Incarnation;
        bool isNew = isOurs && header.Term == state.Term && header.From == state.Leader
            && state.Role == Role.Follower && header.LogIndex > state.LastIndex
            && state.Repair.PossibleLoss == StateLoss.None;
        if (isNew)
        {
            state.Repair.PossibleLoss = StateLoss.Log | StateLoss.Vote;
            state.Repair.TermsReported = 0;
            state.Repair.TermMax = 0;
            state.Repair.CatchUpTerm = 0;
            state.Repair.DeadlineNs = state.NowNs;
            outputs.Write(new PersistItem(PersistKind.StateLoss, state.NextTicket++, 0, 0, 0, 0, (ulong)StateLoss.All));
        }

        return isNew ? ReceiveResult.Accepted : ReceiveResult.Stale;
    }
}
