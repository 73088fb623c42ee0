using System.Buffers.Binary;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Notifies a replica of its removal (Raft S29). It no longer receives appends, so it requests pre-votes, and a member
/// replies with a notice.
/// </summary>
internal static class Removal
{
    private const int NoticeBytes = 8;

    /// <summary>
    /// Sends the notice if a committed configuration excludes the candidate. Call it only if the candidate's log is
    /// behind ours; otherwise it may know a newer configuration (Raft S11).
    /// </summary>
    internal static void NotifyIfRemoved(RaftState state, uint replica, ulong incarnation, Outputs outputs)
    {
        Configuration configuration = state.Configuration;
        bool isMember = configuration.Find(replica) is { Incarnation: 0 } || configuration.Lists(replica, incarnation);
        if (isMember || configuration.Epoch == 0 || configuration.Epoch > state.CommitIndex)
        {
            return;
        }

        ref OutboundMessage message = ref Durability.Reply(state, outputs);
        message.Header = state.HeaderTo(MessageType.Removed, replica);
        BinaryPrimitives.WriteUInt64LittleEndian(message.Body, configuration.Epoch);
        message.BodyLength = NoticeBytes;
    }

    /// <summary>The epoch of the committed configuration that removed this replica, or 0.</summary>
    internal static ulong EpochOf(RaftState state) =>
        state.RemovedAt > state.ConfigEpoch ? state.RemovedAt
        : state.Self < 0 && state.ConfigEpoch <= ulong.Max(state.CommitIndex, state.RemovedAt) ? state.ConfigEpoch
        : 0;

    /// <summary>
    /// Handles a notice that a committed configuration excludes this replica. It stops campaigning until a newer
    /// configuration includes it.
    /// </summary>
    internal static ReceiveResult OnNotice(RaftState state, in Message message)
    {
        if (message.Body.Length != NoticeBytes)
        {
            return ReceiveResult.Malformed;
        }

        ulong epoch = BinaryPrimitives.ReadUInt64LittleEndian(message.Body);
        bool isAhead = epoch > state.ConfigEpoch || (epoch == state.ConfigEpoch && state.Self < 0);
        bool isNew = state.Role != Role.Leader && isAhead && epoch > state.RemovedAt;
        if (isNew)
        {
            state.RemovedAt = epoch;
            state.Role = Role.Follower;
        }

        return isNew ? ReceiveResult.Accepted : ReceiveResult.Stale;
    }
}
