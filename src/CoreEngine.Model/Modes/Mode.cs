namespace CoreEngine.Model.Modes;

/// <summary>A group's level of service on one replica, from lowest to highest.</summary>
public enum Mode : byte
{
    /// <summary>The group has not yet heard from a leader, or has stopped.</summary>
    Floor = 0,

    /// <summary>No leader is known, so writes cannot commit.</summary>
    Recovery = 1,

    /// <summary>The leader is new or has not been confirmed recently. Operations are correct but may be slow.
    /// </summary>
    Degraded = 2,

    /// <summary>The group is healthy.</summary>
    Target = 3,
}
