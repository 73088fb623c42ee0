using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Encoding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>Carries out the map's decisions: it creates the first groups, and moves ranges slice by slice.</summary>
/// <remarks>It keeps nothing but the size of slices. Every step is fenced by the map version in the group that applies
/// it, so any number of movers may run, stop and start again at any point. A slice is unavailable from its freeze to
/// its last import.</remarks>
internal sealed class Mover(IReplicaPort port, StoreRouter router, StoreSettings settings)
{
    private const int RetryMs = 25;

    /// <summary>Their chunks take less than half of what a leader may hold uncommitted.</summary>
    private const int ImportsInFlightMax = 24;

    /// <summary>After a restore, the old cluster has stopped before this time, and this one has served nothing.
    /// </summary>
    private readonly ulong _openedAt = HybridTime.Of(port.Time.GetUtcNow());

    private SliceSizer? _sizer;

    /// <summary>Works until the map has nothing to do, cannot be read, or has another leader.</summary>
    internal async Task RunAsync(MapState? map, CancellationToken cancellationToken)
    {
        while (map is { HasWork: true } && port.LeadsMap)
        {
            Task<ReadOnlyMemory<byte>?> step = map switch
            {
                { Move: { } move } => MoveSliceAsync(map, move, cancellationToken),
                { Version: 0 } => ChooseLayoutAsync(map, cancellationToken),
                _ => CreateGroupsAsync(map, cancellationToken),
            };
            if (await step.ConfigureAwait(false) is not { } command
                || await router.ProposeToMapAsync(command, cancellationToken).ConfigureAwait(false)
                    is not { Outcome: GroupOutcome.Applied, Payload.Span: [(byte)StoreRefusalCode.None] })
            {
                await router.DelayAsync(RetryMs, cancellationToken).ConfigureAwait(false);
            }

            map = await router.ReadMapAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Delivers the slices that this replica's groups have frozen. This does not need the map.</summary>
    internal async Task DeliverFrozenAsync(CancellationToken cancellationToken)
    {
        foreach ((Placement source, _, Transfer transfer) in port.Hosted)
        {
            if (transfer.Phase == TransferPhase.Frozen
                && await SendAsync(
                    transfer.Target.Group, transfer.Version, DataCommands.Prepare(transfer.Version), cancellationToken)
                    .ConfigureAwait(false) is { } received)
            {
                _ = await DeliverAsync(source.Group, transfer, received, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    private async Task<ReadOnlyMemory<byte>?> ChooseLayoutAsync(MapState map, CancellationToken cancellationToken)
    {
        // Data groups that exist already mean that the map was lost, which the next read of it records.
        uint[] running = await router.SurveyAsync(cancellationToken).ConfigureAwait(false);
        ZoneLayout zones = await ZoneLayout.LearnAsync(port, running, cancellationToken).ConfigureAwait(false);
        if (router.Routes.HighestVersion > 0 || router.Routes.HighestGroup > 0 || !port.Members.All(zones.Knows))
        {
            return null;
        }

        IEnumerable<StoreKey> starts =
            map.IsRestoring ? map.Owners.Ranges.Select(static range => range.Start) : settings.Starts;
        return MapCommands.Create(settings.Place(starts, port.Members, zones));
    }

    private async Task<ReadOnlyMemory<byte>?> CreateGroupsAsync(MapState map, CancellationToken cancellationToken)
    {
        router.WakeReplicas();
        IEnumerable<Task<Transfer?>> creations = Enumerable.Range(0, map.Owners.Count).Select(index =>
            SendAsync(map.Owners[index], 1, CreationOf(map.Owners.RangeOf(index)), cancellationToken));
        if (Array.IndexOf(await Task.WhenAll(creations).ConfigureAwait(false), null) >= 0)
        {
            return null;
        }

        return MapCommands.Advance(map.Version, null);

        ReadOnlyMemory<byte> CreationOf(KeyRange range) =>
            map.IsRestoring ? DataCommands.Resume(range, _openedAt) : DataCommands.Create(range);
    }

    /// <returns>The command that records the result in the map, or null to try again.</returns>
    private async Task<ReadOnlyMemory<byte>?> MoveSliceAsync(
        MapState map, PendingMove move, CancellationToken cancellationToken)
    {
        ulong version = map.Version;
        if (move.Stop != StoreRefusalCode.None)
        {
            // A slice is frozen only after its target was prepared, so either group can rule the freeze out.
            ReadOnlyMemory<byte> fence = DataCommands.Fence(version);
            switch (await SendAsync(move.Source, version, fence, cancellationToken).ConfigureAwait(false)
                ?? await SendAsync(move.Target, version, fence, cancellationToken).ConfigureAwait(false))
            {
                case null:
                    return null;
                case { Phase: TransferPhase.None }:
                    return MapCommands.Advance(version, null);
            }
        }

        _sizer = _sizer?.Move.Id == move.Id ? _sizer : new SliceSizer(router, move, settings.SliceBytes);
        int bytes = await _sizer.NextAsync(version, move.Remaining, cancellationToken).ConfigureAwait(false);

        // While the target is not prepared, the move can be cancelled without the source.
        if (!await router.HasQuorumAsync(move.Source, cancellationToken).ConfigureAwait(false))
        {
            return null;
        }

        // The target answers first, so that nothing is frozen for a group that is down or full.
        Transfer? target = await SendAsync(move.Target, version, DataCommands.Prepare(version), cancellationToken)
            .ConfigureAwait(false);
        if (target is null)
        {
            return null;
        }

        if (target.Phase == TransferPhase.None)
        {
            return MapCommands.Stop(move.Id, StoreRefusalCode.StoreFull);
        }

        ReadOnlyMemory<byte> freeze = DataCommands.Freeze(version, move.Remaining, map.Groups[move.Target], bytes);
        Transfer? source = await SendAsync(move.Source, version, freeze, cancellationToken).ConfigureAwait(false);
        if (source?.Target.Group != move.Target
            || !await DeliverAsync(move.Source, source, target, cancellationToken).ConfigureAwait(false))
        {
            return null;
        }

        return MapCommands.Advance(version, source.Slice);
    }

    /// <summary>Copies a frozen slice to its target, then deletes it at the source.</summary>
    private async Task<bool> DeliverAsync(
        uint group, Transfer frozen, Transfer? target, CancellationToken cancellationToken)
    {
        ulong version = frozen.Version;
        while (target is { Phase: TransferPhase.Receiving })
        {
            target = await CopyAsync(group, frozen, target.Cursor, cancellationToken).ConfigureAwait(false);
        }

        Transfer? source = target is { Phase: TransferPhase.Received } ? frozen : null;
        while (source is { Phase: TransferPhase.Frozen or TransferPhase.Dropping })
        {
            source = await SendAsync(group, version, DataCommands.Drop(version), cancellationToken)
                .ConfigureAwait(false);
        }

        return source is { Phase: TransferPhase.Dropped };
    }

    /// <summary>Sends chunks without waiting for each to commit, until the last one or until one is not imported. The
    /// target ignores a chunk that has overtaken another.</summary>
    /// <returns>The target's last reply.</returns>
    private async Task<Transfer?> CopyAsync(
        uint group, Transfer frozen, ReadOnlyMemory<byte> cursor, CancellationToken cancellationToken)
    {
        Queue<(Task<Transfer?> Reply, ReadOnlyMemory<byte> Next)> imports = [];
        Transfer? target = null;
        for (bool sends = true; sends || imports.Count > 0;)
        {
            if (imports.TryPeek(out var oldest)
                && (!sends || oldest.Reply.IsCompleted || imports.Count == ImportsInFlightMax))
            {
                target = await imports.Dequeue().Reply.ConfigureAwait(false);
                sends &= target is not null && target.Cursor.Span.SequenceEqual(oldest.Next.Span);
                continue;
            }

            var export = new GroupCall(
                CallKind.Query, group, DataCommands.Export(frozen.Version, cursor.Span, settings.ChunkBytes));
            GroupReply import = await router.SendAsync(export, cancellationToken).ConfigureAwait(false);
            cursor = default;
            if (import.Outcome == GroupOutcome.Applied)
            {
                cursor = DataCommands.NextOf(import.Payload.Span);
                imports.Enqueue(
                    (SendAsync(frozen.Target.Group, frozen.Version, import.Payload, cancellationToken), cursor));
            }

            sends = !cursor.IsEmpty;
        }

        return target;
    }

    /// <returns>The group's transfer after the command, or null unless it is the one of this version.</returns>
    private async Task<Transfer?> SendAsync(
        uint group, ulong version, ReadOnlyMemory<byte> command, CancellationToken cancellationToken)
    {
        GroupReply reply = await router
            .SendAsync(new(CallKind.Propose, group, command, Transfer.MaxBytes), cancellationToken)
            .ConfigureAwait(false);
        var reader = new WireReader(reply.Payload.Span);
        Transfer transfer = Transfer.Read(ref reader);
        if (reply.Outcome != GroupOutcome.Applied || !reader.IsComplete)
        {
            return null;
        }

        router.Routes.Observe(transfer.Version);
        return transfer.Version == version ? transfer : null;
    }
}
