using System;
using System.Collections.Immutable;
using System.Linq;
using CoreEngine.Checkpoints;
using CoreEngine.Context;
using CoreEngine.Idempotency;
using CoreEngine.IO;
using CoreEngine.IO.Log;
using CoreEngine.Loop;
using CoreEngine.Members.Founding;
using CoreEngine.Members.Records;
using CoreEngine.Model;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;
using CoreEngine.Releases;
using CoreEngine.Storage;
using CoreEngine.Typed;

namespace CoreEngine.Recovery;

/// <summary>The application's arguments for opening a group.</summary>
internal readonly record struct GroupRequest(string Name, IStateMachine Machine, GroupOptions Options);

/// <summary>The cluster's members, and this replica's random seed and incarnation.</summary>
internal readonly record struct GroupMembership(uint[] Members, ulong Seed, ulong Incarnation)
{
    /// <summary>The members come from the replica's other groups, and may change until the group has formed.</summary>
    internal bool IsCurrent { get; init; }
}

/// <summary>How many of a group's first records have been staged.</summary>
internal enum OpeningStep
{
    None,

    /// <summary>The records that say where the log continues after corruption.</summary>
    Joined,

    /// <summary>The marker of the snapshot that new entries will follow.</summary>
    Marked,

    /// <summary>All records, including the group's descriptor.</summary>
    Staged,
}

/// <summary>Opens a group from its recovered state and the application's options.</summary>
internal static class GroupOpening
{
    /// <summary>Stages the group's first records and creates it, without waiting for log space.</summary>
    /// <exception cref="EngineOpenException">The log is full, or the options do not fit the stored group.</exception>
    internal static GroupRuntime Create(
        EngineLoop loop,
        RecoveredGroup recovered,
        GroupRequest request,
        GroupMembership membership)
    {
        OpeningStep step = OpeningStep.None;
        return TryStage(loop, recovered, request, membership, ref step)
            ? Make(loop, recovered, request, membership)
            : throw new EngineOpenException($"the log has no space for the first records of group '{request.Name}'");
    }

    /// <summary>Stages the records that must precede the group's activity, each once and in order.</summary>
    /// <param name="step">The progress so far, from which a repeated call resumes.</param>
    /// <returns>False while the log has no space. Call again after a write has completed.</returns>
    /// <exception cref="EngineOpenException">The options do not fit the stored group.</exception>
    internal static bool TryStage(
        EngineLoop loop,
        RecoveredGroup recovered,
        GroupRequest request,
        GroupMembership membership,
        ref OpeningStep step)
    {
        if (!loop.StateLosses.TryStage(loop.Shard.Log))
        {
            return false;
        }

        uint group = request.Options.Group;
        GroupDescriptor wanted = WantedOf(loop, request, membership);
        if (step == OpeningStep.None)
        {
            ForgetUnusedIdentity(recovered, wanted);
            ForgetUnusedMembers(loop, recovered, wanted, request.Options);
            RestorePoint.Verify(recovered, wanted, request.Options);
            Check(recovered, wanted, request.Options, membership.IsCurrent);
            CheckLevel(recovered, wanted, loop.Shard.Options.FeatureLevel);
            if (request.Options.InitialMembers is not null && recovered.IsUntouched)
            {
                CheckReachable(loop, wanted);
            }

            bool hasBegun = !request.Options.DiscardsState || FreshStart.TryStage(loop.Shard, recovered, group, wanted);
            step = hasBegun && TryStageContinuation(loop.Shard.Log, recovered, group) ? OpeningStep.Joined : step;
        }

        if (step == OpeningStep.Joined)
        {
            bool isMarked = !recovered.NeedsSnapshotMarker || TryMark(loop, group, recovered.Suffix);
            step = isMarked ? OpeningStep.Marked : step;
        }

        if (step == OpeningStep.Marked)
        {
            wanted = wanted with { Backup = recovered.Backup };
            bool isDescribed = recovered.Descriptor is not null || loop.Shard.Log.TryAppend(wanted.ToRecord(group));
            step = isDescribed ? OpeningStep.Staged : step;
        }

        return step == OpeningStep.Staged;
    }

