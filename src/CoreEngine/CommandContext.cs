using System;
using System.Globalization;
using System.Text;
using System.Text.Json.Serialization;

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

    /// <summary>Random values that are equal on every replica and in every replay. Use it in place of
    /// <see cref="System.Random"/>. Copies of a context share one sequence.</summary>
    /// <exception cref="InvalidOperationException">The context is a default value, or was deserialized.</exception>
    [JsonIgnore]
    public CommandRandom Random
    {
        get => field ?? throw new InvalidOperationException(
            "This CommandContext has no random values. Use the one that Apply receives, or call its constructor.");
        internal init;
    } = new CommandRandom().Start(group: 0, Index, Term, Stamp);

    /// <summary>Makes a context for a unit test that calls a command's method directly.</summary>
    /// <param name="time">The command's <see cref="Time"/>, which keeps whole milliseconds.</param>
    public static CommandContext At(DateTimeOffset time) => new(1, 1, (ulong)time.ToUnixTimeMilliseconds() << 16);

    /// <summary>Returns another GUID at each call, the same on every replica and in every replay. Use it in place of
    /// <c>Guid.NewGuid</c>. It cannot be predicted, unless the application has made this context itself.</summary>
    /// <inheritdoc cref="Random" path="/exception"/>
    public Guid NewGuid() => Random.NextGuid();

    /// <summary>Compares the position and the version.</summary>
    public bool Equals(CommandContext other) =>
        (Index, Term, Stamp, ApplicationVersion) == (other.Index, other.Term, other.Stamp, other.ApplicationVersion);

    /// <summary>Gives the same value in every process and release.</summary>
    public override int GetHashCode()
    {
        // The compiler's formula for a record, which released programs may have used as a seed.
        const int Factor = -1521134295;
        int hash = unchecked((((Index.GetHashCode() * Factor) + Term.GetHashCode()) * Factor) + Stamp.GetHashCode());
        return unchecked((hash * Factor) + ApplicationVersion);
    }

    private bool PrintMembers(StringBuilder builder)
    {
        _ = builder.Append(CultureInfo.CurrentCulture, $"Index = {Index}, Term = {Term}, Stamp = {Stamp}, ")
            .Append(CultureInfo.CurrentCulture, $"Time = {Time}, ApplicationVersion = {ApplicationVersion}");
        return true;
    }
}
