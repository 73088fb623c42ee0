using System;
using System.Globalization;

namespace CoreEngine.Model.Guarantees;

/// <summary>How duplicate requests are detected.</summary>
[Flags]
internal enum KeySpaces : byte
{
    /// <summary>Duplicates are not detected.</summary>
    None = 0,

    /// <summary>The operation is naturally idempotent.</summary>
    Natural = 1,

    /// <summary>By session and sequence.</summary>
    Sessions = 2,

    /// <summary>By an idempotency key that the application chose.</summary>
    Tokens = 4,

    /// <summary>By all of them.</summary>
    All = Natural | Sessions | Tokens,
}

/// <summary>The deduplication component of a <see cref="Guarantee"/>.</summary>
/// <remarks>The default value means no deduplication.</remarks>
public readonly record struct Idempotence
{
    /// <summary>Unlimited retention.</summary>
    public const uint Always = uint.MaxValue;

    private Idempotence(KeySpaces keys, uint retentionSeconds)
    {
        Keys = keys;
        RetentionSeconds = retentionSeconds;
    }

    /// <summary>How duplicates are detected. None exactly if the retention is zero.</summary>
    internal KeySpaces Keys { get; }

    /// <summary>How long duplicates are detected, in seconds.</summary>
    public uint RetentionSeconds { get; }

    /// <summary>Creates a deduplication guarantee. Returns the default if either argument is zero.</summary>
    /// <param name="keys">How duplicates are detected.</param>
    /// <param name="retentionSeconds">The retention in seconds, or <see cref="Always"/>.</param>
    internal static Idempotence Idem(KeySpaces keys, uint retentionSeconds)
    {
        if ((keys & ~KeySpaces.All) != 0)
        {
            throw new ArgumentOutOfRangeException(nameof(keys));
        }

        return keys == KeySpaces.None || retentionSeconds == 0 ? default : new(keys, retentionSeconds);
    }

    /// <summary>Returns the common key spaces with the shorter retention.</summary>
    public Idempotence Meet(Idempotence other) =>
        Idem(Keys & other.Keys, uint.Min(RetentionSeconds, other.RetentionSeconds));

    /// <summary>True when this promises all that <paramref name="other"/> promises.</summary>
    public bool IsAtLeast(Idempotence other) =>
        (other.Keys & ~Keys) == 0 && RetentionSeconds >= other.RetentionSeconds;

    /// <summary>None, Idem(sessions, 3600s) or Idem(∞).</summary>
    public override string ToString()
    {
        if (Keys == KeySpaces.None)
        {
            return "None";
        }

        if (Keys == KeySpaces.All && RetentionSeconds == Always)
        {
            return "Idem(∞)";
        }

        string natural = Keys.HasFlag(KeySpaces.Natural) ? "+natural" : string.Empty;
        string sessions = Keys.HasFlag(KeySpaces.Sessions) ? "+sessions" : string.Empty;
        string tokens = Keys.HasFlag(KeySpaces.Tokens) ? "+tokens" : string.Empty;
        string retention = RetentionSeconds == Always
            ? "∞"
            : string.Create(CultureInfo.InvariantCulture, $"{RetentionSeconds}s");
        return $"Idem({$"{natural}{sessions}{tokens}"[1..]}, {retention})";
    }
}