    /// <summary>Creates the group, once its first records are staged.</summary>
    internal static GroupRuntime Make(
        EngineLoop loop,
        RecoveredGroup recovered,
        GroupRequest request,
        GroupMembership membership)
    {
        (string name, IStateMachine machine, GroupOptions options) = request;
        Contract contract = options.Factory.ContractOf(options);
        GroupDescriptor wanted = WantedOf(loop, request, membership);
        bool isEmpty = recovered.IsUnused;
        ProtocolInstance parts = options.Factory.Open(loop, recovered, options, membership, wanted);
        var setup = new GroupSetup(name, machine, options, contract, parts.Core, recovered.Suffix, parts.Frontiers)
        {
            RanIndex = recovered.Stop?.RanIndex ?? 0,
        };
        var group = new GroupRuntime(loop, setup, parts.CreateDriver, StagesOf) { CommitProof = parts.Frontiers.Proof };
        group.Context.CopiedAt = recovered.CopiedAt;
        group.Context.OldestTerm = recovered.Snapshot?.Manifest.Term ?? 0;
        group.Context.IsNew = isEmpty && options.Factory.Kind == ProtocolKind.Raft ? null : false;
        group.Context.WasDiscarded = recovered.Descriptor is { WasDiscarded: true };
        if (!group.Context.IsInternal)
        {
            group.Context.RestartIndex = parts.WasStoppedCleanly
                ? parts.Frontiers.Committed
                : ulong.Max(recovered.Suffix.LastIndex, recovered.LostBase);
        }

        if (options.Factory.Kind == ProtocolKind.Raft)
        {
            group.Context.EmptyUntilNs =
                loop.Shard.FreshNow() + ShardContext.Nanoseconds(LoneStart.DefaultWait(loop.Shard.Options));
        }

        if (recovered.LostBase > 0)
        {
            loop.Shard.Options.Report(
                LogEvent.CorruptionFound,
                $"group {options.Group} '{name}': the snapshot up to {recovered.LostBase} is missing or corrupt; this "
                + "replica does not vote or serve requests until a leader has sent the lost data");
        }

        if (recovered.Snapshot is { } snapshot)
        {
            group.Snapshots.BeginWith(snapshot);
        }

        return group;
    }

    /// <summary>Records that new entries follow the snapshot. Otherwise the next recovery would see a gap.</summary>
    internal static bool TryMark(EngineLoop loop, uint group, LogSuffix suffix)
    {
        Span<byte> marks = stackalloc byte[2 * RecordHeader.Bytes];
        ulong index = suffix.BaseIndex;
        ulong term = suffix.TermAt(index);
        RecordHeader.Seal(marks[..RecordHeader.Bytes], 0, RecordType.Snapshot, 0, group, index, term);
        RecordHeader.Seal(marks[RecordHeader.Bytes..], 0, RecordType.Trim, 0, group, index, term);
        return loop.Shard.Log.TryAppend(marks);
    }

    /// <summary>The optional features that a group has from its start. A change feed adds itself later.</summary>
    private static ImmutableArray<IGroupStage> StagesOf(GroupRuntime group)
    {
        GroupContext context = group.Context;
        ImmutableArray<IGroupStage> stages = [new KeyTableWatch(context.Shard, context, group.Applier)];
        if (context.Machine is IReleasedMachine typed)
        {
            typed.SeedRandom(context.Options.Group);
            CommandNotes? notes = context.EngineOptions.Memory?.NotesOf(context.Id);
            var skipped = new SkippedEntries(context, typed, context.EngineOptions.HasDirectory, notes);
            var replay = new ReplayRecord(context, context.EngineOptions.HasDirectory, notes);
            stages = stages.Add(new GroupReleases(group, typed, skipped, replay));
        }

        return context.Options.Keys is null ? stages : stages.Add(new GroupCheckpoints(group));
    }

