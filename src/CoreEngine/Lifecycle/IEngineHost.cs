using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Loop;
using CoreEngine.Members.Records;
using CoreEngine.Members.Standings;
using CoreEngine.Model;

namespace CoreEngine.Lifecycle;

/// <summary>An open engine, as documents, backups and replica changes see it. Any thread.</summary>
internal interface IEngineHost
{
    EngineOptions Options { get; }

    ClusterId Cluster { get; }

    ulong Incarnation { get; }

    ReadOnlySpan<IEngineShard> Shards { get; }

    /// <summary>The first shard's loop.</summary>
    EngineLoop Loop { get; }

    GroupOwners Owners { get; }

    Roster Roster { get; }

    /// <summary>Null unless the certificate is about to expire.</summary>
    string? CertificateProblem { get; }

    ReplicaStanding Standing { get; }

    /// <inheritdoc cref="Engine.Members"/>
    Member[] Members { get; }

    /// <summary>The IDs of all replicas in the options or in a group, in ascending order.</summary>
    uint[] ConfiguredReplicas();

    ValueTask<Group> OpenGroupAsync(
        string name, IStateMachine machine, GroupOptions options, CancellationToken cancellationToken);

    /// <summary>The Raft and HotStuff groups that are open or have faulted, with the control group.</summary>
    IEnumerable<GroupRuntime> ReplicatedGroups() => Shards.ToArray().SelectMany(static shard => shard.ObservedGroups)
        .Where(static it => !it.Options.IsLocal && it.Fault is not { IsOrderly: true });

    /// <summary>The groups and documents that are stored but not open, with those that were dropped or have an owner.
    /// </summary>
    async Task<UnopenedGroup[]> ListUnopenedAsync(CancellationToken cancellationToken) =>
    [
        .. (await Task.WhenAll(Shards.ToArray().Select(shard => shard.ListUnopenedAsync(cancellationToken)))
            .ConfigureAwait(false)).SelectMany(static shard => shard),
    ];

    /// <summary>Those of them that only the application can open.</summary>
    async Task<UnopenedGroup[]> ListClosedAsync(CancellationToken cancellationToken) =>
        Array.FindAll(await ListUnopenedAsync(cancellationToken).ConfigureAwait(false), IsClosed);

    bool IsClosed(UnopenedGroup group) => !group.IsDropped && Owners.Of(group.Name) is null;

    /// <summary>By ID, the names under which a host declares its histories. Empty until it has started.</summary>
    Dictionary<uint, string> ListDeclared() => [];

    /// <summary>How many groups have changed shards; null while one is listed by none.</summary>
    int? CountMoves() => 0;
}
