using System;

namespace CoreEngine;

/// <summary>Whether another replica is reachable from this one. See <see cref="Engine.Peers"/>.</summary>
/// <param name="Replica">The other replica's ID.</param>
/// <param name="IsReachable">Whether it is connected and has sent something in the last three seconds.</param>
/// <param name="Since">
/// When it became reachable, or else the time of its last message or of this engine's start.
/// </param>
public sealed record ReplicaStatus(uint Replica, bool IsReachable, DateTimeOffset Since);
