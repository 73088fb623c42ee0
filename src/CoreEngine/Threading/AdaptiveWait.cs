namespace CoreEngine.Threading;

/// <summary>Waits a moment for something that is mostly over soon. Where that was in vain it is not tried again for a
/// while: once, then twice as often, up to <see cref="PauseMax"/> times.</summary>
internal struct AdaptiveWait
{
    internal const int PauseMax = 256;

    private int _pause;
    private int _paused;

    /// <summary>When the wait ends at the latest; 0: nobody waits. Monotonic nanoseconds.</summary>
    internal long Until { get; private set; }

    internal readonly bool Lasts(long now) => now < Until;

    /// <summary>Once a turn: ends a wait, and may begin one.</summary>
    /// <param name="now">Monotonic nanoseconds.</param>
    /// <param name="most">Nanoseconds for which it is worth to wait for what has begun since the last turn; 0: nothing
    /// has. What begins while something is waited for does not prolong that.</param>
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
