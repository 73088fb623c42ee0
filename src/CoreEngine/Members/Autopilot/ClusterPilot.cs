using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Lifecycle;
using CoreEngine.Members.Changes;
using CoreEngine.Members.Records;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Threading;

namespace CoreEngine.Members.Autopilot;

/// <summary>Keeps this replica's intent current and, if it leads, carries out the <see cref="MembershipPlan"/>, one
/// change at a time.</summary>
internal sealed class ClusterPilot(IEngineHost host, ReplicaChanges changes, ClusterLayout layout)
{
    private const long RetryNs = 2_000_000_000;
    private const long SlowNs = 5_000_000_000;

    /// <summary>A change that has been stuck for this long gives way to the others.</summary>
    private const long AbandonNs = 60_000_000_000;

    private readonly IntentExchange _intents = host.Loop.Service<IntentExchange>();
    private readonly uint _self = host.Options.Replica;

    /// <summary>By replica, when its last change ended here, and why it failed if it did.</summary>
    private readonly Dictionary<uint, (long EndedNs, string? Failure)> _attempts = [];
    private (uint Replica, Task<ReplicaChangeResult> Result)? _running;
    private long? _blockedSinceNs;
    private (string? Status, long SinceNs) _progress;

    /// <summary>The last step found nothing to do or to report.</summary>
    private bool _isIdle;

    private bool Asks => host.Standing.Asks;

    private bool HasFormedGroup => SpanningGroups().Any(static it => it.Members.Epoch != 0);

    private long Now => host.Loop.Shard.FreshNow();

