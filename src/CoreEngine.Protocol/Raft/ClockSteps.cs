using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>Logs each forward step of the leader's time, before any command that has the new time. Otherwise that
/// command would expire the idempotency keys, and a retry would run again.</summary>
/// <remarks>If the entry is lost, a new term follows, which the <see cref="KeyClock"/> also treats as a step. A mutable
/// value: keep it in one field.</remarks>
internal struct ClockSteps
{
    private const int BatchBytes = ProposalReader.HeaderBytes + EntryIdentity.BytesMax;

    /// <summary>The <see cref="LogTime.JumpedAtNs"/> of the last step that was logged.</summary>
    private long _reportedAtNs;

    /// <returns>Null if proposals may follow; otherwise why the step could not be logged.</returns>
    internal ProposeResult? Report(RaftState state, in LogTime time, Outputs outputs)
    {
        if (time.JumpedAtNs == _reportedAtNs || state.Configuration.Level < FeatureLevels.Secrets)
        {
            return null;
        }

        Span<byte> batch = stackalloc byte[BatchBytes];
        ProposalReader.Write(batch, default, KeyClock.Entry, default);
        ProposeResult result = Replication.Propose(state, new ProposalReader(batch), outputs);
        if (result.Accepted == 0)
        {
            return result;
        }

        _reportedAtNs = time.JumpedAtNs;
        return null;
    }
}
