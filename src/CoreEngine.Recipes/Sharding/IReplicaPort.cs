using System;
using System.Buffers;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>The values are sent between replicas.</summary>
internal enum CallKind : byte
{
    Propose = 1,

    /// <summary>A linearizable query.</summary>
    Query = 2,

    /// <summary>Returns the local state of the replica's data groups. It needs no quorum.</summary>
    Survey = 3,

    /// <summary>Makes the replica read the map now.</summary>
    Wake = 4,

    /// <summary>Is refused unless the replica has yet to join the cluster's groups.</summary>
    IsJoining = 5,

    /// <summary>Returns the replica's wall clock as the reply's stamp.</summary>
    Clock = 6,

    /// <summary>Reads a key from the replica's own copy. See <see cref="CopyRead"/>.</summary>
    ReadCopy = 7,

    /// <summary>Returns the replica's configured zone in UTF-8, which is empty if it has none.</summary>
    Zone = 8,
}

internal readonly record struct GroupCall(
    CallKind Kind, uint Group = 0, ReadOnlyMemory<byte> Request = default, int MaxReplyBytes = 0)
{
    /// <summary>An empty buffer that the reply's payload may use, or null.</summary>
    internal ArrayBufferWriter<byte>? Reply { get; init; }
}

/// <summary>Everything that a store needs from its replica. Tests decorate it to inject faults.</summary>
internal interface IReplicaPort
{
    uint Replica { get; }

    /// <summary>This replica, its peers and the cluster's members.</summary>
    IReadOnlyList<uint> Replicas { get; }

    /// <summary>The cluster's members. They exclude retired replicas that are still listed as peers.</summary>
    IReadOnlyList<uint> Members => Replicas;

    /// <summary>This replica's zone, and those that its groups have stored.</summary>
    IReadOnlyDictionary<uint, string> Zones { get; }

    TimeProvider Time { get; }

    bool LeadsMap { get; }

    /// <summary>The engine was disposed, so no call can succeed.</summary>
    bool IsDisposed => false;

    /// <summary>What each data group on this replica has applied.</summary>
    IReadOnlyList<GroupState> Hosted { get; }

    /// <summary>The replica has just started, and <see cref="Hosted"/> may lack what its groups had applied.</summary>
    bool IsReplaying => false;

    /// <summary>Handles <see cref="CallKind.Wake"/>.</summary>
    Action? Woken { get; set; }

    UInt128 NewId();

    /// <summary>Null if the peer is known to be unreachable, or has not answered yet.</summary>
    TimeSpan? RoundTripTo(uint replica);

    /// <summary>The stamp from which a data group has garbage; the maximum unless this replica leads it.</summary>
    ulong CollectAt(uint group);

    /// <summary>Makes one attempt at a replica, which may be this one. It ends within a bounded time, and throws only
    /// when cancelled.</summary>
    ValueTask<GroupReply> CallAsync(uint replica, GroupCall call, CancellationToken cancellationToken);

    /// <summary>Reads a key from a group on this replica that owns it as far as the replica has applied. The value is
    /// null if there is no such group. <paramref name="hint"/> is the group to try first.</summary>
    ValueTask<QueryResult<KeyState?>> ReadHostedAsync(
        uint hint, StoreKey key, Read level, CancellationToken cancellationToken);

    /// <summary>Opens a data group on this replica. A failure is logged, and the group stays out of
    /// <see cref="Hosted"/>.</summary>
    Task OpenAsync(Placement group);

    /// <summary>Starts to delete a data group on this replica, which can take as long as closing it.</summary>
    void Delete(uint group);

    /// <summary>Starts to delete what a restore has put on this replica and the map has placed elsewhere.</summary>
    void DeleteRestored(MapState map);
}
