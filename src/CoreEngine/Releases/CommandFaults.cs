using System;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Typed;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Releases;

/// <summary>Names the entry at which a state machine throws, never returns or ends the process, with the remedies.
/// </summary>
/// <remarks>Shard's thread only, unless a member says otherwise.</remarks>
internal sealed class CommandFaults
{
    /// <summary>A kill can hit any command, but hardly the same one at the next start too.</summary>
    private const ulong EndsMax = 2;

    private const string EndsProcess = "the process has ended in this entry at two starts in a row, as after a stack "
        + "overflow, so this start has not run it. The next one tries again";

    private readonly GroupContext _group;
    private readonly IReleasedMachine _machine;
    private readonly SkippedEntries _skipped;
    private readonly CommandMarker _marker;
    private readonly Action<ulong, ulong, string> _pause;

    /// <summary>The index of the entry that this start must not run; 0 if none.</summary>
    private readonly ulong _barred;

    /// <summary>Set once the state machine has been kept from that entry.</summary>
    private CommandContext? _reached;

    /// <param name="pause">Takes the entry's index, the lowest index of a snapshot that ends the pause, and why.
    /// </param>
    internal CommandFaults(
        GroupContext group, IReleasedMachine machine, SkippedEntries skipped, Action<ulong, ulong, string> pause)
    {
        (_group, _machine, _skipped, _marker, _pause) = (group, machine, skipped, skipped.Marker, pause);
        group.DescribeRunning = DescribeRunning;
        (ulong index, ulong stamp, ulong ends) = _marker.Interrupted;
        _barred = ends >= EndsMax ? index : 0;
        if (index != 0 && !skipped.Names(index))
        {
            string next = _barred == 0 ? ", as after a kill or a stack overflow. It runs again now" : " again";
            group.Report(
                LogEvent.CommandFailed,
                $"the last process ended in the entry at index {index}{next}. If no replica gets past it, fix the "
                + $"cause and restart, or {Advice(index, stamp)}");
        }
    }

    /// <summary>On the state machine's thread, before each command. Returns true if it must be skipped.</summary>
    internal bool Skips(CommandContext entry)
    {
        if (_skipped.TrySkip(entry))
        {
            return true;
        }

        if (IsBarred(entry))
        {
            _reached = entry;
            throw new InvalidOperationException(EndsProcess);
        }

        _marker.Enter(entry.Index, entry.Stamp);
        return false;
    }

    /// <returns>False if the group has stopped or paused instead.</returns>
    internal bool TryEnter(VersionRise rise)
    {
        CommandContext entry = rise.Context;
        (_marker.Page.RiseIndex, _marker.Page.RiseFrom) = (entry.Index, (ulong)rise.PreviousVersion);
        if (IsBarred(entry))
        {
            _reached = entry;
            return !TryHandle(new InvalidOperationException(EndsProcess), rise, entry.Index);
        }

        _marker.Enter(entry.Index, entry.Stamp);
        return true;
    }

    /// <returns>False if the error did not come from a command or a version's rise.</returns>
    internal bool TryHandle(Exception error, VersionRise? rise, ulong lastIndex)
    {
        _marker.Leave(0);
        (CommandContext? barred, _reached) = (_reached, null);
        if ((barred ?? rise?.Context ?? _machine.Failed) is not { } failed)
        {
            return false;
        }

        string cause = error.Message.TrimEnd('.');
        if (error is UnreadableCommandException unreadable)
        {
            _pause(
                failed.Index,
                lastIndex,
                unreadable.HasRemedy ? cause
                : $"{cause}. Deploy a release that can, or start this replica with {_group.Options.RebuildAdvice}"
                    + (_machine.Rows is RowMachine { IsUnreadable: true }
                        ? " if the rows have changed since"
                        : $". If no release can, {SkipAdvice(failed)}"));
            return true;
        }

        string during = rise is null ? "" : $" while it entered version {failed.ApplicationVersion}";
        string verb = barred is null ? "threw" : "was stopped";
        cause = $"the state machine of group '{_group.Name}' {verb} at index {failed.Index}{during}: {cause}"
            .TrimEnd('.');
        string remedy =
            $"If every replica has this fault, fix the cause and restart, or {Advice(failed.Index, failed.Stamp)}";
        if (_group.Options.Rebuild || _group.IsRebuilding)
        {
            _pause(failed.Index, lastIndex, $"{cause}; it waits for a peer's snapshot. {remedy}");
            return true;
        }

        _group.Control.Fail(new EngineFault(
            $"{cause}; the group has stopped here to prevent divergence. {remedy}. If only this one has it, correct "
            + $"its release or its disk, or start it with {_group.Options.RebuildAdvice}",
            error));
        return true;
    }

    /// <summary>A state machine that runs every command has met an entry with the leader's result.</summary>
    /// <param name="isNext">All entries before it have been applied.</param>
    internal void MeetResult(ulong index, bool isNext)
    {
        if (isNext)
        {
            _pause(
                index,
                index,
                $"the group has run its commands as transactions since index {index} or earlier, and this release "
                + "cannot apply those. Deploy one whose class does not set Deterministic in [Replicated]");
        }
    }

    /// <summary>How to skip this entry alone.</summary>
    internal string SkipAdvice(in CommandContext entry) => SkipAdvice(entry.Index, entry.Stamp);

    private bool IsBarred(in CommandContext entry) =>
        entry.Index == _barred && entry.Stamp == _marker.Interrupted.Stamp;

    /// <summary>Any thread. Null unless the state machine is in a command or a version's rise.</summary>
    private string? DescribeRunning() =>
        _marker.Read() is { Index: not 0 } page && (page.Index == page.RiseIndex || _machine.Failed is not null)
            ? $"the entry at index {page.Index} has not returned. If it is endless, and so no replica gets past it, "
                + $"fix the cause and restart, or {Advice(page.Index, page.Stamp)}"
            : null;

    /// <summary>Any thread. The commands behind an entry are offered only if this replica has never got past it.
    /// Otherwise their callers may have had their results.</summary>
    private string Advice(ulong index, ulong stamp)
    {
        MarkerPage page = _marker.Read();
        string prefix = _group.Options.KeyPrefix;
        if (index == page.RiseIndex && index > _skipped.RanIndex)
        {
            return $"set {prefix}MaxApplicationVersion to {page.RiseFrom} and {SkipAdvice(index, stamp)}";
        }

        return page.SkipsRest == 0 || index <= ulong.Max(_skipped.RanIndex, page.UnknownUpTo)
            ? SkipAdvice(index, stamp)
            : $"add \"{SkipToken.OfRest(index, stamp)}\" to {prefix}SkipCommands on every replica and restart them. "
                + "That rejects this command and those that wait behind it, whose callers have had no result. To "
                + "reject only this one, and stop again at the next bad one, give every replica "
                + $"{SkipToken.Of(index, stamp)} instead";
    }

    private string SkipAdvice(ulong index, ulong stamp) => index <= _skipped.RanIndex
        ? "go back to the release that has already run this entry here"
        : $"add \"{SkipToken.Of(index, stamp)}\" to {_group.Options.KeyPrefix}SkipCommands on every replica"
            + (index <= _marker.Read().UnknownUpTo ? ", which discards it even if an earlier run acknowledged it" : "");
}
