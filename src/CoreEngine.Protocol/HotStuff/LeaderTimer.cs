namespace CoreEngine.Protocol.HotStuff;

/// <summary>Decides when the leader has stalled or is too slow. Runs only while work is pending.</summary>
internal sealed class LeaderTimer(ReplicaState state)
{
    private const int MaxBackoff = 64;

    private ulong _failedTerm = state.Safety.HighTC.View.Term;
    private View _certified;
    private long? _roundStart;
    private long _probeAt;

    /// <summary>The time by which recent rounds have exceeded half the timeout, less the time they saved.</summary>
    private long _excessNs;

    /// <summary>Grows by half with each failed term, and shrinks towards four round times with each QC.</summary>
    internal long TimeoutNs { get; private set; } = state.Options.BaseTimeoutNs;

    /// <returns>Whether to abandon the current term.</returns>
    internal bool Tick(bool hasWork)
    {
        ObserveCertificates();
        if (!hasWork)
        {
            _roundStart = null;
            return false;
        }

        if (_roundStart is not { } start)
        {
            _roundStart = start = state.Now;
            _probeAt = start + state.Options.RetryNs;
        }

        if (state.Now - start >= TimeoutNs || _excessNs > 2 * TimeoutNs)
        {
            return true;
        }

        // A peer with newer certificates replies with them, so one lost message does not cause a timeout.
        if (state.IsDue(ref _probeAt, state.Options.RetryNs))
        {
            state.BroadcastCertificates();
        }

        state.WakeAt(start + TimeoutNs);
        return false;
    }

    private void ObserveCertificates()
    {
        long minimum = state.Options.BaseTimeoutNs;
        if (_failedTerm != state.Safety.HighTC.View.Term)
        {
            _failedTerm = state.Safety.HighTC.View.Term;
            TimeoutNs = long.Min(TimeoutNs + (TimeoutNs / 2), minimum * MaxBackoff);
            (_roundStart, _excessNs) = (null, 0);
        }

        if (_certified == state.HighQC.View)
        {
            return;
        }

        if (_roundStart is { } start)
        {
            long round = long.Min(state.Now - start, TimeoutNs);
            _excessNs = long.Max(_excessNs + round - (TimeoutNs / 2), 0);

            // Certifying a block again is no progress; backoff must continue until new blocks get through.
            if (state.Next(state.HighQC.Statement.Justify) == state.HighQC.View)
            {
                TimeoutNs = long.Clamp(long.Max(4 * round, TimeoutNs - (TimeoutNs / 4)), minimum, TimeoutNs);
            }
        }

        _excessNs = state.Next(_certified).Term == state.Term ? _excessNs : 0;
        (_certified, _roundStart) = (state.HighQC.View, null);
    }
}