    /// <summary>A feature level cannot be lowered: an older build would misread the later entries.</summary>
    private static void CheckLevel(RecoveredGroup recovered, GroupDescriptor wanted, int spoken)
    {
        Configuration latest = recovered.Suffix.Configurations.Latest;
        latest = latest.Epoch == 0 ? recovered.First ?? latest : latest;
        if (latest.Epoch != 0 && latest.Level > spoken)
        {
            throw new EngineOpenException(
                $"group '{wanted.Name}' uses feature level {latest.Level}, this replica supports up to {spoken}; "
                + "a group cannot be downgraded: start the newer build");
        }
    }

    /// <summary>A replicated group that never took part in anything has promised nothing, so a wrong name or contract
    /// can be corrected by opening it again.</summary>
    private static void ForgetUnusedIdentity(RecoveredGroup recovered, GroupDescriptor wanted)
    {
        if (recovered.Descriptor is { Members.Length: not 1 } found && recovered.IsUnused
            && (found.Name != wanted.Name || found.Contract != wanted.Contract))
        {
            recovered.Descriptor = null;
        }
    }

    /// <summary>Lets Replicas be corrected before the cluster has formed. The members that drop out cannot have
    /// committed anything if they are no majority, or if one of the earlier members has never been here.</summary>
    private static void ForgetUnusedMembers(
        EngineLoop loop, RecoveredGroup recovered, GroupDescriptor wanted, GroupOptions options)
    {
        if (recovered is not { Descriptor: { Members.Length: > 1 } found, IsUnformed: true }
            || loop.Shard.Options.Layout is null || !Roster.Spans(options))
        {
            return;
        }

        bool hasChanged = wanted.Members is not [] && !found.Members.SequenceEqual(wanted.Members);
        bool isSafe = 2 * found.Members.Except(wanted.Members).Count() <= found.Members.Length
            || found.Members.Any(id => id != loop.Shard.Replica && loop.Peers.AcceptedIncarnation(id) == 0);
        if (hasChanged && isSafe)
        {
            recovered.Descriptor = null;
        }
    }

    private static void Check(RecoveredGroup recovered, GroupDescriptor wanted, GroupOptions options, bool mayChange)
    {
        Invariant.Holds(options.IsLocal || !options.DiscardsState);
        if (!options.DiscardsState)
        {
            CheckCorruption(recovered, wanted, options);
        }

        GroupDescriptor? found = recovered.Descriptor;
        if (found is null)
        {
            return;
        }

        if (found.Name != wanted.Name)
        {
            throw new EngineOpenException(
                $"group {options.Group} of this directory is '{found.Name}', not '{wanted.Name}'; "
                + "give the group another ID or its original name");
        }

        if (found.Protocol != wanted.Protocol)
        {
            throw new EngineOpenException(
                $"group '{found.Name}' was created with {found.Protocol} and cannot be opened with {wanted.Protocol}; "
                + "use the original GroupOptions");
        }

        if (found.Settings != wanted.Settings)
        {
            throw new EngineOpenException(
                $"group '{found.Name}' was created with other trusted keys, RoundsPerLeader or MaxIdempotencyKeys; "
                + "use the original values, even if the members have changed since");
        }

        if (found.Contract != wanted.Contract)
        {
            throw new EngineOpenException(
                $"group '{found.Name}' was opened under contract {found.Contract:x16}, now {wanted.Contract:x16} is "
                + "requested; use the GroupOptions.Lease value that the group was created with");
        }

        // After a join or bootstrap the log, not the options, decides the members. A local group's never change.
        bool isOpen = found.Members.Length > 0 && wanted.Members.Length > 0 && recovered.First is null;
        if (((isOpen && !mayChange) || options.IsLocal) && !found.Members.SequenceEqual(wanted.Members))
        {
            throw new EngineOpenException(
                $"group '{found.Name}' has the members [{string.Join(", ", found.Members)}], the options name "
                + $"[{string.Join(", ", wanted.Members)}]; list exactly the initial members until bootstrap "
                + "completes. To correct Replicas or Peers in a cluster that never formed, empty its directories");
        }
    }

