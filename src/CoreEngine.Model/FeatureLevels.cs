namespace CoreEngine.Model;

/// <summary>
/// Which formats of log and messages a build speaks, as one number. Replicas of level n and n+1 may serve one group,
/// and either may lead: the group uses what came with a level only once all its members speak it, and its
/// configuration names that level from then on.
/// </summary>
/// <remarks>
/// 1: the first. 2: a configuration names its level, and a leader that gives way returns proposals whole. 3: large
/// commands may be compressed. 4: idempotency keys expire in any order. A build reads every level from
/// <see cref="Oldest"/> to <see cref="Highest"/>, and refuses a group of a later one by name: it cannot know what it
/// would misread.
/// </remarks>
public static class FeatureLevels
{
    /// <summary>The oldest level that this build speaks.</summary>
    public const int Oldest = 1;

    /// <summary>The level at which groups are created, and to which every group rises.</summary>
    public const int Newest = PackedCommands;

    /// <summary>From here on large commands may be compressed.</summary>
    public const int PackedCommands = 3;

    /// <summary>
    /// From here on an idempotency key with a long retention does not hold back expired ones. A group enters this level
    /// only when it mixes retentions, so other groups stay readable by builds that end at level 3.
    /// </summary>
    public const int KeyExpiry = 4;

    /// <summary>The highest level that this build supports, including levels that groups enter on demand.</summary>
    public static int Highest => KeyExpiry;
}
