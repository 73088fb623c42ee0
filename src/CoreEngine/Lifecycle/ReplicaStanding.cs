using System.IO;
using System.Linq;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Peers;

namespace CoreEngine.Lifecycle;

/// <summary>Decides this replica's <see cref="Standing"/>, and keeps the facts behind it across restarts. Thread-safe.
/// </summary>
internal sealed class ReplicaStanding
{
    internal const string Retired = "this replica was retired, and is no longer a member. Stop it. If it was down or "
        + "cut off then, it may have changes of documents that no member has: 'coreengine admin add' takes it back "
        + "with them, and emptying its directory gives them up";

    private const string Outside = "this data directory is not a member. It may have changes of documents that no "
        + "member has. Let it reach a member, and it says how to take it back";

    private const string SecondCluster = "this replica has led a second cluster. Empty its data directory";
    private const string Added = "this replica was empty, and is being added";
    private const string Incomplete = Added + ". If no member has that change pending, repeat its command";
    private const string IncompleteFile = "incomplete.txt";
    private const string OutsideFile = "outside.txt";
    private const string SecondClusterFile = "second-cluster.txt";

    /// <summary>A notice counts for this long unless it is repeated.</summary>
    private const long RepeatNs = 3_000_000_000;

    private readonly Lock _gate = new();
    private readonly IEngineHost _host;
    private readonly EngineOptions _options;
    private readonly bool _mayBeNew;
    private volatile string? _exclusion;
    private long _excludedUntilNs;
    private volatile bool _isIncomplete;
    private volatile Notice? _wait;

    internal ReplicaStanding(IEngineHost host)
    {
        (_host, _options) = (host, host.Options);
        Fence = new RetirementFence(_options, Now);
        Markers = new StandingMarkers(_options);
        _exclusion = Markers.Read(OutsideFile, Outside);
        _isIncomplete = Markers.Read(IncompleteFile, Incomplete) is not null;
        _mayBeNew = _options.Layout is null && (host.Roster.IsJoining || !host.Roster.HasGroups);
        if (_options.Layout is not null)
        {
            KnowsCluster = LoneStart.IsRemembered(_options);
            Asks = KnowsCluster || host.Roster is { HasGroups: false, WasRestored: false };
        }
    }

    internal RetirementFence Fence { get; }

    internal StandingMarkers Markers { get; }

    /// <summary>The directory was empty, and asks the cluster's pilot to make it a member.</summary>
    internal bool Asks { get; private set; }

    /// <summary>It has stored that it belongs to a cluster, so it starts no other.</summary>
    internal bool KnowsCluster { get; private set; }

    /// <summary>What the pilot waits for, on behalf of this replica or another.</summary>
    internal string? Obstacle { get; set; }

    internal bool IsExcluded => _exclusion is not null;

    /// <summary>It has led a second cluster, and its directory will not open again.</summary>
    internal bool IsStopped { get; private set; }

    /// <summary>Why nothing may be acknowledged here without a quorum, or default. Allocates nothing.</summary>
    internal Refusal Departure => IsExcluded ? new(RefusalCode.Removed)
        : Fence.IsRaised ? new(RefusalCode.Closing)
        : default;

    internal Standing Current
    {
        get
        {
            if ((_exclusion ?? (HasLeftAllGroups() ? Retired : null)) is { } exclusion)
            {
                return new(StandingKind.Outside, DescribeLiveGroup() ?? exclusion);
            }

            if (Fence.IsRaised)
            {
                return new(StandingKind.Leaving, "this replica is being retired, and hands its documents over");
            }

            bool hasFormed =
                _host.Roster.HasGroups || _host.ReplicatedGroups().Any(static it => it.Configuration.Epoch != 0);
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
                : new(StandingKind.Forming, Obstacle);
        }
    }

    private long Now => _host.Loop.Shard.FreshNow();

    private bool IsBeingAdded => !_host.Roster.WasAdded
        && (_isIncomplete || (Asks && (KnowsCluster || _host.Roster.WasExcluded)));

    /// <exception cref="EngineOpenException">The directory has led a second cluster.</exception>
    internal static void RequireNotStopped(EngineOptions options)
    {
        if (new StandingMarkers(options).Read(SecondClusterFile, SecondCluster) is { } reason)
        {
            throw new EngineOpenException(
                $"{reason}. To keep this data instead, stop the other cluster and run "
                + $"'coreengine repair keep-cluster {options.Directory}'");
        }
    }

    /// <summary>Lets a locked directory open again. False if it has not led a second cluster.</summary>
    internal static bool TryKeepCluster(string directory)
    {
        bool wasStopped = File.Exists(Path.Combine(directory, SecondClusterFile));
        DurableFile.Delete(directory, SecondClusterFile);
        return wasStopped;
    }

    /// <summary>The request to be added then outlasts a restart.</summary>
    internal void RememberCluster()
    {
        LoneStart.RememberCluster(_options);
        KnowsCluster = true;
    }

    /// <summary>The request ends for good, so that a replica that is removed later stays out.</summary>
    internal void EndRequest()
    {
        LoneStart.ForgetCluster(_options);
        Asks = false;
    }

