using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>
/// Finds how many writes in flight pay on this medium, now: the fewest that move nearly as many bytes as any number.
/// </summary>
/// <remarks>
/// Shard's thread only. A window of batches counts where the limit held others back; elsewhere the limit is of no
/// consequence, and nothing is learnt. Writes that run together end together, and behind them stands one batch that
/// waited for all. From time to time a neighbour is tried: media get slower and faster.
/// </remarks>
internal sealed class WriteDepth
{
    /// <summary>Where the search begins: a deeper queue gained nothing on a single disk.</summary>
    private const int First = 4;
    private const int WindowBatches = 64;
    private const int WindowsPerTrial = 8;

    /// <summary>Another write in flight must move a sixteenth more.</summary>
    private const int PaysShift = 4;

    private readonly int _min;
    private readonly int _max;

    /// <summary>Bytes per millisecond by depth, smoothed; zero where nothing is known.</summary>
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

    /// <summary>Writes in flight at most.</summary>
    internal int Limit { get; private set; }

    /// <summary>A batch that was ready to leave waits for a write to end.</summary>
    internal void Held() => _isHeld = true;

    /// <summary>A batch has left: whether the next one has to wait is not known yet.</summary>
    internal void Started() => _isHeld = false;

    /// <summary>A batch has become durable.</summary>
    /// <param name="now">Any clock that does not go back, in nanoseconds; standing still, it teaches nothing.</param>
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
            if (_rates[depth] > 0 && _rates[depth] >= most - (most >> PaysShift))
            {
                _best = depth;
                return;
            }
        }
    }
}
