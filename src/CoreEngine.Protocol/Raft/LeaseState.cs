using CoreEngine.Model;

namespace CoreEngine.Protocol.Raft;

/// <summary>This replica's lease and its wait for an earlier leader's lease.</summary>
/// <remarks>All times are monotonic nanoseconds of this replica's own clock.</remarks>
internal sealed class LeaseState(int readsMax)
{
    internal const long Unknown = -1;

    private const int MarksMax = 64;

    private (ulong Index, long AppendedNs)[] _marks = [];
    private int _first;
    private int _count;

    /// <summary>Shared by all groups without leases or closed timestamps. Never modified.</summary>
    internal static LeaseState None { get; } = new(0);

    /// <summary>The log's last index and term at the last tick, and the time of the first tick that saw them.</summary>
    internal ulong SeenIndex = ulong.MaxValue;
    internal ulong SeenTerm;
    internal long SeenNs = Unknown;

    /// <summary>Leader: an earlier leader may still hold a lease, so nothing may commit.</summary>
    internal bool IsInherited;

    /// <summary>Leader: the latest time at which that lease can have started.</summary>
    internal long InheritedFromNs = Unknown;

    /// <summary>
    /// Leader: the lease's start, no later than the append of the newest committed entry of this term.
    /// </summary>
    internal long FromNs = Unknown;

    /// <summary>Leader: the lease was given up for a transfer and has not been resumed.</summary>
    internal bool IsRenounced;

    /// <summary>Leader: entries up to this index give no lease.</summary>
    internal ulong Floor;

    /// <summary>Leader: the lease is renewed until this time, because of recent lease reads.</summary>
    internal long WantedUntilNs = Unknown;

    /// <summary>Leader: reads that wait for the lease to be renewed.</summary>
    internal readonly ReadQueue Waiting = new ReadQueue(readsMax);

    internal void Reset()
    {
        _count = 0;
        FromNs = Unknown;
        IsRenounced = false;
        Floor = 0;
        WantedUntilNs = Unknown;
        IsInherited = false;
        InheritedFromNs = Unknown;
    }

    /// <summary>Drops the lease. Only entries after the floor can establish a new one.</summary>
    internal void Forget(ulong floor)
    {
        _count = 0;
        FromNs = Unknown;
        Floor = floor;
    }

    /// <summary>
    /// Records that entries up to an index were appended no earlier than a time. If too many marks are uncommitted, the
    /// new one is dropped, which can only shorten the lease.
    /// </summary>
    internal void Mark(ulong index, long appendedNs)
    {
        if (_marks.Length == 0)
        {
            _marks = new (ulong, long)[MarksMax];
        }

        if (index > Floor && _count < MarksMax)
        {
            _marks[(_first + _count) % MarksMax] = (index, appendedNs);
            _count++;
        }
    }

    /// <summary>Moves the lease's start to the newest mark that is committed.</summary>
    internal void Commit(ulong index)
    {
        while (_count > 0 && _marks[_first].Index <= index)
        {
            Invariant.Holds(_marks[_first].AppendedNs >= FromNs);
            FromNs = _marks[_first].AppendedNs;
            _first = (_first + 1) % MarksMax;
            _count--;
        }
    }
}
