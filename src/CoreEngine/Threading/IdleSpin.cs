using System.Threading;

namespace CoreEngine.Threading;

/// <summary>Lets an idle shard spin instead of sleeping while its pauses are short, to save wake-ups.</summary>
/// <remarks>
/// One long pause stops the spinning until a pause is short again, so an idle shard uses no processor time. Not
/// thread-safe.
/// </remarks>
/// <param name="spinNs">The longest spin; 0 disables spinning.</param>
internal sealed class IdleSpin(long spinNs)
{
    /// <summary>The <see cref="Thread.SpinWait"/> iterations between two polls: some tens of nanoseconds.</summary>
    private const int Rounds = 8;

    private long _idleSinceNs;
    private bool _isShort;

    /// <summary>Called after a turn that did work.</summary>
    internal void Worked(long nowNs)
    {
        if (_idleSinceNs != 0)
        {
            _isShort = nowNs - _idleSinceNs <= spinNs;
            _idleSinceNs = 0;
        }
    }

    /// <summary>Called after an idle turn. Returns true to turn again at once, or false to sleep.</summary>
    internal bool TrySpin(long nowNs)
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
