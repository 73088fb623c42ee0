using System;

namespace CoreEngine;

/// <summary>Whether this replica hears from another one. See <see cref="Engine.Peers"/>.</summary>
/// <param name="Replica">The other replica's ID.</param>
/// <param name="IsReachable">Whether it is connected and has sent something in the last three seconds.</param>
/// <param name="Since">When it became reachable, or else when it was last heard or this engine started.</param>
public sealed record ReplicaStatus(uint Replica, bool IsReachable, DateTimeOffset Since);
