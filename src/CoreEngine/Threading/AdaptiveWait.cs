namespace CoreEngine.Threading;

/// <summary>
/// A short, bounded wait with exponential backoff. After each wait that times out, twice as many opportunities are
/// skipped, up to <see cref="PauseMax"/>.
/// </summary>
internal struct AdaptiveWait
{
    internal const int PauseMax = 256;

    private int _pause;
    private int _paused;

    /// <summary>The latest end of the current wait; 0 if there is none. Monotonic nanoseconds.</summary>
    internal long Until { get; private set; }

    internal readonly bool Lasts(long now) => now < Until;

    /// <summary>Called once per turn: ends the current wait if it is over, and may start one.</summary>
    /// <param name="most">The longest new wait in nanoseconds; 0 for none. It never extends a running wait.</param>
    /// <param name="isOver">Nothing is left to wait for.</param>
    internal void Turned(long now, long most, bool isOver)
    {
        if (Until != 0 && isOver)
        {
            (_pause, Until) = (0, 0);
        }
        else if (Until != 0 && now >= Until)
        {
            (_pause, Until) = (int.Clamp(2 * _pause, 1, PauseMax), 0);
        }

        if (most > 0 && Until == 0)
        {
            bool isTried = _paused >= _pause;
            _paused = isTried ? 0 : _paused + 1;
            Until = isTried ? now + most : 0;
        }
    }
}
