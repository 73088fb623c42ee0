using System;

namespace CoreEngine;

/// <summary>A command's position in the log, which is the same on every replica.</summary>
/// <param name="Index">The log index. It rises with each command, with gaps.</param>
/// <param name="Term">The term in which the command was appended.</param>
/// <param name="Stamp">The hybrid logical clock timestamp; see <see cref="CommittedEntry.Stamp"/>.</param>
public readonly record struct CommandContext(ulong Index, ulong Term, ulong Stamp)
{
    /// <summary>The leader's time when it appended the command. Use it in place of the system clock.</summary>
    public DateTimeOffset Time => DateTimeOffset.FromUnixTimeMilliseconds((long)(Stamp >> 16));

    /// <summary>The group's application version at this index: 0 until all members have declared a higher one.
    /// </summary>
    public int ApplicationVersion { get; init; }
}
