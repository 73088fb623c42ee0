using System;
using System.Threading;
using CoreEngine.IO;
using CoreEngine.Threading;

namespace CoreEngine.Clients.Serving;

/// <summary>Dates the calls that may have waited through a pause of the process. Thread-safe.</summary>
/// <remarks>It has a timer of its own, because Kestrel's heartbeat reaches only the connections that were accepted.
/// </remarks>
internal sealed class LateCalls : IDisposable
{
    /// <summary>One tick, and three seconds that a busy machine may cost.</summary>
    private const long GapMsMax = 4000;
    private const long NsPerMs = 1_000_000;

    /// <summary>The sockets are read within this many turns after a pause. A further stall does not use them up.
    /// </summary>
    private const int Turns = 10;

    private static readonly TimeSpan Tick = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Turn = TimeSpan.FromMilliseconds(100);

    private readonly Lock _gate = new();
    private readonly ITimer _timer;
    private readonly PauseWatch _pauses;
    private long _pausedAtNs;
    private int _turnsLeft;

    internal LateCalls(Func<long> clockNs)
    {
        _pauses = new(clockNs() / NsPerMs, static gapMs => gapMs > GapMsMax, OnPause);
        _timer = Ambient.Time.CreateTimer(_ => OnTimer(clockNs()), null, Timeout.InfiniteTimeSpan, Tick);
        _ = _timer.Change(Tick, Tick);
    }

    public void Dispose() => _timer.Dispose();

    /// <summary>When a call that has just been read may have reached this machine.</summary>
    internal long EarliestArrivalNs(long readNs)
    {
        lock (_gate)
        {
            _ = _pauses.Check(readNs / NsPerMs);
            return _turnsLeft > 0 ? long.Min(_pausedAtNs, readNs) : readNs;
        }
    }

    private void OnTimer(long nowNs)
    {
        lock (_gate)
        {
            if (_turnsLeft > 0)
            {
                _turnsLeft--;
                _ = _timer.Change(_turnsLeft > 0 ? Turn : Tick, Tick);
            }

            _ = _pauses.Check(nowNs / NsPerMs);
        }
    }

    /// <summary>Whichever runs first after a pause notices it: a call or the timer.</summary>
    private void OnPause(long beganAtMs)
    {
        (_pausedAtNs, _turnsLeft) = (_turnsLeft > 0 ? _pausedAtNs : beganAtMs * NsPerMs, Turns);
        _ = _timer.Change(Turn, Tick);
    }
}
