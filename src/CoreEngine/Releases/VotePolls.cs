using System;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Protocol.Releases;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Releases;

/// <summary>What a Confirm without outcomes says, as its value.</summary>
internal enum VoteNotice
{
    /// <summary>The member votes again.</summary>
    Greeting,

    /// <summary>The member lacks votes on the command at the basis, and asks who will cast none.</summary>
    Poll,

    /// <summary>The member casts no vote on the commands up to the basis.</summary>
    Abstention,
}

/// <summary>Answers a poll with an abstention if this replica has paused, or has applied the command already.
/// </summary>
/// <remarks>No timeout can tell such a replica from a slow one, which must not be overruled. A poll is repeated until
/// it has its answers, so one may get lost. Shard's thread only.</remarks>
internal sealed class VotePolls(GroupContext group, ReleaseOutbox outbox)
{
    private const int EntriesMax = 256;

    /// <summary>The command of the latest poll that has no answer; 0 if none.</summary>
    private ulong _polled;

    /// <summary>A paused replica has searched the log for polls up to this index.</summary>
    private ulong _searched;

    /// <returns>Null for any other entry, and for a vote.</returns>
    internal static ReleaseEntry? ReadNotice(ReadOnlySpan<byte> payload) =>
        payload is [(byte)ReleaseAction.Confirm, ..] and { Length: < CommandOutcome.Bytes }
            ? ReleaseEntry.Read(payload)
            : null;

    /// <summary>An entry is about to be applied, perhaps in one batch with the command that it concerns.</summary>
    internal void Passing(ReadOnlySpan<byte> payload, ulong index)
    {
        if (index > group.RestartIndex && ReadNotice(payload) is { Value: (int)VoteNotice.Poll } poll
            && poll.Replica != group.Shard.Replica)
        {
            _polled = ulong.Max(_polled, poll.Basis);
            group.Control.Signal();
        }
    }

    internal void Step()
    {
        if (group.Pause is not null)
        {
            Search();
        }

        if (_polled == 0)
        {
            return;
        }

        ulong through = group.Pause is null ? group.Frontiers.Applied : group.Frontiers.Committed;
        if (through < _polled)
        {
            _ = outbox.HasReached(group.Shard.Now + ShardContext.Nanoseconds(group.Shard.Options.Heartbeat));
            return;
        }

        _polled = 0;
        outbox.Propose(new(ReleaseAction.Confirm, group.Shard.Replica, through, (int)VoteNotice.Abstention));
    }

    private void Search()
    {
        _searched = ulong.Max(ulong.Max(_searched, group.Frontiers.Applied) + 1, group.Suffix.FirstCached) - 1;
        while (_searched < group.Frontiers.Committed
            && group.Suffix.TryRange(_searched + 1, group.Frontiers.Committed, EntriesMax, int.MaxValue, out var range))
        {
            ReadOnlySpan<byte> records = group.Suffix.Bytes(range);
            for (; !records.IsEmpty; records = records[RecordHeader.SizeAt(records, out _)..])
            {
                _searched++;
                if (ReleaseEntry.IsIn(records, out Entry logged))
                {
                    Passing(logged.Payload, _searched);
                }
            }
        }
    }
}
