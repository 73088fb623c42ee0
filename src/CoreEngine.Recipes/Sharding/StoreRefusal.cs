using CoreEngine.Model;

namespace CoreEngine.Recipes.Sharding;

/// <summary>The reason for a <see cref="StoreRefusal"/>.</summary>
public enum StoreRefusalCode : byte
{
    /// <summary>Not refused.</summary>
    None = 0,

    /// <summary>A group or replica that the call needs did not answer in time, or kept refusing: see
    /// <see cref="StoreRefusal.Cause"/>. The call can be retried.</summary>
    Unavailable = 1,

    /// <summary>The store or its engine was disposed.</summary>
    Closed = 2,

    /// <summary>The map is not at the expected version.</summary>
    VersionChanged = 3,

    /// <summary>Another split, merge or move has not finished.</summary>
    MoveInProgress = 4,

    /// <summary>The range is empty or malformed, or the key is not a valid place to split or merge.</summary>
    InvalidRange = 5,

    /// <summary>The range overlaps more than one range of the map.</summary>
    RangesOverlap = 6,

    /// <summary>The target group or its replicas are invalid.</summary>
    InvalidTarget = 7,

    /// <summary>The map has reached its limit of ranges, bytes or group IDs.</summary>
    MapFull = 8,

    /// <summary>The map is older than the data groups, as after restoring it from an old backup.</summary>
    MapOutdated = 9,

    /// <summary>The move was cancelled.</summary>
    Cancelled = 10,

    /// <summary>The data group has reached its capacity.</summary>
    StoreFull = 11,

    /// <summary>The key, value or transaction exceeds its limit.</summary>
    TooLarge = 12,

    /// <summary>Another transaction changed a key that this one depends on. Run it again.</summary>
    Conflict = 13,

    /// <summary>The transaction was aborted by an older one, a timeout or a call that resolved it.</summary>
    Aborted = 14,

    /// <summary>The versions that the read needs were collected.</summary>
    SnapshotTooOld = 15,

    /// <summary>A timestamp is too far ahead of a group's clock.</summary>
    ClockSkew = 16,

    /// <summary>The transaction ID was used for other writes.</summary>
    IdReused = 17,

    /// <summary>The transaction ID is older than the outcomes that the group retains, or than a restore.</summary>
    Expired = 18,

    /// <summary>The group has reached its limit of locks, pins or unfinished transactions.</summary>
    Busy = 19,

    /// <summary>The transaction ID is from before the store was restored, formatted or recovered by force.</summary>
    HistoryChanged = 20,
}

/// <summary>The reason that a call to a store had no effect, or that a move stopped early.</summary>
/// <param name="Code">The kind of refusal.</param>
/// <param name="Message">The cause and remedy. The wording may change, so programs should use the code.</param>
public readonly record struct StoreRefusal(StoreRefusalCode Code, string? Message)
{
    /// <summary>For <see cref="StoreRefusalCode.Unavailable"/>, the engine's last refusal of this call on any replica,
    /// such as <see cref="RefusalCode.LogFull"/>; otherwise None. The message explains it.</summary>
    public RefusalCode Cause { get; init; }

    internal static StoreRefusal Closed =>
        new(StoreRefusalCode.Closed, "The store or its engine was disposed. Open it again.");

    /// <summary>Formats the code and the message.</summary>
    public override string ToString() => Message is null ? Code.ToString() : $"{Code}: {Message}";

    /// <summary>A full leader steps down, so the election that follows must not hide the full disk.</summary>
    internal static Refusal Latest(Refusal earlier, Refusal later) =>
        later.Code == RefusalCode.None || (earlier.Code, later.Code) is (RefusalCode.LogFull, RefusalCode.NoLeader)
            ? earlier
            : later;

    /// <summary>Replaces the guess at why a group was unavailable with the engine's reason, if it gave one.</summary>
    internal StoreRefusal Because(Refusal cause, string effect) =>
        Code == StoreRefusalCode.Unavailable && cause.Code != RefusalCode.None
            ? this with { Message = $"{effect} The engine last refused with {cause}", Cause = cause.Code }
            : this;
}
