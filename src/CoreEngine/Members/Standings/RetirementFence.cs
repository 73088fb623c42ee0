using System.Threading;
using CoreEngine.Members.Records;

namespace CoreEngine.Members.Standings;

/// <summary>Stops a replica from acknowledging changes of documents between its handover and its removal.</summary>
/// <remarks>It outlasts restarts and partitions, during which the removal may happen unseen. Thread-safe.</remarks>
internal sealed class RetirementFence(EngineOptions options, RecordKeeper record, long startedNs)
{
    /// <summary>A removal may rely on the fence for this long after it was asked for.</summary>
    internal const long TrustedNs = LeaseNs * 2 / 3;

    /// <summary>A retirement may have been abandoned if it has not asked for this long.</summary>
    private const long LeaseNs = 30_000_000_000;

    private readonly Lock _gate = new();
    private long _untilNs = startedNs + LeaseNs;
    private int _generation;

    internal bool IsRaised => record.Current.IsHandingOver;

    /// <summary>When <see cref="Review"/> is next due.</summary>
    internal long DeadlineNs => IsRaised ? Volatile.Read(ref _untilNs) : long.MaxValue;

    /// <summary>Raises or prolongs the fence. Blocks.</summary>
    /// <returns>A number that stays the same for as long as no change can have been acknowledged.</returns>
    internal int Raise(long nowNs)
    {
        lock (_gate)
        {
            Volatile.Write(ref _untilNs, nowNs + LeaseNs);
            record.Require(new RecordEvent.Handover(IsRunning: true));
            return _generation;
        }
    }

    /// <summary>Lifts the fence of an abandoned retirement, once a leader shows that this is still a member.</summary>
    internal void Review(Group control, long nowNs)
    {
        lock (_gate)
        {
            if (nowNs >= _untilNs && control is { Status.Leader: not 0, Members.IsRemoved: false })
            {
                Lift(new RecordEvent.Handover(IsRunning: false));
            }

            Volatile.Write(ref _untilNs, long.Max(_untilNs, nowNs + (options.ElectionMax.Ticks * 100)));
        }
    }

    /// <param name="cause">Ends the handover.</param>
    internal void Lift(RecordEvent cause)
    {
        lock (_gate)
        {
            _generation++;
            record.Apply(cause);
        }
    }
}
