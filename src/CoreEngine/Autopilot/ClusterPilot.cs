using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Lifecycle;
using CoreEngine.Model;
using CoreEngine.Peers;
using CoreEngine.Protocol.Membership;
using CoreEngine.Raft;
using CoreEngine.Reconfiguration;

namespace CoreEngine.Autopilot;

/// <summary>Keeps this replica's intent current and, if it leads, carries out the <see cref="MembershipPlan"/>, one
/// change at a time.</summary>
internal sealed class ClusterPilot(IEngineHost host, IReplicaChanges changes, ClusterLayout layout)
{
    private const long RetryNs = 2_000_000_000;

    /// <summary>A change that has been stuck for this long gives way to the others.</summary>
    private const long AbandonNs = 60_000_000_000;

    private readonly IntentExchange _intents = host.Loop.Service<IntentExchange>();
    private readonly uint _self = host.Options.Replica;

    /// <summary>By replica, when its last change ended here, and why it failed if it did.</summary>
    private readonly Dictionary<uint, (long EndedNs, string? Failure)> _attempts = [];
    private (uint Replica, Task<ReplicaChangeResult> Result)? _running;
    private long? _blockedSinceNs;
    private bool _isRemembered = LoneStart.IsRemembered(host.Options);

    /// <summary>Any thread: what this replica or another waits for, or null.</summary>
    internal string? Problem { get; private set; }

    /// <summary>Any thread: this replica has yet to become a voter.</summary>
    internal bool Asks => _intents.Asks;

    /// <summary>Any thread: how this replica's setting differs from the voters, or null.</summary>
    internal string? Mismatch =>
        host.Roster.Voters is [.., var last] voters && (last != layout.Replicas || voters.Length != last)
            ? $"Replicas is {layout.Replicas} here, but the voters are [{string.Join(", ", voters)}]. Finish the "
                + "resizing on every machine: with too low a number, lost disks can start a second cluster"
            : null;

    private long Now => host.Loop.Shard.FreshNow();

    internal void Start() => _intents.Asks = _isRemembered || host.Roster is { HasGroups: false, WasRestored: false };

    internal async Task RunAsync(Task stopped)
    {
        Start();
        while (!stopped.IsCompleted)
        {
            await Task.Delay(TimeSpan.FromTicks(IntentExchange.PeriodNs / 200)).ConfigureAwait(false);
            try
            {
                await (host.Loop.Fault is null ? StepAsync() : stopped).ConfigureAwait(false);
            }
            catch (Exception error)
            {
                // Nobody awaits this loop: the error shows in health, and the step is repeated.
                Publish(error is ObjectDisposedException ? null : $"cannot adjust the members: {error.Message}");
            }
        }
    }

    private Group[] SpanningGroups() =>
        [.. GroupSteps.GroupsOf(host).Where(static it => Roster.Spans(it.Runtime.Options))];

    internal async Task StepAsync()
    {
        if (Asks)
        {
            FollowOwnRequest();
        }

        if (_running is (var replica, { IsCompleted: true } ended))
        {
            _running = null;
            ReplicaChangeResult result = await ended.ConfigureAwait(false);
            _attempts[replica] = (Now, result.Outcome == Outcome.Committed ? null : result.Message);
        }

        Intent[] running = _intents.Current;
        var plan = new MembershipPlan(Asks ? [] : RowsFor(running), running, Now, FindGrid());
        uint[] wanted = [.. plan.Add.Where(layout.HasAddress), .. plan.Retire];
        if (IsStuck(changes.Pending) && (wanted is not [] || changes.Pending is { IsAutomatic: true, Add: [] }))
        {
            _ = await changes.StopAsync(abandons: true).ConfigureAwait(false);
        }

        Coordinate(plan, wanted);
        _intents.Obstacles = plan.Obstacles;
        Publish(Describe(plan));
    }

    /// <summary>The members, under the incarnations of their directories.</summary>
    private ConfigurationMember[] RowsFor(Intent[] running) => Array.ConvertAll(host.Roster.Rows, row =>
        Array.Find(running, it => host.Roster.Names(row, it.Replica, it.Incarnation)) is { } intent
            ? row with { Incarnation = intent.Incarnation }
            : row);

    private Configuration? FindGrid() => !host.Roster.Rows.Any(static row => row.Zone is not null) ? null
        : SpanningGroups().Select(static it => it.Runtime.Configuration)
            .FirstOrDefault(static it => it.GridFailures is not null);

