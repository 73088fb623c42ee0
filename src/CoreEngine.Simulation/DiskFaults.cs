using System;
using System.Collections.Generic;
using CoreEngine.IO.Log;

namespace CoreEngine.Simulation;

/// <summary>Disk faults that persist across a restart.</summary>
[Flags]
internal enum DiskHarm
{
    None = 0,

    /// <summary>Bits have flipped in old data. A checksum must detect it.</summary>
    Rotten = 1,

    /// <summary>
    /// An acknowledged write is missing from its location. At the end of a log this is indistinguishable from a torn
    /// write, so it is not an engine bug, and the replica is not restarted.
    /// </summary>
    LostWrite = 2,

    /// <summary>Reformatted with the same replica ID, so its votes and log are lost.</summary>
    Wiped = 4,

    /// <summary>Replaced by an unformatted disk.</summary>
    Replaced = 8,
}

/// <summary>The outcome of one durable write.</summary>
internal enum WriteFate
{
    /// <summary>The write succeeds.</summary>
    Done,

    /// <summary>The write is acknowledged but discarded.</summary>
    Lost,

    /// <summary>The write is acknowledged but lands at another offset of the file.</summary>
    Misdirected,
}

/// <summary>The scheduled and past faults of one disk.</summary>
internal sealed class DiskFaults
{
    private WriteFate _fate;
    private int _writesBefore;

    /// <summary>The faults that persist across a restart.</summary>
    internal DiskHarm Harm
    {
        get;
        set
        {
            field = value;
            WasHarmed |= value != DiskHarm.None;
        }
    }

    /// <summary>Whether the disk ever had a persistent fault. The monitored group may have been repaired since, while
    /// other groups have not.</summary>
    internal bool WasHarmed { get; private set; }

    internal bool IsHarmed => Harm != DiskHarm.None;

    /// <summary>Reads that fail from now on.</summary>
    internal int ReadsToFail { get; set; }

    /// <summary>Decides where a misdirected write lands.</summary>
    internal long Amount { get; private set; }

    /// <summary>Schedules an outcome for the durable write that follows the given number of writes.</summary>
    internal void Arm(WriteFate fate, int writesBefore, long amount)
    {
        _fate = fate;
        _writesBefore = writesBefore;
        Amount = amount;
        Harm |= DiskHarm.LostWrite;
    }

    /// <summary>The intended segment and byte range of the lost write.</summary>
    internal (ulong Segment, long Offset, long Length) Lost { get; set; }

    /// <summary>Whether the corruption reported by recovery covers the lost write.</summary>
    internal bool IsLossFound(IReadOnlyList<LogCorruption> damages)
    {
        foreach (LogCorruption corruption in damages)
        {
            long bytes = (long)((corruption.EndLsn - corruption.Lsn) / LogFormat.StreamBytes) * LogFormat.PageBytes;
            bool covers = corruption.Segment == Lost.Segment && Lost.Length > 0 && corruption.Offset <= Lost.Offset
                && Lost.Offset + Lost.Length <= corruption.Offset + bytes;
            if (covers)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Some read has failed.</summary>
    internal bool HasFailedReads { get; private set; }

    internal void ForgetFailedReads() => HasFailedReads = false;

    internal bool TakeReadFailure()
    {
        bool fails = ReadsToFail > 0;
        HasFailedReads |= fails;
        ReadsToFail -= fails ? 1 : 0;
        return fails;
    }

    internal WriteFate TakeFate()
    {
        if (_fate == WriteFate.Done || _writesBefore-- > 0)
        {
            return WriteFate.Done;
        }

        WriteFate fate = _fate;
        _fate = WriteFate.Done;
        return fate;
    }
}
