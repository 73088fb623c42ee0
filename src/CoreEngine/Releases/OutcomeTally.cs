using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Releases;

namespace CoreEngine.Releases;

/// <summary>Counts the members' logged outcomes for and against those that a replica has computed for one batch.
/// </summary>
/// <remarks>For each command, the first outcome that enough members have logged is the group's. Every replica reads
/// the same log, so no two release different outcomes.</remarks>
/// <param name="first">The batch's first entry.</param>
/// <param name="last">Its last command.</param>
/// <param name="needed">More than the number of members that may lie.</param>
internal sealed class OutcomeTally(ulong first, ulong last, int needed, Func<ulong, CommandOutcome> own)
{
    /// <summary>By member: the index up to which it agrees.</summary>
    private readonly Dictionary<uint, ulong> _agreed = [];
    private readonly Dictionary<uint, (ulong Index, CommandOutcome Outcome)> _opposed = [];
    private ulong _confirmed = first - 1;

    internal bool IsConfirmed => _confirmed >= last;

    /// <summary>The members that have confirmed the whole batch.</summary>
    internal IEnumerable<uint> Supporters => _agreed.Keys.Where(replica => _agreed[replica] >= last);

    /// <summary>The group's outcome that this replica did not compute, and a member that did.</summary>
    internal (uint Replica, ulong Index, CommandOutcome Outcome)? Refutation { get; private set; }

    /// <summary>Call it in the order of the log.</summary>
    /// <param name="from">The index of the first outcome.</param>
    internal void Add(uint replica, ulong from, ReadOnlySpan<CommandOutcome> outcomes)
    {
        if (IsConfirmed || Refutation is not null || _opposed.ContainsKey(replica) || outcomes.IsEmpty)
        {
            return;
        }

        // Commands before the first outcome have left the member's window, and stay unchecked.
        ulong index = ulong.Max(from, _confirmed + 1);
        ulong end = ulong.Min(from + (ulong)outcomes.Length - 1, last);
        while (index <= end && !outcomes[(int)(index - from)].DiffersFrom(own(index)))
        {
            index++;
        }

        if (index <= end)
        {
            _opposed[replica] = (index, outcomes[(int)(index - from)]);
        }

        _agreed[replica] = ulong.Max(_agreed.GetValueOrDefault(replica), ulong.Min(index - 1, end));
        _confirmed = ulong.Max(_confirmed, _agreed.Values.OrderDescending().ElementAtOrDefault(needed - 1));
        if (_opposed.Where(it => it.Value.Index > _confirmed).ToList() is var against && against.Count >= needed)
        {
            Refutation = (against[^1].Key, against[^1].Value.Index, against[^1].Value.Outcome);
        }
    }
}
