using CoreEngine.IO.Ring;
using CoreEngine.Loop;
using CoreEngine.Model;

namespace CoreEngine.Generated;

/// <summary>Chooses the levels of one live query's runs, so that its results neither go back nor fall behind.</summary>
/// <remarks>A replica that lags always has more to apply, so its readers never wait for the <see cref="QuorumWatch"/>.
/// </remarks>
internal sealed class LiveLevel
{
    /// <summary>Until then, a run needs no quorum. Monotonic nanoseconds.</summary>
    private long _trustedUntilNs;

    /// <param name="last">The token of the previous result; default before the first.</param>
    internal Read After(in SessionToken last)
    {
        long now = MonotonicClock.Now();
        if (last.IsValid && now < _trustedUntilNs)
        {
            return Read.AtLeast(last);
        }

        _trustedUntilNs = now + QuorumWatch.PauseNs;
        return Read.Linearizable;
    }
}
