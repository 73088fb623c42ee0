using System;
using System.Collections.Generic;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Log;

namespace CoreEngine.Loop;

/// <summary>Stages the records that cores want persisted, and reports to them which have become durable.</summary>
/// <remarks>
/// Does a reply to a caller wait for fsync? By default, yes: at <see cref="Durability.QuorumDurable"/> a proposal
/// completes only after a quorum has fsynced its entry and this replica has applied it. This replica need not be in
/// that quorum. At <see cref="Durability.LocalDurable"/> the reply waits for the leader's fsync alone, and at
/// <see cref="Durability.Memory"/> for none. Proposals with a session or key always wait for the quorum. Here fsync
/// means any durable log write, such as RWF_DSYNC; the receipt's <see cref="MediumClass"/> says which failures that
/// survives.
/// </remarks>
internal static class Persister
{
    /// <summary>Moves the turn's items to the backlog.</summary>
    internal static void Collect(GroupRuntime group)
    {
        foreach (ref readonly PersistItem item in group.Outputs.Persist)
        {
            bool hasEntries = item.Kind == PersistKind.Entries && item.First <= item.Last;
            group.Backlog.Add(item, hasEntries ? group.Suffix.BytesAfter(item.First - 1) : 0);
            if (item.Kind is PersistKind.Truncate or PersistKind.Snapshot)
            {
                // Entries that a leader replaces were never committed, so they were never applied.
                group.Context.RestartIndex = ulong.Min(group.Context.RestartIndex, item.Last);
            }
        }
    }

    /// <summary>
    /// Stages the groups' backlogs round-robin until the log is out of space, starting with a different group in each
    /// turn. Returns true if anything was staged.
    /// </summary>
    internal static bool StageAll(EngineLoop loop, List<GroupRuntime> groups)
    {
        bool any = false;
        bool again = groups.Count > 0;
        int first = groups.Count == 0 ? 0 : (int)(loop.Shard.Counters.Turns % groups.Count);
        while (again)
        {
            again = false;
            for (int i = 0; i < groups.Count; i++)
            {
                GroupRuntime group = groups[i + first < groups.Count ? i + first : i + first - groups.Count];
                if (group.Fault is null && !group.Backlog.IsEmpty && Stage(loop, group))
                {
                    any = true;
                    again |= !group.Backlog.IsEmpty;
                }
            }
        }

        return any;
    }

    /// <summary>Stages the last records of a group that stops. Returns false if the log has no space now.</summary>
    internal static bool TryStageStop(EngineLoop loop, GroupRuntime group)
    {
        if (group.Fault is not null)
        {
            return true;
        }

        // The stop record describes the whole log, so what this turn has produced must precede it.
        if (group.Context.HasOutputs)
        {
            Collect(group);
            group.Outputs.ClearPersist();
        }

        while (!group.Backlog.IsEmpty)
        {
            if (!Stage(loop, group))
            {
                return false;
            }
        }

        return group.Driver.TryStageStop();
    }

    /// <summary>Stages one round of a group's backlog.</summary>
    private static bool Stage(EngineLoop loop, GroupRuntime group)
    {
        bool any = false;
        while (!group.Backlog.IsEmpty)
        {
            ref PersistItem item = ref group.Backlog.Next;
            ulong next = item.First;
            bool staged = item.Kind switch
            {
                PersistKind.Entries => StageEntries(loop, group, ref item),
                PersistKind.Truncate => StageMark(loop, group, item, RecordType.Truncate),
                PersistKind.Snapshot => StageMark(loop, group, item, RecordType.Snapshot),
                PersistKind.StateLoss => StageMark(loop, group, item, RecordType.Doubt),
                PersistKind.Trim => StageTrim(loop, group, item),
                _ => group.Driver.TryStage(item),
            };
            if (!staged)
            {
                return any || item.First != next;
            }

            any = true;
            group.Backlog.Fence(item.Ticket, loop.Shard.Log.StagedEnd, group.Log.SubmissionsSeen == loop.Submissions);
            group.Log.SubmissionsSeen = loop.Submissions;
            group.Backlog.Pop();
        }

        return any;
    }

    /// <summary>Reports completed fsyncs to the core, and sends the messages that waited for them.</summary>
    internal static bool Release(EngineLoop loop, GroupRuntime group)
    {
        if (!group.Backlog.TryRelease(loop.Shard.Log.DurableEnd, out ulong ticket))
        {
            return false;
        }

        group.Core.Persisted(ticket, group.Outputs);
        while (group.Log.Held.TryRelease(ticket, out OutboundMessage message))
        {
            Egress.Send(loop.Shard, group, message);
        }

        return true;
    }

    private static bool StageEntries(EngineLoop loop, GroupRuntime group, ref PersistItem item)
    {
        if (item.First <= item.Last)
        {
            // At most half a batch, all of one term: that always fits an empty batch and its run list.
            ulong last = group.Suffix.LastAtMost(item.Last, group.Suffix.TermAt(item.First));

            // An entry that may refer to a block is appended alone.
            BlockPart? part = group.Driver.NextBlockPart(item.First);
            last = part is { } next ? ulong.Clamp(next.Index - 1, item.First, last) : last;
            if (!group.Suffix.TryRange(item.First, last, int.MaxValue, loop.StageBytesMax, out SuffixRange range))
            {
                throw new InvariantException($"entry {item.First} left memory before it was staged");
            }

            bool isStaged = part?.Index == item.First
                ? loop.Shard.Log.TryAppend(group.Suffix.Bytes(range), part.Value)
                : loop.Shard.Log.TryAppend(group.Suffix.Bytes(range), isRun: true);
            if (!isStaged)
            {
                return false;
            }

            item = item with { First = item.First + (ulong)range.Count };
            group.Suffix.ReleaseThrough(item.First - 1);
        }

        return item.First > item.Last;
    }

    private static bool StageTrim(EngineLoop loop, GroupRuntime group, in PersistItem item)
    {
        bool staged = StageMark(loop, group, item, RecordType.Trim);
        if (staged)
        {
            loop.Shard.Log.RequestTrim();
        }

        return staged;
    }

    /// <summary>Stages a record without a body, which marks an index in the group's log.</summary>
    private static bool StageMark(EngineLoop loop, GroupRuntime group, in PersistItem item, RecordType type)
    {
        Span<byte> record = stackalloc byte[RecordHeader.Bytes];
        RecordHeader.Seal(record, 0, type, 0, group.Id, item.Last, item.Term);
        return loop.Shard.Log.TryAppend(record);
    }
}
