using System;
using System.Collections.Generic;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Formatting, opening and closing. Blocking: they drive the ring themselves, before and after anybody else
/// uses it.</summary>
internal sealed partial class SegmentedLog
{
    /// <summary>
    /// Makes a directory a replica's own: superblock and first segment, durable when the call returns.
    /// </summary>
    /// <returns>Formatted, AlreadyFormatted or IoFailed.</returns>
    internal static LogOpenResult Format(IIoRing ring, in LogIdentity identity, LogOptions options) =>
        new LogFormatter(ring, options).Format(in identity);

    /// <summary>
    /// Opens the log of a directory: makes what is there durable, walks it, shows every sound record, finds its end.
    /// </summary>
    /// <param name="replica">Whose directory it must be.</param>
    /// <param name="cluster">Which cluster's it must be; null: any.</param>
    /// <param name="visitor">
    /// Is shown the records in order, and what is damaged at its place.
    /// </param>
    internal static LogOpenResult Open(
        IIoRing ring, LogOptions options, uint replica, ClusterId? cluster, ILogVisitor visitor)
    {
        using var opener = new LogOpener(ring, options, visitor);
        LogOpenResult result = opener.Open(replica, cluster);
        return opener.State is { } state
            ? result with { Log = new SegmentedLog(ring, options, state, opener.SuperblockWriter!, opener.Spares!) }
            : result;
    }

    /// <summary>
    /// Closes in good order: writes what is staged, waits for it, writes the seal. Blocking; drives the ring itself.
    /// </summary>
    /// <returns>
    /// False when the log had or met a fault, or the disk is full: nothing more was acknowledged than
    /// <see cref="DurableEnd"/> says.
    /// </returns>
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

                // False also while a roll makes room for the seal.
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
        IReadOnlyList<LogDamage> Damages);
}