    /// <summary>Refuses a contradictory log, and corruption that no other replica could repair.</summary>
    private static void CheckCorruption(RecoveredGroup recovered, GroupDescriptor wanted, GroupOptions options)
    {
        if (recovered.Error is not null)
        {
            throw new EngineOpenException(
                $"the log of group {options.Group} contradicts itself: {recovered.Error}; "
                + "restore this replica from its peers")
            {
                IsCorruption = true,
            };
        }

        // A group that began with one listed member may have grown since.
        bool hasGrown = options.InitialMembers is not null && recovered.Suffix.Configurations.Latest.Members.Length > 1;
        bool isAlone = wanted.Members.Length == 1 && !hasGrown;
        if (recovered.LostBase > 0 && isAlone)
        {
            throw new EngineOpenException(
                $"the log of group '{wanted.Name}' begins after entry {recovered.LostBase}, the snapshot that holds "
                + "what came before is missing or corrupt, and there is no other replica to ask for one; restore the "
                + "directory from a copy")
            {
                IsCorruption = true,
            };
        }

        if (recovered.IsCorrupt && isAlone)
        {
            throw new EngineOpenException(
                $"acknowledged entries of group '{wanted.Name}' are corrupt ({DescribeLoss(recovered)}), and there is "
                + "no other replica to ask for them; restore the directory from a copy")
            {
                IsCorruption = true,
            };
        }
    }

    private static GroupDescriptor WantedOf(EngineLoop loop, GroupRequest request, GroupMembership membership)
    {
        uint[] members = BootstrapMembers(loop.Shard.Options, request.Options, membership);
        IProtocolFactory factory = request.Options.Factory;
        if (loop.Groups is [var first, ..])
        {
            FaultModelGuard.RequireEqual(first.Options.Factory.Kind, factory.Kind, request.Name);
        }

        var descriptor = new GroupDescriptor(
            request.Name,
            factory.ContractOf(request.Options).Fingerprint(),
            request.Options.IsLocal ? [loop.Shard.Replica] : members,
            factory.Kind);
        return factory.Describe(request.Options, descriptor);
    }

    /// <returns>Empty if this replica waits to be added.</returns>
    private static uint[] BootstrapMembers(EngineOptions engine, GroupOptions group, GroupMembership membership)
    {
        if (group.InitialMembers is { } listed)
        {
            return group.Join || !listed.Contains(engine.Replica) ? [] : [.. listed];
        }

        bool joins = membership.IsCurrent ? !membership.Members.Contains(engine.Replica) : group.Join || engine.Join;
        return joins ? [] : membership.Members;
    }

    /// <summary>The list is permanent once it is stored, so a mistyped ID is refused before that.</summary>
    private static void CheckReachable(EngineLoop loop, GroupDescriptor wanted)
    {
        uint unknown = Array.Find(wanted.Members, id => loop.Shard.AddressOf(id) is null && !loop.Peers.IsLinked(id));
        if (unknown != 0)
        {
            throw new EngineOpenException(
                $"group '{wanted.Name}' lists replica {unknown} in GroupOptions.InitialMembers, but that replica is "
                + "neither in EngineOptions.Peers nor connected; correct the list or add the peer");
        }
    }

    /// <summary>Records where the log continues after a gap, or that a new group has lost nothing.</summary>
    private static bool TryStageContinuation(SegmentedLog log, RecoveredGroup recovered, uint group)
    {
        if (recovered.LostBase > 0)
        {
            return LostState.TryStage(log, group);
        }

        if (recovered.IsGap || recovered.IsDisconnected)
        {
            return RepairRecords.TryAppendCut(log, group, recovered.Suffix.LastIndex);
        }

        bool isNew = recovered.IsUntouched && !recovered.IsCorrupt && log.Corrupt.Count > 0;
        return !isNew || RepairRecords.TryAppend(log, group, RepairFlags.Begun, 0, 0);
    }

    private static string DescribeLoss(RecoveredGroup recovered)
    {
        string[] holes = [.. recovered.Suffix.Holes.All.ToArray().Select(static it => $"index {it.First}..{it.Last}")];
        string tail = $"whatever followed index {recovered.Suffix.LastIndex}";
        return string.Join(", ", recovered.PossibleLoss == StateLoss.None ? holes : [.. holes, tail]);
    }
}
