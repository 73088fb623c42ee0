using System;
using System.Linq;
using System.Text;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol.Releases;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed;

namespace CoreEngine.Releases;

/// <summary>Skips a bad command and all behind it, up to an entry that the restarted replicas propose. So the log
/// decides where the skip ends, and no replica needs to know how far the others' logs went.</summary>
/// <remarks>If the command was an alarm, that entry suspends it until the members run another release. Shard's thread
/// only.</remarks>
internal sealed class SkipWindow(GroupContext group, Applier applier, SkippedEntries skipped, ReleaseOutbox outbox)
{
    private readonly IAlarms? _alarms = (group.Machine as IReleasedMachine)?.Methods as IAlarms;

    /// <summary>Ends a batch before an entry that a token names, and begins the skip if the batch starts with it.
    /// </summary>
    internal ReadOnlySpan<byte> Take(ReadOnlySpan<byte> records, ReleaseLedger ledger, scoped ref int count)
    {
        if (skipped.NamesNoneFrom(RecordHeader.IndexOf(records)))
        {
            return records;
        }

        Begin(records, ledger);
        int length = RecordHeader.SizeAt(records, out _);
        for (count = 1; length < records.Length && !skipped.Names(RecordHeader.IndexOf(records[length..])); count++)
        {
            length += RecordHeader.SizeAt(records[length..], out _);
        }

        return records[..length];
    }

    /// <summary>No thread is inside the state machine.</summary>
    internal void LedgerChanged(ReleaseLedger ledger)
    {
        skipped.RestFrom = ledger.Skips.From;
        skipped.Marker.Page.SkipsRest = ledger.Secret is null ? 0 : 1UL;
        _alarms?.Suspended = ledger.Skips.Alarms is []
            ? null
            : [.. ledger.Skips.Alarms.Select(static it => Encoding.UTF8.GetString(it.Name))];
    }

    /// <param name="members">Those that have a state machine; empty until the replica has announced itself. A skip
    /// waits for that, so that it records this release.</param>
    internal void Step(ReleaseLedger ledger, uint[] members)
    {
        if (members is [])
        {
            return;
        }

        SkipLedger skips = ledger.Skips;
        if (skips.From != 0 && outbox.IsDue(ReleaseAction.EndSkip, skips.From))
        {
            byte[] alarm = Encoding.UTF8.GetBytes(_alarms?.Find(skips.Command) ?? "");
            outbox.Propose(new(ReleaseAction.EndSkip, group.Shard.Replica, skips.From) { Alarm = alarm });
        }

        if (skips.Alarms is not [] && FindReplaced(ledger, members) is { } fixedAlarm
            && outbox.IsDue(ReleaseAction.ResumeAlarm, fixedAlarm.Index))
        {
            outbox.Propose(new(ReleaseAction.ResumeAlarm, group.Shard.Replica, fixedAlarm.Index));
        }
    }

    private static SuspendedAlarm? FindReplaced(ReleaseLedger ledger, uint[] members) =>
        ledger.Skips.Alarms.FirstOrDefault(alarm => Array.TrueForAll(
            members, replica => ledger.Find(replica) is { } member && !alarm.Builds.Contains(member.Release.Build)));

    /// <remarks>The secret shows that no member runs an engine that lacks the entries for this.</remarks>
    private void Begin(ReadOnlySpan<byte> record, ReleaseLedger ledger)
    {
        RecordHeader header = RecordHeader.Read(record);
        if (!skipped.Names(header.Index) || ledger is not { Secret: not null, Skips.From: 0 }
            || !EntryCodec.TryRead(header, record, out Entry entry)
            || !skipped.TrySkipRest(header.Index, entry.Stamp, isStored: header.Index <= applier.ResumeIndex))
        {
            return;
        }

        ReadOnlySpan<byte> command =
            (entry.Flags & EntryFlags.Packed) == 0 ? entry.Payload : new DecompressedCommands().Restore(entry.Payload);
        ledger.Skips.Begin(header.Index, command, ledger.Members);
        LedgerChanged(ledger);
        group.Report(LogEvent.CommandFailed, $"skipping the commands from index {header.Index} up to the restart");
        group.Control.Signal();
    }
}
