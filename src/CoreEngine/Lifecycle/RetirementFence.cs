using System;
using System.IO;
using System.Threading;
using CoreEngine.IO;
using CoreEngine.IO.Ring;

namespace CoreEngine.Lifecycle;

/// <summary>Stops a replica from acknowledging changes of documents between its handover and its removal.</summary>
/// <remarks>It outlasts restarts and partitions, during which the removal may happen unseen. Thread-safe.</remarks>
internal sealed class RetirementFence
{
    /// <summary>A removal may rely on the fence for this long after it was asked for.</summary>
    internal const long TrustedNs = LeaseNs * 2 / 3;

    private const string FileName = "retiring.txt";

    /// <summary>A retirement may have been abandoned if it has not asked for this long.</summary>
    private const long LeaseNs = 30_000_000_000;

    private readonly Lock _gate = new();
    private readonly EngineOptions _options;
    private volatile bool _isRaised;
    private long _untilNs;
    private int _generation;

    internal RetirementFence(EngineOptions options, long nowNs)
    {
        (_options, _untilNs) = (options, nowNs + LeaseNs);
        _isRaised = File.Exists(Marker);
    }

    internal bool IsRaised => _isRaised;

    /// <summary>When <see cref="Review"/> is next due.</summary>
    internal long DeadlineNs => _isRaised ? Volatile.Read(ref _untilNs) : long.MaxValue;

    private string? Marker => _options.Memory is null ? Path.Combine(_options.Directory, FileName) : null;

    /// <summary>Raises or prolongs the fence. Blocks.</summary>
    /// <returns>A number that stays the same for as long as no change can have been acknowledged.</returns>
    internal int Raise(long nowNs)
    {
        lock (_gate)
        {
            if (!_isRaised && Marker is not null)
            {
                DurableFile.Write(_options.Directory, FileName, "");
            }

            Volatile.Write(ref _untilNs, nowNs + LeaseNs);
            _isRaised = true;
            return _generation;
        }
    }

    /// <summary>Lifts the fence of an abandoned retirement, once a leader shows that this is still a member.</summary>
    internal void Review(Group control, long nowNs)
    {
        lock (_gate)
        {
            if (nowNs >= _untilNs && control is { Status.Leader: not 0, Members.IsRemoved: false })
            {
                Lift();
            }

            Volatile.Write(ref _untilNs, long.Max(_untilNs, nowNs + (_options.ElectionMax.Ticks * 100)));
        }
    }

    internal void Lift()
    {
        lock (_gate)
        {
            (_isRaised, _generation) = (false, _generation + 1);
            try
            {
                if (Marker is not null)
                {
                    DurableFile.Delete(_options.Directory, FileName);
                }
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                _options.Report(
                    LogEvent.CallbackFailed,
                    $"after a restart, this replica will refuse changes of documents for {LeaseNs / 1_000_000_000} "
                    + $"seconds, because it cannot delete {Marker}: {error.Message}");
            }
        }
    }
}
