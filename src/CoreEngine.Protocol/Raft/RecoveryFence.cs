using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Raft;

/// <summary>Ignores non-members after a <see cref="ForcedRecovery"/>, because they may be the lost replicas.</summary>
/// <remarks>
/// A member that was down has missed those that were added meanwhile, and one of them may lead. Its term proves
/// nothing, since a lost replica can adopt a term. So the member asks it to confirm that its configuration descends
/// from the same recovery and lists the member. The sequence field has that epoch, and the correlation the incarnation.
/// </remarks>
internal static class RecoveryFence
{
    internal static bool Admits(RaftState state, in MessageHeader header, Outputs outputs)
    {
        ulong epoch = state.Configuration.ForcedEpoch;
        if (epoch == 0 || state.Quorum.IndexOf(header.From) >= 0
            || header.Type is MessageType.FenceRequest or MessageType.FenceReply)
        {
            return true;
        }

        ulong history = HistoryTerms.IdOf(header.Term);
        if (history != HistoryTerms.IdOf(state.Term))
        {
            return false;
        }

        // A newcomer passes through configurations that list neither it nor its leader.
        bool isNewcomer = history != 0 && !state.Configuration.Lists(state.Options.Replica, state.Incarnation);
        if (isNewcomer || state.Unfenced?.Contains((header.From, epoch)) == true)
        {
            return true;
        }

        outputs.Send().Header = state.HeaderTo(MessageType.FenceRequest, header.From, epoch, state.Incarnation);
        return false;
    }

    internal static ReceiveResult OnRequest(RaftState state, in MessageHeader header, Outputs outputs)
    {
        if (header.ForcedEpoch != state.Configuration.ForcedEpoch
            || !state.Configuration.Lists(header.From, header.Incarnation))
        {
            return ReceiveResult.Stranger;
        }

        outputs.Send().Header =
            state.HeaderTo(MessageType.FenceReply, header.From, header.ForcedEpoch, header.Incarnation);
        return ReceiveResult.Accepted;
    }

    internal static ReceiveResult OnReply(RaftState state, in MessageHeader header)
    {
        if (header.ForcedEpoch != state.Configuration.ForcedEpoch || header.Incarnation != state.Incarnation)
        {
            return ReceiveResult.Stale;
        }

        HashSet<(uint, ulong)> unfenced = state.Unfenced ??= [];
        if (unfenced.Count == Limits.ReplicasMax)
        {
            unfenced.Clear();
        }

        _ = unfenced.Add((header.From, header.ForcedEpoch));
        return ReceiveResult.Accepted;
    }
}
