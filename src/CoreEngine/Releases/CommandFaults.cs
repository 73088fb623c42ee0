using System;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Typed;

namespace CoreEngine.Releases;

/// <summary>Stops or pauses a group at an entry that its state machine cannot apply, and names the remedies.</summary>
/// <param name="pause">Takes the entry's index, the lowest index of a snapshot that ends the pause, and why.</param>
internal sealed class CommandFaults(GroupContext group, IReleasedMachine machine, Action<ulong, ulong, string> pause)
{
    /// <returns>False if the error did not come from a command or a version's rise.</returns>
    internal bool TryHandle(Exception error, VersionRise? rise, ulong lastIndex)
    {
        if ((rise?.Context ?? machine.Failed) is not { } failed)
        {
            return false;
        }

        string cause = error.Message.TrimEnd('.');
        if (error is UnreadableCommandException)
        {
            pause(
                failed.Index,
                lastIndex,
                $"{cause}. Deploy a release that can, or start this replica with {group.Options.RebuildAdvice}. If no "
                + $"release can, {SkipAdvice(failed)}");
            return true;
        }

        string during = rise is null ? "" : $" while it entered version {failed.ApplicationVersion}";
        cause = $"the state machine of group '{group.Name}' threw at index {failed.Index}{during}: {cause}"
            .TrimEnd('.');
        string remedy = $"If every replica has this fault, fix the cause and restart, or {SkipAdvice(failed)}";
        if (group.Options.Rebuild || group.IsRebuilding)
        {
            pause(failed.Index, lastIndex, $"{cause}; it waits for a peer's snapshot. {remedy}");
            return true;
        }

        group.Control.Fail(new EngineFault(
            $"{cause}; the group has stopped here to prevent divergence. {remedy}. If only this one has it, correct "
            + $"its release or its disk, or start it with {group.Options.RebuildAdvice}",
            error));
        return true;
    }

    internal string SkipAdvice(in CommandContext entry) => entry.Index <= group.RanIndex
        ? "go back to the release that has already run this entry here"
        : $"add \"{SkipToken.Of(entry.Index, entry.Stamp)}\" to {group.Options.KeyPrefix}SkipCommands on every replica"
            + (entry.Index <= group.RestartIndex ? ", which discards it even if an earlier run acknowledged it" : "");
}
