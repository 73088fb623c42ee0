using System;
using CoreEngine.Model;

namespace CoreEngine.Loop;

/// <summary>How the fate of a proposal opens and ends.</summary>
internal sealed partial class EngineLoop
{
    /// <summary>Ends or retries proposals that a failed leader or connection has lost.</summary>
    internal LostProposals LostProposals => field ??= new LostProposals(this);

    /// <summary>Keeps different groups with one ID apart. Created when the first group is added.</summary>
    internal IdentityCheck Identities => field ??= new IdentityCheck(this);

    /// <summary>A proposal left its queue: from now on its fate is open, for so long.</summary>
    internal void Leave(ProposalSource source, ProposalStage stage)
    {
        Invariant.Holds(stage is ProposalStage.InLog or ProposalStage.Forwarded);
        source.Stage = stage;
        NoteAwaitsQuorum(source, stage == ProposalStage.InLog ? 1 : 0);
        source.Note.Deadline = source.Note.IsReturned ? source.Note.Deadline : Now + ProposalTimeoutNs;
        source.Note.IsReturned = false;
        source.Note.SuspectedSince = 0;
        Undecided.Add(source);
    }

    /// <summary>Ends a proposal: the host is resumed at the end of the turn.</summary>
    internal void Decide(GroupRuntime group, ulong correlation, in Receipt receipt, ReadOnlySpan<byte> reply)
    {
        if (group.Slots.Find(correlation) is { } source)
        {
            Decide(group, source, receipt, reply);
        }
    }

    /// <summary>Ends a proposal whose place is known to be its own still.</summary>
    internal void Decide(GroupRuntime group, ProposalSource source, in Receipt receipt, ReadOnlySpan<byte> reply)
    {
        if (source.Stage is ProposalStage.Free or ProposalStage.Decided)
        {
            return;
        }

        if (source.Stage is ProposalStage.InLog or ProposalStage.Forwarded)
        {
            NoteAwaitsQuorum(source, source.Stage == ProposalStage.InLog ? -1 : 0);
            Undecided.Remove(source);
        }
        else if (source.Stage == ProposalStage.Retrying)
        {
            Retrying.Remove(source);
        }

        if (source.Stage == ProposalStage.Forwarded)
        {
            group.Forwarded--;
            Invariant.Holds(group.Forwarded >= 0);
        }

        if (source.Retry is null)
        {
            End(source, receipt, reply);
            return;
        }

        Receipt answer = receipt;
        if (!SessionRetry.TakesOver(this, group, source, ref answer))
        {
            End(source, answer, reply);
        }
    }

    /// <summary>Of those that are no plain ones: see <see cref="PendingEntries.Undecided"/>.</summary>
    private void NoteAwaitsQuorum(ProposalSource source, int change)
    {
        source.Owner!.Group.NotedInLog += change;
        Undecided.NotedInLog += change;
    }

    private void End(ProposalSource source, in Receipt receipt, ReadOnlySpan<byte> reply)
    {
        bool isInline = source.Cell.IsInline;
        if (source.Decide(receipt, reply))
        {
            Completions.Add(source, isInline);
        }
    }

    /// <summary>Room in the log is every group's business, also of those that have nothing else to do.</summary>
    private void ActivateAllIfRoomChanged()
    {
        if (IsLogFull == _wasLogFull)
        {
            return;
        }

        _wasLogFull = IsLogFull;
        foreach (GroupRuntime group in Groups)
        {
            _ = Schedule.Activate(group);
        }
    }
}
