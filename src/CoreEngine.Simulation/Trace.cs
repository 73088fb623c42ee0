using System;
using System.Globalization;

namespace CoreEngine.Simulation;

/// <summary>The kinds of simulation event.</summary>
internal enum TraceKind : byte
{
    Sent,
    Lost,
    Delivered,
    Completed,
    Turned,
    Started,
    Killed,
    PowerCut,
    Fault,
    Proposed,
    Answered,
    Read,
    Refused,
}

/// <summary>A rolling hash of all simulation events, used to check that two runs of a seed are identical.</summary>
/// <remarks>Takes numbers only, never addresses or strings' hashes: those differ per process.</remarks>
internal sealed class Trace
{
    /// <summary>The hash of all events.</summary>
    internal ulong Hash { get; private set; } = 0xCBF29CE484222325;

    internal long Events { get; private set; }

    /// <summary>When set, receives every event as a line.</summary>
    internal Action<string>? Writer { get; set; }

    /// <summary>When set, receives each line that a replica logs.</summary>
    internal Action<uint, LogLine>? Listener { get; set; }

    /// <summary>The number of events between calls of <see cref="HashWriter"/>.</summary>
    internal long HashEvery { get; set; } = long.MaxValue;

    /// <summary>If set, receives the event count and hash, to locate where two runs diverge.</summary>
    internal Action<long, ulong>? HashWriter { get; set; }

    internal void Add(long now, TraceKind kind, uint replica, ulong first, ulong second)
    {
        Events++;
        Mix(unchecked((ulong)now));
        Mix(((ulong)kind << 32) | replica);
        Mix(first);
        Mix(second);
        if (Events % HashEvery == 0)
        {
            HashWriter?.Invoke(Events, Hash);
        }

        Writer?.Invoke(string.Create(
            CultureInfo.InvariantCulture,
            $"{Events,8} {now / 1_000_000.0,12:F6} ms  {kind,-9} replica {replica}  {first:x} {second:x}"));
    }

    /// <summary>Outputs a replica's log message. It does not count as an event.</summary>
    internal void Say(long now, uint replica, LogLine line)
    {
        Listener?.Invoke(replica, line);
        Say(now, replica, line.Message);
    }

    /// <summary>Outputs a remark of the simulator.</summary>
    internal void Say(long now, uint replica, string text)
    {
        Writer?.Invoke(string.Create(
            CultureInfo.InvariantCulture,
            $"         {now / 1_000_000.0,12:F6} ms  Said      replica {replica}  {text}"));
    }

    private void Mix(ulong value)
    {
        unchecked
        {
            ulong mixed = (Hash ^ value) * 0x9E3779B97F4A7C15;
            Hash = mixed ^ (mixed >> 29);
        }
    }
}
