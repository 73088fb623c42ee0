namespace CoreEngine.Simulation.Monitoring;

/// <summary>
/// Checks linearizable reads of the command count. A result is at least the count acknowledged or read before the call,
/// and at most the count ever proposed.
/// </summary>
internal sealed class ReadChecker(World world)
{
    private int _highest;

    /// <summary>Reads that were answered with a value.</summary>
    internal long Granted { get; private set; }

    /// <summary>Commands that injected faults have proposed, in addition to the load's.</summary>
    internal ulong ProposedByFaults { get; set; }

    /// <summary>The least that a read which starts now may return.</summary>
    internal int Floor => int.Max(_highest, world.Committed.Acknowledged.Count);

    /// <summary>Checks the result of a completed read.</summary>
    internal void Ended(uint replica, int floor, in QueryResult<int> result)
    {
        Granted++;
        int value = result.Value;
        world.Check(
            Monitor.LinearizableRead,
            value >= floor,
            $"stale read: replica {replica} counted {value}, {floor} were there before the call");
        world.Check(
            Monitor.LinearizableRead,
            (ulong)value <= world.Proposed + ProposedByFaults,
            $"read of nothing: replica {replica} counted {value}, too many");
        world.Check(
            Monitor.ReadEvidence,
            result.Point.Certificate.IsValid,
            $"replica {replica} granted a read without a certificate");
        _highest = int.Max(_highest, value);
    }
}