    /// <summary>A coordinator is adding this replica.</summary>
    /// <param name="isComplete">Every history that it should hold is whole here.</param>
    internal void RecordAddition(bool isComplete)
    {
        lock (_gate)
        {
            _host.Roster.WasAdded |= isComplete;
            bool isIncomplete = !_host.Roster.WasAdded && (_mayBeNew || _isIncomplete);
            if (isIncomplete != _isIncomplete)
            {
                _isIncomplete = isIncomplete;
                Markers.Store(IncompleteFile, isIncomplete ? Incomplete : null);
            }
        }
    }

    /// <summary>A coordinator has said what keeps it from adding this replica.</summary>
    internal void RecordWait(string text) => _wait = new(text, Now + (3 * RepeatNs));

    /// <summary>Whether groups of the whole cluster have formed here, and all have removed this replica.</summary>
    internal bool HasLeftAllGroups()
    {
        GroupRuntime[] formed = [.. _host.ReplicatedGroups().Where(static it => it.Configuration.Epoch != 0
            && (Roster.Spans(it.Options) || it.Options.Protocol.HasKeyedMembers))];
        return formed is not [] && formed.All(static it => it.Context.HasLeft);
    }

    /// <summary>Puts the replica outside, until <see cref="Readmit"/>. Blocks the first time.</summary>
    /// <param name="distrustsLeader">The leader that it hears is outside too.</param>
    internal void Exclude(string reason, bool distrustsLeader = false)
    {
        lock (_gate)
        {
            if (distrustsLeader)
            {
                _excludedUntilNs = Now + RepeatNs;
            }

            if (_exclusion is null or Outside)
            {
                _exclusion = reason;
                _options.Report(LogEvent.MembershipWaiting, reason);
                Markers.Store(OutsideFile, reason);
            }
        }
    }

    /// <summary>A leader treats this replica as a member.</summary>
    internal void Readmit()
    {
        lock (_gate)
        {
            if (IsExcluded && !IsStopped && Now >= _excludedUntilNs)
            {
                Markers.Store(OutsideFile, null);
                _exclusion = null;
            }
        }
    }

    /// <summary>Stops the engine for good: the given replica leads a group that this one bootstrapped alone.</summary>
    internal void StopSecondCluster(uint leader)
    {
        uint self = _options.Replica;
        string remedy = _options.Layout is not null
            ? "and start with the Replicas that the members have"
            : $"start with Join and the members in Peers, and run 'coreengine admin replace {self} {self} ADDRESS'";
        Stop($"replica {self} has started a second cluster: replica {leader} has it as a member with an earlier data "
            + $"directory. Writes acknowledged here are not in that cluster. Empty the data directory, {remedy}");
    }

    /// <summary>Stops the engine for good, because it leads beside the cluster.</summary>
    internal void Stop(string reason)
    {
        lock (_gate)
        {
            if (IsStopped)
            {
                return;
            }

            IsStopped = true;
            _exclusion = reason;
            foreach (IEngineShard shard in _host.Shards)
            {
                shard.Loop.Post(() => shard.Loop.Stop(new EngineFault(reason, null)));
            }

            Markers.Store(SecondClusterFile, reason);
        }
    }

    /// <summary>A replica that a forced recovery left out can be the survivor of a group on some replicas.</summary>
    private string? DescribeLiveGroup() => _host.ReplicatedGroups()
        .Where(it => Now < Volatile.Read(ref _excludedUntilNs) && !Roster.Spans(it.Options)
            && new Group(it) is { Status.Leader: not 0, HasLeft: false })
        .Select(static it => "this replica is not a member since a forced recovery, but may have the only copy of "
            + $"'{it.Name}'. Keep it running until that has moved to added replicas")
        .FirstOrDefault();

    /// <summary>Why a replica on which no group has formed will not be added either, or null.</summary>
    private string? DescribeOmission()
    {
        if (_options.Layout is { Replicas: var count } && _options.Replica > count)
        {
            return $"this replica is not a member: Replicas is {count}, and no group has formed here. Stop it, or "
                + "raise Replicas";
        }

        return !Asks && _host.Roster.WasExcluded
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

        return _isIncomplete ? Incomplete : Added;
    }

    private string? DescribeWaitForCommand()
    {
        uint self = _options.Replica;
        return _options.Layout is null && (_host.Loop.Peers.KnownBy != 0 || _host.Roster.IsJoining)
            ? $"this replica is not a member. If its data was lost, run 'coreengine admin replace {self} {self} "
                + "ADDRESS' against a member, and otherwise 'coreengine admin add' (Engine.ChangeReplicasAsync)"
            : null;
    }

    /// <summary>How this replica's setting differs from the voters, or null.</summary>
    private string? DescribeMismatch()
    {
        uint[] voters = _host.Roster.Voters;
        if (_options.Layout is not { Replicas: var count } || voters is [])
        {
            return null;
        }

        uint[] gone =
        [
            .. _host.Roster.Rows.Where(static row => row.IsVoter || row.IsPromoted).Select(static row => row.Replica)
                .Distinct().Where(id => id > count && id != _options.Replica)
                .Where(id => _host.Loop.PeerMonitor?.StatusOf(id).IsReachable == false),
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
