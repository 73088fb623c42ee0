using System.Threading;

namespace CoreEngine.Threading;

/// <summary>Whether a shard's thread that has nothing to do looks again at once or sleeps: it looks again while its
/// pauses are short, so that work does not pay for waking it, and never for longer than it is allowed.</summary>
/// <remarks>A pause that outlasts the allowance ends the looking until another one was short: an idle shard uses no
/// processor. One thread.</remarks>
/// <param name="spinNs">Longest pause that is spent awake; 0: none is.</param>
internal sealed class IdleSpin(long spinNs)
{
    /// <summary>Between two looks, in units of <see cref="Thread.SpinWait"/>: some tens of nanoseconds.</summary>
    private const int Rounds = 8;

    private long _idleSinceNs;
    private bool _isShort;

    /// <summary>A turn has done something.</summary>
    internal void Worked(long nowNs)
    {
        if (_idleSinceNs != 0)
        {
            _isShort = nowNs - _idleSinceNs <= spinNs;
            _idleSinceNs = 0;
        }
    }

    /// <summary>A turn has found nothing to do.</summary>
    /// <returns>True: the next one comes at once. False: the thread sleeps.</returns>
    internal bool GoesOn(long nowNs)
    {
        if (spinNs == 0)
        {
            return false;
        }

        _idleSinceNs = _idleSinceNs == 0 ? nowNs : _idleSinceNs;
        if (!_isShort || nowNs - _idleSinceNs > spinNs)
        {
            return false;
        }

        Thread.SpinWait(Rounds);
        return true;
    }
}
