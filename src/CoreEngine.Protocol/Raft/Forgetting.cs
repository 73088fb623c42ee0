using System.Buffers.Binary;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// A replica whose medium holds less than it has acknowledged, and which cannot know: its directory was replaced by an
/// older copy. Its leader knows, and says so.
/// </summary>
/// <remarks>
/// From then on it is treated as one that recovery found damaged without a trace of what is missing (see
/// <see cref="Claims"/>): it gives no vote before the others have told their terms and a leader's log was copied. Where
/// the leader has changed since the copy came back nobody knows; then it is taken for one that lagged. That is why a
/// directory is not to be restored from a backup: add a new replica instead.
/// </remarks>
internal static class Forgetting
{
    private const int NoticeBytes = 8;

    /// <summary>A member has refused what follows right behind its last acknowledgement: it is told up to where that
    /// went. An answer that comes late costs a message.</summary>
    internal static void TellIfForgotten(RaftState state, int place, in AppendReplyBody body, Outputs outputs)
    {
        Progress peer = state.Peers[place];
        bool isAsked = peer.State == ProgressState.Probe && peer.Match > 0 && peer.Next == peer.Match + 1;
        if (isAsked && body.RejectedPrev == peer.Match && body.HintIndex < peer.Match)
        {
            ref OutboundMessage message = ref outputs.Send();
            message.Header = state.HeaderTo(MessageType.Forgotten, place, peer.Match);
            BinaryPrimitives.WriteUInt64LittleEndian(message.Body, body.Incarnation);
            message.BodyLength = NoticeBytes;
        }
    }

    /// <summary>Our leader says what we have acknowledged to it. In its own term nothing of that is ever truncated, so
    /// what is missing here was lost.</summary>
    internal static ReceiveResult OnNotice(RaftState state, in Message message)
    {
        if (message.Body.Length != NoticeBytes)
        {
            return ReceiveResult.Malformed;
        }

        MessageHeader header = message.Header;
        bool isOurs = BinaryPrimitives.ReadUInt64LittleEndian(message.Body) == state.Options.Incarnation;
        bool isNews = isOurs && header.Term == state.Term && header.From == state.Leader
            && state.Role == Role.Follower && header.Sequence > state.LastIndex
            && state.Repair.Doubt == StateLoss.None;
        if (isNews)
        {
            state.Repair.Doubt = StateLoss.Log | StateLoss.Vote;
            state.Repair.TermsHeard = 0;
            state.Repair.TermMax = 0;
            state.Repair.SettleTerm = 0;
            state.Repair.DeadlineNs = state.NowNs;
        }

        return isNews ? ReceiveResult.Accepted : ReceiveResult.Stale;
    }
}
