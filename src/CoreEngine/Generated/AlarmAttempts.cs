using System;
using CoreEngine.IO.Ring;

namespace CoreEngine.Generated;

/// <summary>Counts an alarm's failures in a row, and derives its backoff and its problem from them.</summary>
/// <remarks>It lasts for one leadership, and only that alarm's loop uses it.</remarks>
/// <param name="isAtomic">A rejected run changes nothing.</param>
internal sealed class AlarmAttempts(Alarm alarm, bool isAtomic)
{
    internal static readonly TimeSpan BackoffMin = TimeSpan.FromMilliseconds(25);
    internal static readonly TimeSpan BackoffMax = TimeSpan.FromSeconds(10);

    /// <summary>After this many failures in a row, health names the alarm.</summary>
    private const int QuietFailures = 8;

    /// <summary>How long health names a rejection that moved the due time, unless a later run succeeds.</summary>
    private static readonly TimeSpan Memory = TimeSpan.FromMinutes(10);

    private DateTimeOffset? _due;
    private CommandResult<ValueTuple>? _unjudged;
    private int _failures;
    private long _failedAtNs;
    private string? _cause;
    private bool _isRejected;

    /// <summary>A rejected run moved the due time, so no later run does its work.</summary>
    private bool _hasPassedOver;

    /// <summary>What is left of the backoff; null after a success.</summary>
    internal TimeSpan? Backoff => _failures == 0 ? null
        : new TimeSpan(long.Min(BackoffMin.Ticks << int.Min(_failures - 1, 16), BackoffMax.Ticks))
            - AppliedSignal.Since(_failedAtNs);

    /// <summary>When <see cref="Problem"/> ends by itself, if it does.</summary>
    internal TimeSpan? ForgetsIn => _hasPassedOver ? Memory - AppliedSignal.Since(_failedAtNs) : null;

    /// <summary>The alarm has already run for this due time.</summary>
    internal bool IsRepeat => alarm.Progress is not null;

    internal string? Problem => _hasPassedOver ? $"was rejected, and its due time moved all the same ({_cause})"
        : _failures >= QuietFailures ? $"is still due at {_due:O} ({_cause})"
        : null;

    /// <summary>Takes the result of a proposal. The next due time decides what it means.</summary>
    internal void Record(CommandResult<ValueTuple> result) => _unjudged = result;

    /// <summary>Takes the due time that was just read.</summary>
    internal void Observe(DateTimeOffset? due, DateTimeOffset now)
    {
        bool hasMoved = due != _due;
        (_due, alarm.Progress) = (due, hasMoved ? null : alarm.Progress);
        if (_unjudged is { } result)
        {
            _unjudged = null;
            Judge(result, hasMoved);
        }
        else if (_hasPassedOver ? ForgetsIn <= TimeSpan.Zero : hasMoved && !(_isRejected && due <= now))
        {
            // Another command has removed the work. While any is due, a rejection would only repeat.
            Reset();
        }
    }

    private void Judge(CommandResult<ValueTuple> result, bool hasMoved)
    {
        bool isRejected = result.Status == CommandStatus.Rejected && result.Error is not Alarm.NotDue
            && !(isAtomic && hasMoved);

        // The first run for a due time is not measured, so an alarm that moves it pays nothing.
        string? cause = isRejected ? result.Error ?? "it was rejected"
            : hasMoved ? null
            : result.Status == CommandStatus.Applied ? alarm.Progress?.FindStall()
            : result.Error ?? $"its proposal ended as {result.Status}";
        alarm.Progress ??= hasMoved ? null : new();
        if (cause is null)
        {
            Reset();
            return;
        }

        (_failures, _failedAtNs, _cause) = (int.Min(_failures + 1, int.MaxValue - 1), MonotonicClock.Now(), cause);
        (_isRejected, _hasPassedOver) = (isRejected, hasMoved);
    }

    private void Reset() => (_failures, _isRejected, _hasPassedOver) = (0, false, false);
}
