using System;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Protocol.Releases;
using CoreEngine.Protocol.Wire;
using CoreEngine.Storage;

namespace CoreEngine.Releases;

/// <summary>Looks ahead in the committed log for the votes on a transaction. Shard's thread only.</summary>
/// <param name="window">The applier's, which has copied its batch and takes no other meanwhile.</param>
internal sealed class VoteReader(GroupContext group, LogWindow window, VoteCount count)
{
    private const int EntriesMax = 256;

    private readonly OutcomeArena _arena = new();
    private ulong _first;

    /// <summary>No vote up to this index concerns the transaction or a later one. A sole replica's log has few votes,
    /// and each transaction would otherwise search all of it.</summary>
    private ulong _silentThrough;

    /// <summary>The last entry that was read.</summary>
    internal ulong Last { get; private set; }

    /// <summary>Committed entries are left, which a disk read or a repair has yet to bring.</summary>
    internal bool IsBehind => Last < group.Frontiers.Committed;

    internal void Begin(ulong first)
    {
        _first = first;
        Last = _silentThrough = ulong.Max(_silentThrough, first);
        count.Clear();
        _arena.Clear();
    }

    /// <returns>False if no more entries can be read now.</returns>
    internal bool TryRead()
    {
        ulong end = ulong.Min(group.Frontiers.Committed, group.Suffix.Holes.ReadableAfter(Last));
        if (Last >= end)
        {
            return false;
        }

        if (Last + 1 >= group.Suffix.FirstCached
            && group.Suffix.TryRange(Last + 1, end, EntriesMax, int.MaxValue, out var range))
        {
            Read(group.Suffix.Bytes(range));
            return true;
        }

        if (window.TryRange(Last + 1, end, out ReadOnlySpan<byte> records, out _))
        {
            Read(records);
            return true;
        }

        window.Start(Last + 1, end);
        return false;
    }

    private void Read(ReadOnlySpan<byte> records)
    {
        for (; !records.IsEmpty; records = records[RecordHeader.SizeAt(records, out _)..])
        {
            ReleaseEntry? vote = ReadConfirm(records);
            if (vote is { Outcomes.IsEmpty: true, Value: (int)VoteNotice.Abstention })
            {
                count.Abstain(vote.Replica, vote.Basis);
            }

            if (vote is { Outcomes.IsEmpty: false } && vote.Basis + (ulong)vote.Outcomes.Length > _first)
            {
                count.Add(vote);
            }
            else if (_silentThrough == Last)
            {
                _silentThrough++;
            }

            Last++;
        }
    }

    private ReleaseEntry? ReadConfirm(ReadOnlySpan<byte> record) =>
        ReleaseEntry.IsIn(record, out Entry logged) && logged.Payload is [(byte)ReleaseAction.Confirm, ..]
        && ReleaseEntry.Read(logged.Payload, _arena) is { } vote
        && (group.Options.Protocol.TrustsPeers || IsSigned(vote, logged.Origin.Replica))
            ? vote
            : null;

    private bool IsSigned(ReleaseEntry vote, uint proposer) =>
        vote.Replica == proposer && group.Configuration.Find(proposer) is { MayLead: true };
}
