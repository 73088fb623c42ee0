using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Sockets;
using CoreEngine.Threading;

namespace CoreEngine.Cli.Server;

/// <summary>Tracks whether a connection's input has waited through a pause of the process. Its client may have given
/// up and written elsewhere since, so the writes in that input must not run.</summary>
/// <remarks>Input is late until none is left, because the rest of it may have waited at the client. Loop's thread only.
/// </remarks>
internal sealed class LateInput(PauseWatch pauses, LoopSocket socket, ClientPipe pipe)
{
    internal const string Refusal =
        "ERR refused Paused: the server was paused while this command waited, and did not run it; send it again";

    /// <summary>Whatever is younger than this has not waited. It may have come before the pause was noticed.</summary>
    private const int FreshMs = 250;

    /// <summary>If the age of connections is unknown, the listen queue counts as empty this long after a pause.
    /// </summary>
    private const int BacklogMs = 1000;

    private long _pauseEndMs;
    private bool _isTaking;
    private bool _isLate;

    /// <summary>The bytes of late input. A few cannot have filled the socket and held back more at the client.
    /// </summary>
    private long _bytes;

    /// <summary>Watches for a pause that is longer than the proposal timeout.</summary>
    /// <returns>The watch, and its checks, which run with the engine's until either stops.</returns>
    internal static (PauseWatch Pauses, Task Checks) Watch(Engine engine, Action onPause, CancellationToken stop)
    {
        Housekeeping housekeeping = engine.Host.Housekeeping;
        long gapMsMax = long.Max((long)engine.ProposalTimeout.TotalMilliseconds, 3 * Housekeeping.PeriodMs);
        var watch = new PauseWatch(
            Environment.TickCount64, gapMs => gapMs > gapMsMax && !housekeeping.IsStopped, _ => onPause());
        return (watch, RunAsync());

        async Task RunAsync()
        {
            Task watching = housekeeping.UntilAsync(CheckAndContinue, stop);
            await watching.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        bool CheckAndContinue()
        {
            _ = watch.Check(Environment.TickCount64);
            return false;
        }
    }

    /// <summary>Marks the waiting input as late, if there has been a pause since the last call.</summary>
    internal void Notice()
    {
        long endMs = pauses.Check(Environment.TickCount64);
        if (endMs != _pauseEndMs && !socket.IsClosed)
        {
            _pauseEndMs = endMs;
            _isLate |= (_isTaking || pipe.HasInput) && (socket.ReceivedBytes > 0 || WasQueued());
        }
    }

    /// <summary>The session starts the commands in this many bytes.</summary>
    internal void Begin(long bytes) => (_isTaking, _bytes) = (true, _bytes + bytes);

    /// <summary>The session has started the commands at hand.</summary>
    internal void End(bool isBetweenCommands)
    {
        _isTaking = false;
        _isLate = _isLate && (!isBetweenCommands || pipe.HasInput);
        _bytes = _isLate ? _bytes : 0;
    }

    /// <summary>Whether the current command is late. The kernel knows only the age of the last one.</summary>
    /// <param name="isLast">No bytes at hand follow it.</param>
    internal bool Includes(bool isLast)
    {
        Notice();
        return _isLate && !(isLast && _bytes <= ServerLimits.LargeCommandBytes
            && socket.Counters is { SinceReceivedMs: < FreshMs } && !pipe.HasInput);
    }

    /// <summary>Whether this new connection waited in the listen queue during the pause.</summary>
    private bool WasQueued()
    {
        long sinceMs = Environment.TickCount64 - _pauseEndMs;
        return socket.Counters is { } counters ? counters.SinceSentMs >= sinceMs + FreshMs : sinceMs < BacklogMs;
    }
}
