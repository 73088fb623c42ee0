using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Adapts the limit on writes in flight to the smallest that gives nearly the best throughput.</summary>
/// <remarks>
/// Shard's thread only. A window of batches is measured only if the limit often delayed a batch; otherwise throughput
/// does not depend on it. Concurrent writes tend to complete together, with one batch waiting for all of them. Adjacent
/// limits are probed periodically, because disk speed changes.
/// </remarks>
internal sealed class WriteDepth
{
    /// <summary>Where the search begins: a deeper queue gained nothing on a single disk.</summary>
    private const int First = 4;
    private const int WindowBatches = 64;
    private const int WindowsPerTrial = 8;

    /// <summary>A higher limit must gain a sixteenth in throughput.</summary>
    private const int GainShift = 4;

    private readonly int _min;
    private readonly int _max;

    /// <summary>Smoothed bytes per millisecond, indexed by limit; zero if not measured.</summary>
    private readonly long[] _rates;
    private int _best;
    private int _batches;
    private int _held;
    private bool _isHeld;
    private long _bytes;
    private long _startedAt;
    private int _windows;

    internal WriteDepth(int min, int max)
    {
        Invariant.Holds(min >= 1);
        Invariant.Holds(min <= max);
        (_min, _max) = (min, max);
        _rates = new long[max + 1];
        _best = int.Clamp(First, min, max);
        Limit = _best;
    }

    internal int Limit { get; private set; }

    /// <summary>Records that the limit delays a ready batch.</summary>
    internal void Held() => _isHeld = true;

    /// <summary>Records that a batch was submitted.</summary>
    internal void Started() => _isHeld = false;

    /// <summary>Records that a batch became durable.</summary>
    /// <param name="now">Monotonic nanoseconds. A window in which no time passes is ignored.</param>
    internal void Ended(int bytes, long now)
    {
        if (_min == _max)
        {
            return;
        }

        _bytes += bytes;
        _held += _isHeld ? 1 : 0;
        if (++_batches < WindowBatches)
        {
            return;
        }

        long microseconds = (now - _startedAt) / 1000;
        if (_startedAt != 0 && microseconds > 0 && _held >= WindowBatches / 2)
        {
            Learn(_bytes * 1000 / microseconds);
        }

        (_batches, _held, _bytes, _startedAt) = (0, 0, 0, now);
    }

    private void Learn(long rate)
    {
        ref long known = ref _rates[Limit];
        known = known == 0 ? rate : ((3 * known) + rate) / 4;
        Choose();
        int trial = _windows = (_windows + 1) % WindowsPerTrial;
        Limit = trial == 0 ? int.Min(_best + 1, _max)
            : trial == WindowsPerTrial / 2 ? int.Max(_best - 1, _min)
            : _best;
    }

    private void Choose()
    {
        long most = 0;
        foreach (long rate in _rates)
        {
            most = long.Max(most, rate);
        }

        for (int depth = _min; depth <= _max; depth++)
        {
            if (_rates[depth] > 0 && _rates[depth] >= most - (most >> GainShift))
            {
                _best = depth;
                return;
            }
        }
    }
}
