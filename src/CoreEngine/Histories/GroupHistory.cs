using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.IO;

namespace CoreEngine.Histories;

/// <summary>A Raft or HotStuff group. Only a declared one is probed: the application may open thousands of others, or
/// some in which this replica waits to be added.</summary>
internal sealed class GroupHistory(Group group) : IHistory
{
    public uint? Id => group.Number;

    public string Name => group.Name;

    public string? Declaration { get; init; }

    public bool HoldsData { get; init; } = group.Number != ControlGroup.Id;

    public EngineFault? Fault => group.Fault;

    public IEnumerable<string> Problems => group.Problems;

    public IEnumerable<string> ServiceProblems { get; init; } = [];

    /// <summary>A read proves at once that there is a leader with a quorum and that this replica has caught up.
    /// </summary>
    public async Task<Finding> ProbeAsync(CancellationToken timeout)
    {
        if ((Declaration is not null || Id == ControlGroup.Id) && group.Members.IsRemoved)
        {
            return new(false, "this replica is not a member. Run 'coreengine admin add', or 'admin replace' if its "
                + "data was lost (Engine.ChangeReplicasAsync)");
        }

        if (Declaration is null)
        {
            return new(true, Fault?.Reason);
        }

        string? refusal;
        try
        {
            ReadResult read = await group.ReadAsync(group.ReadinessRead, timeout).ConfigureAwait(false);
            refusal = read.IsGranted ? null : read.Refusal.Statement;
        }
        catch (OperationCanceledException)
        {
            refusal = "a read did not complete in time; this replica may still be catching up";
        }

        ProgressReport progress = group.ExplainProgress();
        return progress.Failing switch
        {
            ProgressCondition.None => new(refusal is null, refusal, NeedsPeers: group.Status.Leader == 0),
            ProgressCondition.Quorum or ProgressCondition.Authority =>
                new(refusal is null, progress.Statement, NeedsPeers: true),
            _ => new(refusal is null, progress.Statement),
        };
    }

    /// <summary>A newcomer votes once it stores the log, but can take another's place only once it has applied it.
    /// </summary>
    public ValueTask<string?> FindLackAsync(IReadOnlyDictionary<uint, int> holders, CancellationToken timeout) =>
        new(FindLack());

    private string? FindLack()
    {
        Membership members = group.Members;
        if (Fault is not null || members.IsRemoved || !group.Runtime.Context.IsListed)
        {
            return null;
        }

        if (group.Runtime.Context.Problems.TryGetValue(LogEvent.ReplicaPaused, out string? reason))
        {
            return $"has paused, so nobody is retired ({reason})";
        }

        ulong applied = group.Frontiers.Applied;
        return applied < members.Epoch ? $"is applying the log, at entry {applied}" : null;
    }
}