    /// <summary>Its replica is gone, or two changes that began out of each other's reach wait for each other.
    /// </summary>
    private bool IsStuck(ReplicaChange? change)
    {
        bool isBlocked = change?.Status?.Contains(GroupSteps.Busy, StringComparison.Ordinal) == true;
        _blockedSinceNs = isBlocked ? _blockedSinceNs ?? Now : null;
        return Now - _blockedSinceNs > AbandonNs
            || change?.Add.Any(it => _intents.SilenceNsOf(it.Replica) > AbandonNs) == true
            || (change is { IsAutomatic: true } && change.Remove.Any(id => _intents.SilenceNsOf(id) > AbandonNs));
    }

    /// <summary>The request outlasts a restart, and ends for good, so that a removed replica stays out.</summary>
    private void FollowOwnRequest()
    {
        Group[] groups = SpanningGroups();
        bool isExcluded = _intents.IsExcluded;

        // A retired or stopped replica never takes back its exclusion.
        bool isVoter = groups.Any(IsVoterIn)
            && (_isRemembered ? host.Roster.WasAdded || groups.All(IsVoterIn) : !isExcluded);
        if (isVoter || groups.Any(static it => it.HasLeft))
        {
            LoneStart.ForgetCluster(host.Options);
            _intents.Asks = false;
        }
        else if (isExcluded && groups is not [] && !_isRemembered)
        {
            LoneStart.RememberCluster(host.Options);
            _isRemembered = true;
        }

        bool IsVoterIn(Group group) => group.Runtime.Configuration is var now && now.Find(_self) is { IsVoter: true }
            && MemberIncarnations.HasIncarnation(now, _self, host.Incarnation);
    }

    /// <summary>The leader of the first group coordinates. A change refuses to begin beside another.</summary>
    private void Coordinate(MembershipPlan plan, uint[] wanted)
    {
        if (wanted is [] || Array.Find(SpanningGroups(), static it => it.Members.Epoch != 0)?.Status.Leader != _self)
        {
            _attempts.Clear();
            return;
        }

        foreach ((uint id, (_, string? failure)) in _attempts.Where(it => it.Value.Failure is not null))
        {
            _ = wanted.Contains(id) && plan.Obstacles.TryAdd(id, $"the change of replica {id} waits. {failure}");
        }

        uint next = wanted.MinBy(id => _attempts.GetValueOrDefault(id).EndedNs);
        if (_running is null && changes.Pending is null
            && Now - _attempts.GetValueOrDefault(next).EndedNs >= RetryNs)
        {
            var change = new ReplicaChange(
                plan.Add.Contains(next) ? [layout.PeerOf(next)] : [], host.Roster.Contains(next) ? [next] : []);
            _running = (next, changes.ChangeAsync(change with { IsAutomatic = true }, null, default));
        }
    }

    private string? Describe(MembershipPlan plan)
    {
        Intent[] running = _intents.Current;
        string[] causes = [.. plan.Obstacles.Values.Union(running.Select(static it => it.Obstacle)).Except([""])];
        Peer[] silent = Array.FindAll(layout.PeersWith(_self), peer => running.All(it => it.Replica != peer.Replica));
        return causes is not [] ? string.Join("; ", causes)
            : !Asks ? DescribeExclusion(running)
            : _isRemembered && running.Any(static it => !it.Asks) ? "this replica was empty, and is being added"
            : silent is not [] ? "this replica is empty, and waits for "
                + string.Join(", ", silent.Select(static it => $"replica {it.Replica} at {it.EndPoint}"))
            : running.FirstOrDefault(it => it.Replicas != layout.Replicas) is { } other
            ? $"Replicas is {layout.Replicas} here and {other.Replicas} on replica {other.Replica}. Make them equal"
            : _isRemembered ? "this replica belongs to a cluster of which no member is running. Start one, or empty "
                + "every data directory and restore a backup"
            : null;
    }

    private string? DescribeExclusion(Intent[] running) =>
        2 * running.Count(it => it.Excludes && host.Roster.Contains(it.Replica)) > host.Members.Length
        && !SpanningGroups().Any(static it => it.HasLeft)
            ? "most members do not list this data directory. If it was replaced or retired, empty it to rejoin"
            : null;

    private void Publish(string? problem)
    {
        if (problem is not null && problem != Problem)
        {
            host.Options.Report(Asks ? LogEvent.BootstrapPending : LogEvent.MembershipWaiting, problem);
        }

        Problem = problem;
    }
}
