using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Releases;

/// <summary>An alarm whose commands are rejected, because an operator has skipped one.</summary>
/// <param name="Name">In UTF-8.</param>
/// <param name="Index">The entry that was skipped.</param>
/// <param name="Build">The release in which it failed.</param>
internal sealed record SuspendedAlarm(byte[] Name, ulong Index, ulong Build);

/// <summary>The part of the <see cref="ReleaseLedger"/> that says which commands are rejected without being run.
/// </summary>
internal sealed class SkipLedger
{
    /// <summary>An alarm has no arguments, so a longer command is none.</summary>
    internal const int AlarmBytesMax = 1024;
    private const int AlarmsMax = 64;

    private readonly List<SuspendedAlarm> _alarms = [];
    private ulong _build;

    /// <summary>Every command from this index on is skipped, until <see cref="End"/>; 0 if none is.</summary>
    internal ulong From { get; private set; }

    /// <summary>The command at <see cref="From"/> if it may be an alarm; otherwise empty.</summary>
    internal byte[] Command { get; private set; } = [];

    internal IReadOnlyList<SuspendedAlarm> Alarms => _alarms;

    internal bool IsEmpty => From == 0 && _alarms is [];

    internal static SkipLedger Read(ref FieldReader reader)
    {
        var skips = new SkipLedger
        {
            From = reader.Number(),
            _build = reader.Number(),
            Command = reader.Bytes(AlarmBytesMax).ToArray(),
        };
        for (ulong left = reader.Number(AlarmsMax); left > 0 && reader.IsValid; left--)
        {
            skips._alarms.Add(new(reader.Bytes(AlarmBytesMax).ToArray(), reader.Number(), reader.Number()));
        }

        return skips;
    }

    /// <param name="build">The release that the members ran at that index.</param>
    internal void Begin(ulong index, ReadOnlySpan<byte> command, ulong build)
    {
        Invariant.Holds(From == 0);
        Invariant.Holds(index != 0);
        (From, _build, Command) = (index, build, command.Length <= AlarmBytesMax ? command.ToArray() : []);
    }

    /// <param name="alarm">The name of the alarm that the first command was; empty if it was none.</param>
    internal void End(ReadOnlySpan<byte> alarm)
    {
        Invariant.Holds(From != 0);
        if (!alarm.IsEmpty && _alarms.Count < AlarmsMax)
        {
            _alarms.Add(new(alarm.ToArray(), From, _build));
        }

        (From, _build, Command) = (0, 0, []);
    }

    /// <summary>Lets the alarm that was skipped at this index run again, if it is still suspended.</summary>
    internal void Resume(ulong index) => _alarms.RemoveAll(alarm => alarm.Index == index);

    internal void Write(ByteBuffer target)
    {
        target.Varint(From);
        target.Varint(_build);
        target.Bytes(Command);
        target.Varint((ulong)_alarms.Count);
        foreach (SuspendedAlarm alarm in _alarms)
        {
            target.Bytes(alarm.Name);
            target.Varint(alarm.Index);
            target.Varint(alarm.Build);
        }
    }
}
