using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using CoreEngine.IO;
using CoreEngine.Loop;
using CoreEngine.Members.Records;
using CoreEngine.Model;

namespace CoreEngine.Members.Standings;

/// <summary>Derives this replica's <see cref="Standing"/> from its record and its groups. Thread-safe.</summary>
/// <param name="loops">Those of all shards.</param>
/// <param name="groups">The Raft and HotStuff groups that are open or have faulted.</param>
internal sealed class ReplicaStanding(
    EngineOptions options, Roster roster, EngineLoop[] loops, Func<IEnumerable<GroupRuntime>> groups)
{
    internal const string Retired = "this replica was retired, and is no longer a member. Stop it. If it was down or "
        + "cut off then, it may have changes of documents that no member has: 'coreengine admin add' takes it back "
        + "with them, and emptying its directory gives them up";

    private const string Outside = "this data directory is not a member. It may have changes of documents that no "
        + "member has. Let it reach a member, and it says how to take it back";

    private const string SecondCluster = "this replica has led a second cluster. Empty its data directory";
    private const string Added = "this replica was empty, and is being added";
    private const string Incomplete = Added + ". If no member has that change pending, repeat its command";
    /// <summary>A notice counts for this long unless it is repeated.</summary>
    private const long RepeatNs = 3_000_000_000;

    private long _excludedUntilNs;
    private volatile Notice? _wait;

    internal RetirementFence Fence { get; } = new(options, roster.Record, loops[0].Shard.FreshNow());

    /// <summary>The directory was empty, and asks the cluster's pilot to make it a member.</summary>
    internal bool Asks => options.Layout is not null && Record.IsCandidate;

    /// <summary>What the pilot waits for, on behalf of this replica or another.</summary>
    internal string? Obstacle { get; set; }

    internal bool IsExcluded => Record.Exit != ExitPhase.None;

    /// <summary>It has led a second cluster, and its directory will not open again.</summary>
    internal bool IsStopped => Record.Exit == ExitPhase.Stopped;

    /// <summary>Why nothing may be acknowledged here without a quorum, or default. Allocates nothing.</summary>
    internal Refusal Departure => IsExcluded ? new(RefusalCode.Removed)
        : Fence.IsRaised ? new(RefusalCode.Closing)
        : default;

    internal Standing Current
    {
        get
        {
            if (DescribeExit() is { } exclusion)
            {
                return new(StandingKind.Outside, DescribeLiveGroup() ?? exclusion);
            }

            if (Fence.IsRaised)
            {
                return new(StandingKind.Leaving, "this replica is being retired, and hands its documents over");
            }

            bool hasFormed = HasFormed;
            if (!hasFormed && DescribeOmission() is { } omission)
            {
                return new(StandingKind.Outside, omission);
            }

            if (IsBeingAdded)
            {
                return new(StandingKind.Joining, Obstacle ?? DescribeAddition());
            }

            if (hasFormed)
            {
                return new(StandingKind.Member, Obstacle ?? DescribeMismatch());
            }

            return DescribeWaitForCommand() is { } wait
                ? new(StandingKind.Joining, wait)
                : new(StandingKind.Forming, Obstacle ?? DescribeLackedBackup());
        }
    }

    /// <summary>Some group has formed on this directory.</summary>
    internal bool HasFormed => roster.HasGroups || groups().Any(static it => it.Configuration.Epoch != 0);

    /// <summary>No group has formed here, or only groups on subsets while one of the whole cluster waits.</summary>
    internal bool AwaitsCluster => Current.Kind is var kind && (kind == StandingKind.Forming
        || (kind == StandingKind.Member && roster.Rows is [] && groups().Any(static it => Roster.Spans(it.Options))));

    private ReplicaRecord Record => roster.Record.Current;

    private long Now => loops[0].Shard.FreshNow();

    private bool IsBeingAdded => Record.Entry == EntryPhase.Joining || (Asks && Record.HasHeardCluster);

    /// <summary>Reads the record of a locked directory.</summary>
    /// <exception cref="EngineOpenException">The directory has led a second cluster.</exception>
    internal static ReplicaRecord ReadUnlessStopped(string directory)
    {
        ReplicaRecord record = RecordFile.Read(directory);
        return record.Exit != ExitPhase.Stopped ? record : throw new EngineOpenException(
            $"{record.Reason ?? SecondCluster}. To keep this data instead, stop the other cluster and run "
            + $"'coreengine repair keep-cluster {directory}'");
    }

    /// <summary>Lets a locked directory open again. False if it has not led a second cluster.</summary>
    internal static bool TryKeepCluster(string directory)
    {
        if (RecordFile.Read(directory) is not { Exit: ExitPhase.Stopped } record)
        {
            return false;
        }

        RecordFile.Write(directory, record.Next(new RecordEvent.Kept()));
        return true;
    }

    /// <summary>Why this empty replica must not stand in for a restored one, or null.</summary>
    internal string? DescribeLackedBackup() => roster.LackedBackup is var holder && Now < holder.UntilNs
        ? $"replica {options.Replica} is empty, but replica {holder.Replica} holds a backup on which no group has "
            + $"formed. Keep the other disks. Empty the directory of replica {options.Replica}, and restore the same "
            + "backup into it"
        : null;

    /// <summary>A coordinator has said what keeps it from adding this replica.</summary>
    internal void RecordWait(string text) => _wait = new(text, Now + (3 * RepeatNs));

    /// <summary>Whether groups of the whole cluster have formed here, and all have removed this replica.</summary>
    internal bool HasLeftAllGroups()
    {
        GroupRuntime[] formed = [.. groups().Where(static it => it.Configuration.Epoch != 0
            && (Roster.Spans(it.Options) || it.Options.Protocol.HasKeyedMembers))];
        return formed is not [] && formed.All(it => it.Context.HasLeft && !MayHaveLostAddition(it));
    }

    /// <summary>A leader that fails can leave an addition in the newcomer's log alone. A later configuration then
    /// omits the newcomer, although nobody has retired it.</summary>
    internal bool MayHaveLostAddition(GroupRuntime group) => Record.IsCandidate && group.Configuration is var now
        && now.Find(options.Replica) is { IsVoter: false } && new Group(group).Frontiers.Committed < now.Epoch;

    /// <summary>Puts the replica outside, until <see cref="Readmit"/>. Blocks the first time.</summary>
    /// <param name="distrustsLeader">The leader that it hears is outside too.</param>
    internal void Exclude(string reason, bool distrustsLeader = false)
    {
        if (distrustsLeader)
        {
            Volatile.Write(ref _excludedUntilNs, Now + RepeatNs);
        }

        if (Record is { Exit: ExitPhase.None } or { Exit: ExitPhase.Outside, Reason: null })
        {
            options.Report(LogEvent.MembershipWaiting, reason);
            roster.Record.Apply(new RecordEvent.Excluded(reason));
        }
    }

    /// <summary>A leader treats this replica as a member.</summary>
    internal void Readmit()
    {
        if (Now >= Volatile.Read(ref _excludedUntilNs))
        {
            roster.Record.Apply(new RecordEvent.Readmitted());
        }
    }

    /// <summary>Stops the engine for good: the given replica leads a group that this one bootstrapped alone.</summary>
    internal void StopSecondCluster(uint leader)
    {
        uint self = options.Replica;
        string remedy = options.Layout is not null
            ? "and start with the Replicas that the members have"
            : $"start with Join and the members in Peers, and run 'coreengine admin replace {self} {self} ADDRESS'";
        Stop($"replica {self} has started a second cluster: replica {leader} has it as a member with an earlier data "
            + $"directory. Writes acknowledged here are not in that cluster. Empty the data directory, {remedy}");
    }

    /// <summary>Stops the engine for good, because it leads beside the cluster.</summary>
    internal void Stop(string reason)
    {
        if (IsStopped)
        {
            return;
        }

        // The shards stop before the disk is waited for.
        var stop = new RecordEvent.LedSecondCluster(reason);
        roster.Record.Note(stop);
        Array.ForEach(loops, loop => loop.Post(() => loop.Stop(new EngineFault(reason, null))));
        roster.Record.Apply(stop);
    }

    private string? DescribeExit() => Record switch
    {
        { Exit: not ExitPhase.None } record => record.Reason ?? Outside,
        _ => HasLeftAllGroups() ? Retired : null,
    };

    /// <summary>A replica that a forced recovery left out can be the survivor of a group on some replicas.</summary>
    private string? DescribeLiveGroup() => groups()
        .Where(it => Now < Volatile.Read(ref _excludedUntilNs) && !Roster.Spans(it.Options)
            && new Group(it) is { Status.Leader: not 0, HasLeft: false })
        .Select(static it => "this replica is not a member since a forced recovery, but may have the only copy of "
            + $"'{it.Name}'. Keep it running until that has moved to added replicas")
        .FirstOrDefault();

    /// <summary>Why a replica on which no group has formed will not be added either, or null.</summary>
    private string? DescribeOmission()
    {
        if (options.Layout is { Replicas: var count } && options.Replica > count)
        {
            return $"this replica is not a member: Replicas is {count}, and no group has formed here. Stop it, or "
                + "raise Replicas";
        }

        return Record.Entry == EntryPhase.LeftOut
            ? "this replica is not a member: the restored cluster has formed without it. Stop it. To add it instead, "
                + "empty its directory and start it without a backup"
            : null;
    }

    private string DescribeAddition()
    {
        if (_wait is { } wait && Now < wait.UntilNs)
        {
            return $"{Added}. {wait.Text}";
        }

        return options.Layout is null ? Incomplete : Added;
    }

    private string? DescribeWaitForCommand()
    {
        uint self = options.Replica;
        return options.Layout is null && (loops[0].Peers.KnownBy != 0 || roster.IsJoining)
            ? $"this replica is not a member. If its data was lost, run 'coreengine admin replace {self} {self} "
                + "ADDRESS' against a member, and otherwise 'coreengine admin add' (Engine.ChangeReplicasAsync)"
            : null;
    }

    /// <summary>How this replica's setting differs from the voters, or null.</summary>
    private string? DescribeMismatch()
    {
        uint[] voters = roster.Voters;
        if (options.Layout is not { Replicas: var count } || voters is [])
        {
            return null;
        }

        uint[] gone =
        [
            .. roster.Rows.Where(static row => row.IsVoter || row.IsPromoted).Select(static row => row.Replica)
                .Distinct().Where(id => id > count && id != options.Replica)
                .Where(id => loops[0].PeerMonitor?.StatusOf(id).IsReachable == false),
        ];
        if (gone is [] && voters.Length == count && voters[^1] == count)
        {
            return null;
        }

        string listed = string.Join(", ", voters.Union(gone));
        string mismatch = $"Replicas is {count} here, but the voters are [{listed}]. Finish the "
            + "resizing on every machine: with too low a number, lost disks can start a second cluster";
        return gone is []
            ? mismatch
            : $"{mismatch}. A voter that is down is never retired. Start it with this Replicas, or run 'coreengine "
                + $"admin remove {string.Join(' ', gone)}', which gives up the changes of documents that only it has";
    }

    private sealed record Notice(string Text, long UntilNs);
}