    internal async Task RunAsync(Task stopped, Housekeeping housekeeping)
    {
        while (!stopped.IsCompleted)
        {
            Task pause = _isIdle
                ? housekeeping.UntilAsync(() => !IsIdle(MakePlan()), CancellationToken.None)
                : Ambient.Delay(TimeSpan.FromTicks(IntentExchange.PeriodNs / 200));
            await pause.ConfigureAwait(false);
            _isIdle = false;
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

    private async Task StepAsync()
    {
        if (Asks)
        {
            FollowOwnRequest();
        }

        if (_running is (var replica, { IsCompleted: true } ended))
        {
            _running = null;
            ReplicaChangeResult result = await ended.ConfigureAwait(false);

            // An abandoned change is no cause for the next one's wait.
            bool hasFailed = result.Outcome != Outcome.Committed
                && !result.Message.Contains(ReplicaChanges.Abandoned, StringComparison.Ordinal);
            _attempts[replica] = (Now, hasFailed ? result.Message : null);
        }

        MembershipPlan plan = MakePlan();
        uint[] wanted = [.. plan.Add.Where(layout.HasAddress), .. plan.Retire];
        bool givesWay = wanted is not [] || changes.Pending is { IsAutomatic: true, Add: [] };
        if ((IsStuck(changes.Pending) && givesWay) || IsRolledBack(changes.Pending))
        {
            _ = await changes.StopAsync(abandons: true).ConfigureAwait(false);
        }

        // The first obstacle of a replica stays, and a pending change's is more recent than an attempt's failure.
        ReportSlowChange(plan);
        Coordinate(plan, wanted);
        await ReportClosedGroupAsync(plan).ConfigureAwait(false);
        _intents.Obstacles = plan.Obstacles;
        Publish(Describe(plan));
        _isIdle = IsIdle(plan);
    }

    private bool IsIdle(MembershipPlan plan) => !Asks && _running is null && changes.Pending is null
        && host.Standing.Obstacle is null && !plan.Add.Concat(plan.Retire).Any() && Describe(plan) is null
        && !Array.Exists(_intents.Current, it => it.Asks || (it.Replica > it.Replicas && !HasFormedGroup));

    /// <summary>The members, under the incarnations of their directories.</summary>
    private ConfigurationMember[] RowsFor(Intent[] running) => Array.ConvertAll(host.Roster.Rows, row =>
        Array.Find(running, it => host.Roster.Names(row, it.Replica, it.Incarnation)) is { } intent
            ? row with { Incarnation = intent.Incarnation }
            : row);

    /// <summary>A newcomer plans once it votes, because it may then lead.</summary>
    private MembershipPlan MakePlan()
    {
        Intent[] running = _intents.Current;
        if (Asks && !SpanningGroups().Any(IsVoterIn))
        {
            return new([], running, Now);
        }

        Group? grid = host.Roster.Rows.Any(static row => row.Zone is not null)
            ? Array.Find(SpanningGroups(), static it => it.Runtime.Configuration.GridFailures is not null)
            : null;
        return new(RowsFor(running), running, Now, grid?.Runtime.Configuration, grid is { Status.Leader: not 0 });
    }

    /// <summary>Its replica is gone, or it waits for another change that does not end.</summary>
    private bool IsStuck(ReplicaChange? change)
    {
        bool isBlocked = change?.Status?.Contains(GroupSteps.Busy, StringComparison.Ordinal) == true;
        _blockedSinceNs = isBlocked ? _blockedSinceNs ?? Now : null;
        return Now - _blockedSinceNs > AbandonNs
            || change?.Add.Any(it => _intents.SilenceNsOf(it.Replica) > AbandonNs) == true
            || (change is { IsAutomatic: true } && change.Remove.Any(id => _intents.SilenceNsOf(id) > AbandonNs));
    }

    /// <summary>A newcomer beyond this replica's setting has gone. Its change would prevent its removal, and it asks
    /// again if it returns.</summary>
    private bool IsRolledBack(ReplicaChange? change) => change is { IsAutomatic: true, Add: [var newcomer] }
        && newcomer.Replica > layout.Replicas && _intents.SilenceNsOf(newcomer.Replica) > SlowNs;

    /// <summary>A newcomer asks until its whole change is done, so that another coordinator finishes it if this one
    /// is lost. A founder asks only until the cluster has formed.</summary>
    private void FollowOwnRequest()
    {
        Group[] groups = SpanningGroups();
        if (groups.Any(it => it.HasLeft && !host.Standing.MayHaveLostAddition(it.Runtime)))
        {
            host.Roster.Record.Apply(new RecordEvent.Removed());
        }
        else if (_intents.IsExcluded && groups is not [])
        {
            host.Roster.Record.Apply(new RecordEvent.HeardCluster());
        }
    }

    private bool IsVoterIn(Group group) => group.Runtime.Configuration is var now
        && now.Find(_self) is { IsVoter: true } && now.Lists(_self, host.Incarnation);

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
        if (_running is null && changes.Pending is null && IsDue(next))
        {
            var change = new ReplicaChange(
                plan.Add.Contains(next) ? [layout.PeerOf(next)] : [], host.Roster.Contains(next) ? [next] : [])
            {
                IsAutomatic = true,
                AskedBy = Array.Find(_intents.Current, it => it.Replica == next)?.Incarnation ?? 0,
            };
            _running = (next, changes.ChangeAsync(change, null, default));
        }
    }

    /// <summary>An intent outlasts its sender by seconds, and may be the one that the last change has fulfilled.
    /// </summary>
    private bool IsDue(uint replica) => Now - _attempts.GetValueOrDefault(replica).EndedNs >= RetryNs
        && (replica == _self || _intents.SilenceNsOf(replica) < RetryNs / 2);

    /// <summary>Only the leader of an open group coordinates, so nobody else would say why a replica waits.</summary>
    private async Task ReportClosedGroupAsync(MembershipPlan plan)
    {
        Intent[] waiting = Array.FindAll(_intents.Current, static it => it.Asks || it.Replica > it.Replicas);
        if (Asks || waiting is [] || HasFormedGroup || _intents.HoldsBackup)
        {
            return;
        }

        foreach (UnopenedGroup closed in (await host.ListClosedAsync(default).ConfigureAwait(false)).Take(1))
        {
            foreach (Intent intent in waiting.Where(it => it.Asks || closed.Members.Find(it.Replica) is not null))
            {
                plan.Obstacles[intent.Replica] = $"replica {intent.Replica} cannot "
                    + $"{(intent.Asks ? "join" : "be retired")} while no group is open. Keep the remaining disks, and "
                    + $"open '{closed.Label}' on every replica";
            }
        }
    }

    /// <summary>The replicas that are to join or leave then say what the change waits for, which only the coordinator
    /// knows.</summary>
    private void ReportSlowChange(MembershipPlan plan)
    {
        ReplicaChange? change = changes.Pending;
        if (change?.Status != _progress.Status)
        {
            _progress = (change?.Status, Now);
        }
        else if (change is not null && Now - _progress.SinceNs > SlowNs)
        {
            uint[] newcomers = [.. change.Add.Select(static it => it.Replica)];
            uint id = newcomers.Concat(change.Remove).FirstOrDefault();
            string text = $"the change of replica {id} waits: {change.Status}";

            // A retirement may be held up because the newcomer does not vote yet.
            foreach (uint leaving in plan.Obstacles.Keys.Where(it => it > layout.Replicas).ToArray())
            {
                plan.Obstacles[leaving] += $"; {text}";
            }

            foreach (uint waiting in plan.Add.Concat(plan.Retire).Concat(newcomers is [_] ? newcomers : []))
            {
                _ = plan.Obstacles.TryAdd(waiting, text);
            }
        }
    }

    private string? Describe(MembershipPlan plan)
    {
        Intent[] running = _intents.Current;
        string[] causes = [.. plan.Obstacles.Values.Union(running.Select(static it => it.Obstacle)).Except([""])];
        if (causes is not [])
        {
            return string.Join("; ", causes);
        }

        return Asks ? DescribeWait(running) : null;
    }

    private string? DescribeWait(Intent[] running)
    {
        bool knowsCluster = host.Roster.Record.Current.HasHeardCluster;
        if (knowsCluster && running.Any(static it => !it.Asks))
        {
            return "this replica was empty, and is being added";
        }

        Peer[] silent = Array.FindAll(layout.PeersWith(_self), peer => running.All(it => it.Replica != peer.Replica));
        if (silent is not [])
        {
            return "this replica is empty, and waits for "
                + string.Join(", ", silent.Select(static it => $"replica {it.Replica} at {it.EndPoint}"));
        }

        if (running.FirstOrDefault(it => it.Replicas != layout.Replicas) is { } other)
        {
            return $"Replicas is {layout.Replicas} here and {other.Replicas} on replica {other.Replica}. Make them "
                + "equal";
        }

        if (host.Standing.DescribeLackedBackup() is { } lack)
        {
            return lack;
        }

        return knowsCluster
            ? "this replica belongs to a cluster of which no member is connected. Start one, and check that it reaches "
                + "this replica. If every member has lost its disk, empty this directory and restore a backup"
            : null;
    }

    private void Publish(string? problem)
    {
        if (problem is not null && problem != host.Standing.Obstacle)
        {
            host.Options.Report(Asks ? LogEvent.BootstrapPending : LogEvent.MembershipWaiting, problem);
        }

        host.Standing.Obstacle = problem;
    }
}
