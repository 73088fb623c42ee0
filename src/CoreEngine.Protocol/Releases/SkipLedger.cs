using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Releases;

/// <summary>An alarm whose commands are rejected, because an operator has skipped one.</summary>
/// <param name="Name">In UTF-8.</param>
/// <param name="Index">The entry that was skipped.</param>
/// <param name="Builds">The releases that ran when it failed, or while it was skipped.</param>
internal sealed record SuspendedAlarm(byte[] Name, ulong Index, ulong[] Builds);

/// <summary>The part of the <see cref="ReleaseLedger"/> that says which commands are rejected without being run.
/// </summary>
internal sealed class SkipLedger
{
    /// <summary>An alarm has no arguments, so a longer command is none.</summary>
    internal const int AlarmBytesMax = 1024;
    private const int AlarmsMax = 64;

    /// <summary>Enough for each member to run one release at the failure, and another at the restart.</summary>
    private const int BuildsMax = 2 * Limits.ReplicasMax;

    private readonly List<SuspendedAlarm> _alarms = [];
    private ulong[] _builds = [];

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
            _builds = ReadBuilds(ref reader),
            Command = reader.Bytes(AlarmBytesMax).ToArray(),
        };
        for (ulong left = reader.Number(AlarmsMax); left > 0 && reader.IsValid; left--)
        {
            skips._alarms.Add(new(reader.Bytes(AlarmBytesMax).ToArray(), reader.Number(), ReadBuilds(ref reader)));
        }

        return skips;
    }

    /// <param name="members">The ledger's members at that index.</param>
    internal void Begin(ulong index, ReadOnlySpan<byte> command, IReadOnlyList<LedgerMember> members)
    {
        Invariant.Holds(From == 0);
        Invariant.Holds(index != 0);
        (From, Command) = (index, command.Length <= AlarmBytesMax ? command.ToArray() : []);
        foreach (LedgerMember member in members)
        {
            Suspect(member.Release.Build);
        }
    }

    /// <summary>A release that runs during a skip is no fix, because one that had fixed the command would need no
    /// token. It may have failed there in a replay, which the log does not show.</summary>
    internal void Suspect(ulong build)
    {
        if (From != 0 && _builds.Length < BuildsMax && Array.IndexOf(_builds, build) < 0)
        {
            _builds = [.. _builds, build];
        }
    }

    /// <param name="alarm">The name of the alarm that the first command was; empty if it was none.</param>
    internal void End(ReadOnlySpan<byte> alarm)
    {
        Invariant.Holds(From != 0);
        if (!alarm.IsEmpty && _alarms.Count < AlarmsMax)
        {
            _alarms.Add(new(alarm.ToArray(), From, _builds));
        }

        (From, _builds, Command) = (0, [], []);
    }

    /// <summary>Lets the alarm that was skipped at this index run again, if it is still suspended.</summary>
    internal void Resume(ulong index) => _alarms.RemoveAll(alarm => alarm.Index == index);

    internal void Write(ByteBuffer target)
    {
        target.Varint(From);
        WriteBuilds(target, _builds);
        target.Bytes(Command);
        target.Varint((ulong)_alarms.Count);
        foreach (SuspendedAlarm alarm in _alarms)
        {
            target.Bytes(alarm.Name);
            target.Varint(alarm.Index);
            WriteBuilds(target, alarm.Builds);
        }
    }

    private static ulong[] ReadBuilds(ref FieldReader reader)
    {
        ulong[] builds = new ulong[reader.Number(BuildsMax)];
        for (int i = 0; i < builds.Length; i++)
        {
            builds[i] = reader.Number();
        }

        return builds;
    }

    private static void WriteBuilds(ByteBuffer target, ulong[] builds)
    {
        target.Varint((ulong)builds.Length);
        foreach (ulong build in builds)
        {
            target.Varint(build);
        }
    }
}
