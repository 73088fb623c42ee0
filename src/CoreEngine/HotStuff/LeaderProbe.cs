using CoreEngine.Context;
using CoreEngine.IO;

namespace CoreEngine.HotStuff;

/// <summary>Tests a silent leader with an empty batch, because terms end only while work is pending.</summary>
/// <remarks>The usual timeout then replaces a dead leader. One that commits the batch is cleared for its term, so it
/// cannot make this replica look leaderless by withholding its status.</remarks>
internal sealed class LeaderProbe(GroupContext group, GroupLinks links, Consensus consensus, OwnBatches batches)
{
    /// <summary>The heartbeats that a leader gets to connect, if it starts just after the others.</summary>
    private const int GraceBeats = 2;

    private (ulong Epoch, ulong Term) _term;
    private int _silentBeats;

    /// <summary>The batch that tests the leader of <see cref="_term"/>, or null.</summary>
    private ulong? _batch;

    /// <summary>The current term's leader, or 0 if it is not known to work or there is no quorum.</summary>
    internal uint Leader => links.HasQuorum && (!IsSilent || IsCleared) ? consensus.Core.Leader : 0;

    private (ulong Epoch, ulong Term) Term => (consensus.Ring.Epoch, consensus.Core.Term);

    private bool IsSilent => !links.IsUpAndVoting(consensus.Core.Leader);

    private bool IsCleared => _term == Term && batches.LastCommitted >= _batch;

    /// <summary>Runs once per heartbeat.</summary>
    internal void Check(bool canSubmit)
    {
        bool wasAbandoned = batches.IsEmpty && batches.LastCommitted < _batch;
        if (_term != Term || !IsSilent || !canSubmit || wasAbandoned)
        {
            (_term, _silentBeats, _batch) = (Term, 0, null);
        }
        else if (_batch is null && ++_silentBeats >= GraceBeats && batches.HasControlCapacity)
        {
            group.Report(
                LogEvent.RoleChanged,
                $"the leader, replica {consensus.Core.Leader}, is unreachable or does not vote; it will be replaced "
                + "unless it commits a test batch");
            batches.Add(default, default);
            _batch = batches.LastCreated;
        }
    }
}
