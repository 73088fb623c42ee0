using System;
using System.Threading;
using CoreEngine.IO;

namespace CoreEngine.Clients.Serving;

/// <summary>Notices that this process stood still, so that calls may have waited in its sockets. Thread-safe.</summary>
/// <remarks>It has a timer of its own, because Kestrel's heartbeat reaches only the connections that were accepted.
/// </remarks>
internal sealed class PauseWatch : IDisposable
{
    /// <summary>One tick, and three seconds that a busy machine may cost.</summary>
    private const long GapNsMax = 4_000_000_000;

    /// <summary>The sockets are read within this many turns after a pause. A further stall does not use them up.
    /// </summary>
    private const int Turns = 10;

    private static readonly TimeSpan Tick = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Turn = TimeSpan.FromMilliseconds(100);

    private readonly Lock _gate = new();
    private readonly ITimer _timer;
    private long _ranAtNs;
    private long _pausedAtNs;
    private int _turnsLeft;

    internal PauseWatch(Func<long> clockNs)
    {
        _ranAtNs = clockNs();
        _timer = Ambient.Time.CreateTimer(_ => OnTimer(clockNs()), null, Timeout.InfiniteTimeSpan, Tick);
        _ = _timer.Change(Tick, Tick);
    }

    public void Dispose() => _timer.Dispose();

    /// <summary>When a call that has just been read may have reached this machine.</summary>
    internal long EarliestArrivalNs(long readNs)
    {
        lock (_gate)
        {
            Notice(readNs);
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

            Notice(nowNs);
        }
    }

    /// <summary>Whichever runs first after a pause notices it: a call or the timer.</summary>
    private void Notice(long nowNs)
    {
        if (nowNs - _ranAtNs > GapNsMax)
        {
            (_pausedAtNs, _turnsLeft) = (_turnsLeft > 0 ? _pausedAtNs : _ranAtNs, Turns);
            _ = _timer.Change(Turn, Tick);
        }

        _ranAtNs = long.Max(_ranAtNs, nowNs);
    }
}
