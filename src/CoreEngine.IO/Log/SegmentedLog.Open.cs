using System;
using System.Collections.Generic;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Formatting, opening and closing. These block, and need exclusive use of the ring.</summary>
internal sealed partial class SegmentedLog
{
    /// <summary>Creates the superblock and the first segment, durably.</summary>
    /// <returns>Formatted, AlreadyFormatted or IoFailed.</returns>
    internal static LogOpenResult Format(IIoRing ring, in LogIdentity identity, LogOptions options) =>
        new LogFormatter(ring, options).Format(in identity);

    /// <summary>Opens a log: fsyncs its files, replays every intact record and finds the end.</summary>
    /// <param name="replica">The expected replica ID.</param>
    /// <param name="cluster">The expected cluster; null accepts any.</param>
    /// <param name="visitor">Receives the records and any corruption in log order.</param>
    internal static LogOpenResult Open(
        IIoRing ring, LogOptions options, uint replica, ClusterId? cluster, ILogVisitor visitor)
    {
        using var opener = new LogOpener(ring, options, visitor);
        LogOpenResult result = opener.Open(replica, cluster);
        return opener.State is { } state
            ? result with { Log = new SegmentedLog(ring, options, state, opener.SuperblockWriter!, opener.Spares!) }
            : result;
    }

    /// <summary>Closes cleanly: writes the staged batch, waits for it, then writes the seal. Blocks.</summary>
    /// <returns>False after a fault or on a full disk; only data below <see cref="DurableEnd"/> is durable.</returns>
    internal bool Seal()
    {
        if (_isClosed)
        {
            return Fault is null;
        }

        (_ring as RetryingRing)?.IsEnabled = false;
        var events = new IoEvent[16];
        bool isSealing = false;
        while (Fault is null)
        {
            if (InFlight == 0 && StagedBytes == 0)
            {
                if (isSealing)
                {
                    break;
                }

                // Stays false if a new segment must be started first.
                isSealing = SubmitStaged(BatchFlags.Seal) && !_isRolling;
            }
            else
            {
                _ = TrySubmit();
            }

            if (InFlight == 0 && !_spares.IsRunning)
            {
                break;
            }

            Drain(events);
        }

        _isClosed = true;
        return Fault is null && isSealing;
    }

    /// <summary>Makes space for more records just before <see cref="Seal"/>. Blocks.</summary>
    /// <returns>False if nothing could be written.</returns>
    internal bool TryFlush()
    {
        (_ring as RetryingRing)?.IsEnabled = false;
        ulong before = DurableEnd;
        var events = new IoEvent[16];
        while (Fault is null && DurableEnd == before && (TrySubmit() || InFlight > 0 || _spares.IsRunning))
        {
            Drain(events);
        }

        return DurableEnd > before;
    }

    private void Drain(IoEvent[] events)
    {
        int count = _ring.SubmitAndReap(events, 1_000_000_000);
        foreach (IoEvent ended in events.AsSpan(0, count))
        {
            _ = OnEvent(in ended);
        }
    }

    /// <summary>What recovery hands to the open log.</summary>
    internal sealed record OpenState(
        Superblock Superblock,
        SegmentTable Segments,
        LogIndex Index,
        CarriedRecords Carried,
        Prng Salts,
        int File,
        long NewestBytes,
        ulong EndLsn,
        ulong PreviousLsn,
        uint PreviousChecksum,
        RunList PreviousRuns,
        IReadOnlyList<LogCorruption> Corruptions);
}
