using System;

namespace CoreEngine;

/// <summary>Whether another replica is reachable from this one, and how fast. See <see cref="Engine.Peers"/>.
/// </summary>
/// <param name="Replica">The other replica's ID.</param>
/// <param name="IsReachable">Whether it is connected and has sent something in the last three seconds.</param>
/// <param name="Since">
/// When it became reachable, or else the time of its last message or of this engine's start.
/// </param>
public sealed record ReplicaStatus(uint Replica, bool IsReachable, DateTimeOffset Since)
{
    /// <summary>The peer's <see cref="Member.Zone"/>, or null if it has none or it is not known.</summary>
    public string? Zone { get; init; }

    /// <summary>The recent round trip, including both replicas' delay in answering, up to two seconds. Null if the peer
    /// is unreachable or has not answered yet.</summary>
    public TimeSpan? RoundTrip { get; init; }

    /// <summary>The highest rate, in bytes per second, at which the peer acknowledged the data last sent to it. It
    /// shows the path's capacity only if the load filled the path. Null if the peer is unreachable or has acknowledged
    /// nothing, as between followers.</summary>
    public long? DeliveryRate { get; init; }

    /// <summary>The bytes per second that arrived from the peer in the last few seconds. Null if it is unreachable.
    /// </summary>
    public long? ReceiveRate { get; init; }

    /// <summary>How far the peer's wall clock is proven to be ahead of this replica's; negative if it is behind. The
    /// true difference can be larger by a round trip. An unreachable peer keeps its last value. Zero with HotStuff.
    /// </summary>
    public TimeSpan ClockSkew { get; init; }
}
