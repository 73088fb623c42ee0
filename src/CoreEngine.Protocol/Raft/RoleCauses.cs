using CoreEngine.Model;

namespace CoreEngine.Protocol.Raft;

/// <summary>Why a leadership ended.</summary>
internal enum StepDownCause : byte
{
    NewerTerm = 0,
    NoQuorum,
    Removed,
    LogDamaged,
    DiskFull,
    DiskStalled,
    DiskBehind,
    SlowFlush,
    EntriesStuck,
    Requested,
}

/// <summary>The reasons for a replica's latest changes of role, for the log.</summary>
/// <param name="StepDown">Why its last leadership ended.</param>
/// <param name="Successor">The replica that it last told to campaign in an earlier term, or 0.</param>
/// <param name="IsSuccessor">Whether the last leader told it to campaign in this term.</param>
/// <param name="IsLeaderLost">See <see cref="StallState.IsLeaderLost"/>.</param>
/// <param name="Vote">Its vote in this term, or 0.</param>
internal readonly record struct RoleCauses(
    StepDownCause StepDown, uint Successor, bool IsSuccessor, bool IsLeaderLost, uint Vote)
{
    internal static RoleCauses Of(RaftState state) => new(
        state.Stall.Cause,
        state.Transfer.Successor,
        state.Transfer.CampaignTerm == state.Term,
        state.Stall.IsLeaderLost,
        state.Vote);

    /// <summary>Records the cause of a step-down from the refusal that waiting reads get.</summary>
    internal static void RecordStepDown(RaftState state, RefusalCode code)
    {
        TransferState transfer = state.Transfer;
        bool isHandedOver = code == RefusalCode.NotLeader && LeaderTransfer.IsHolding(state) && transfer.IsSent;
        transfer.Successor = isHandedOver ? transfer.Target : 0;
        state.Stall.Cause = code switch
        {
            RefusalCode.NoQuorum => StepDownCause.NoQuorum,
            RefusalCode.LogDamaged => StepDownCause.LogDamaged,
            RefusalCode.LogFull => StepDownCause.DiskFull,
            RefusalCode.DiskStalled => StepDownCause.DiskStalled,
            _ when isHandedOver => transfer.Cause,
            _ => ConfigurationRule.MayCampaign(state) ? StepDownCause.NewerTerm : StepDownCause.Removed,
        };
    }
}
