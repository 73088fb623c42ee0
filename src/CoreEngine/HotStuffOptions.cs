using System;
using CoreEngine.Settings;

namespace CoreEngine;

/// <summary>The settings of a HotStuff group.</summary>
public sealed record HotStuffOptions : IConfigurable
{
    /// <summary>The number of rounds after which the next member leads. The default, 0, keeps a leader until it fails.
    /// The value is permanent and must be equal on all replicas.</summary>
    public int RoundsPerLeader { get; init; }

    /// <summary>How long pending work may stall before the leader is replaced, from 1 ms to an hour. The default, null,
    /// uses <see cref="EngineOptions.ElectionMin"/>.</summary>
    public TimeSpan? BaseTimeout { get; init; }

    /// <summary>How far a block's timestamp may differ from this replica's clock, from 1 ms to a day. A faulty leader
    /// can expire sessions and idempotency keys this much early. The default is 5 seconds.</summary>
    public TimeSpan MaxClockSkew { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Decides whether a command may be committed. The default, null, accepts all, and the state machine must
    /// then handle arbitrary bytes without throwing.</summary>
    /// <remarks>It runs on the shard's thread before each vote and must be fast. It must depend only on its argument
    /// and be the same on all replicas, except during a deployment: a command that more than f members reject is then
    /// refused. An exception rejects the command.</remarks>
    public Func<ReadOnlySpan<byte>, bool>? ValidateCommand { get; init; }

    /// <summary>Allows running without <see cref="EngineOptions.TransportSecurity"/>, for tests. Any local process can
    /// then pose as a member to read the log or stall the group. The default is false.</summary>
    public bool AllowUnauthenticatedPeers { get; init; }

    bool IConfigurable.IsFromHost { get; set; }

    /// <summary>Keeps a deliberately faulty replica voting when it sees its own conflicting signatures.</summary>
    internal bool IgnoresRollback { get; init; }
}
