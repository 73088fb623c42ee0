using System;

namespace CoreEngine.Simulation;

/// <summary>One replica's monotonic clock. It drifts from simulation time by some parts per million.</summary>
internal sealed class SimulatedClock
{
    private const long Million = 1_000_000;

    private long _worldBase;
    private long _localBase;
    private long _rate;

    /// <summary>Changes the rate from now on.</summary>
    internal void Drift(long now, long partsPerMillion)
    {
        long local = Local(now);
        _worldBase = now;
        _localBase = local;
        _rate = partsPerMillion;
    }

    /// <summary>Converts simulation time to the replica's clock.</summary>
    internal long Local(long now) => _rate == 0
        ? _localBase + now - _worldBase
        : _localBase + (long)((Int128)(now - _worldBase) * (Million + _rate) / Million);

    /// <summary>The earliest simulation time at which the replica's clock reaches this value.</summary>
    internal long WorldOf(long local)
    {
        if (local == long.MaxValue || _rate == 0)
        {
            return local == long.MaxValue ? local : _worldBase + local - _localBase;
        }

        var span = (Int128)(local - _localBase) * Million;
        Int128 divisor = Million + _rate;
        return _worldBase + (long)((span + divisor - 1) / divisor);
    }
}
