namespace CoreEngine.Protocol.HotStuff;

/// <summary>Decides when the leader has stalled or is too slow. Runs only while work is pending.</summary>
internal sealed class LeaderTimer(ReplicaState state)
{
    /// <summary>Enough for an overdue batch to be relayed, and then to be certified.</summary>
    private const int PathsPerRound = BatchRelay.PathsPerCommit + 2;

    /// <summary>The way to the leader, the round itself, and a write that was in flight before it.</summary>
    private const int UsualPaths = 3;

    private ulong _failedTerm = state.Safety.HighTC.View.Term;
    private View _certified;
    private bool _isEarly;
    private Wait? _roundStart;
    private long _probeAt;

    /// <summary>The time by which recent rounds have exceeded half the timeout, less the time they saved.</summary>
    private long _excessNs;

    /// <summary>Grows by half with each failed term, and shrinks towards four round times with each QC.</summary>
    internal long TimeoutNs { get; private set; } = state.Options.BaseTimeoutNs;

    /// <summary>How long a round may take on these links and disks, without transfers.</summary>
    internal long LimitNs => TimeoutNs + (PathsPerRound * state.PathNs);

    /// <summary>The limit, with the time for which transfers have delayed this round.</summary>
    internal long PatienceNs =>
        LimitNs + (_roundStart is { } start ? state.Now - start.StartNs - state.Elapsed(start) : 0);

    /// <returns>Whether to abandon the current term.</returns>
    internal bool Tick(bool hasWork)
    {
        ObserveCertificates();
        ObserveEarlyQC();
        if (!hasWork)
        {
            _roundStart = null;
            return false;
        }

        if (_roundStart is not { } start)
        {
            _roundStart = start = state.BeginWait();
            _probeAt = state.Now + state.Options.RetryNs + state.PathNs;
        }

        if (state.Elapsed(start) >= LimitNs || _excessNs > 2 * TimeoutNs)
        {
            return true;
        }

        // A peer with newer certificates replies with them, so one lost message does not cause a timeout.
        if (state.IsDue(ref _probeAt, state.Options.RetryNs + state.PathNs))
        {
            state.BroadcastCertificates();
        }

        state.WakeAt(state.Now + LimitNs - state.Elapsed(start));
        return false;
    }

    private void ObserveCertificates()
    {
        long minimum = state.Options.BaseTimeoutNs;
        if (_failedTerm != state.Safety.HighTC.View.Term)
        {
            _failedTerm = state.Safety.HighTC.View.Term;
            TimeoutNs = long.Min(TimeoutNs + (TimeoutNs / 2), minimum * CoreOptions.MaxBackoff);
            (_roundStart, _excessNs) = (null, 0);
        }

        if (_certified == state.HighQC.View)
        {
            return;
        }

        if (_roundStart is { } start)
        {
            long round = long.Clamp(state.Elapsed(start) - (UsualPaths * state.PathNs), 0, TimeoutNs);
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

    /// <summary>A round that began with an early QC would count the leader's delay twice. It begins again with the
    /// leader's copy, and the wait for that counts as excess.</summary>
    private void ObserveEarlyQC()
    {
        if (_isEarly && state.EarlyQC is null && _roundStart is { } start)
        {
            _excessNs += long.Max(state.Elapsed(start) - state.PathNs, 0);
            _roundStart = null;
        }

        _isEarly = state.EarlyQC == _certified;
    }
}
