using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Simulation.Scripting;
using static CoreEngine.Simulation.Efficiency.RealCluster;

namespace CoreEngine.Simulation.Efficiency;

/// <summary>Runs a trial: the load without a fault, some idle seconds, then the fault and its repair.</summary>
internal sealed class TrialRun
{
    /// <summary>A load runs until it has written this much, within the limits on its rounds.</summary>
    private const int LoadBytes = 4 * 1024 * 1024;

    /// <summary>During a fault, which takes seconds, callers pause so that they write about this much.</summary>
    private const int FaultBytesPerSecond = 300_000;

    private const long ProbePeriodNs = 250 * Millisecond;

    private readonly RealCluster _cluster;
    private readonly Callers _callers;
    private readonly EfficiencyMonitors _monitors;
    private readonly Load _load;
    private readonly TrialFault _fault;

    private TrialRun(RealCluster cluster, Trial trial)
    {
        (_cluster, _load, _fault, _callers) = (cluster, trial.Load, trial.Fault, new Callers(cluster));
        _monitors = new EfficiencyMonitors(cluster, _callers);
    }

    private Physics Physics => PhysicsOf(_load, uint.Max(1, _cluster.Leader));

    /// <summary>Low enough that the callers' pending bytes put the disk six seconds behind, if they are many.</summary>
    private int ThrottledBytesPerSecond => int.Max(100_000, _load.Callers * _load.Bytes / 6);

    /// <summary>The most that any replica has had to be sent so far.</summary>
    private double WrittenBytes => (_callers.BackgroundWrites * Allowances.Granted.HeaderBytes) + CheckpointBytes
        + _callers.All.Where(static call => call.Outcome != Outcome.Refused || call.EndNs == 0)
            .Sum(call => PhysicsOf(new Load(Bytes: call.Bytes), 1).CallBytes);

    /// <summary>HotStuff's entries that no caller wrote: signed votes, each with its part of a block.</summary>
    private double CheckpointBytes => _cluster.HotStuff is null ? 0 : Allowances.CheckpointVoteBytes * long.Max(
        0,
        (long)_cluster.Running.Max(id => _cluster.GroupOf(id).Frontiers.Applied)
            - _callers.All.Count(static call => call.Bytes > 0 && call.Outcome != Outcome.Refused));

    /// <summary>Runs the trial that a seed draws.</summary>
    internal static RunResult Run(SimulatorOptions options) => Run(Trial.Draw(options.Seed), options);

    /// <param name="options">For the memory and the trace.</param>
    internal static RunResult Run(Trial trial, SimulatorOptions options)
    {
        using var cluster = new RealCluster(trial.Conditions, options.Memory);
        (cluster.Trace.Writer, cluster.Trace.HashEvery) = (options.Writer, options.HashEvery);
        cluster.Trace.HashWriter = options.HashWriter;
        options.Writer?.Invoke(trial.ToString());
        var run = new TrialRun(cluster, trial);
        try
        {
            run.Run();
        }
        catch (Exception error) when (error is ScenarioException or InvariantException)
        {
            run._monitors.Require("safety and progress", holds: false, error.Message);
        }

        IEnumerable<string> findings = run._monitors.Findings.Select(static pair => $"\n  {pair.Key}: {pair.Value}");
        return new RunResult(
            trial.Conditions.Seed,
            findings.Any() ? $"seed {trial.Conditions.Seed}: {trial}{string.Concat(findings)}" : null,
            cluster.Trace.Hash,
            cluster.Trace.Events,
            new Dictionary<string, long>
            {
                [$"{trial.Conditions.Kind} runs"] = 1,
                ["runs with a fault"] = trial.Fault == TrialFault.None ? 0 : 1,
                ["calls"] = run._callers.All.Count,
                ["simulated seconds"] = cluster.Now / Second,
            })
        {
            Ratios = run._monitors.Ratios,
        };
    }

    private static long Ns(double seconds) => (long)(seconds * Second);

    private Physics PhysicsOf(Load load, uint leader) => new(_cluster.Conditions, load, leader, Allowances.Granted);

    private void Run()
    {
        _cluster.Settle();
        _cluster.RunFor(Ns(4 * Physics.StepSeconds));
        RunWithoutFault();
        if (_fault != TrialFault.None && _cluster.TryRunUntil(() => _cluster.Leader != 0, 10 * Second))
        {
            uint leader = _cluster.Leader;
            uint follower = _load.At != 0 && _load.At != leader ? _load.At : _cluster.Ids.Last(id => id != leader);
            RunFault(leader, follower);
        }

        _monitors.Deadline();
    }

    private void RunWithoutFault()
    {
        (long terms, Physics physics) = (_monitors.Terms, Physics);
        long[] sent = [.. _cluster.Ids.Select(_cluster.Links.DataBytesTo)];
        (long startNs, long endNs) = RunLoad();
        if (_load.Callers == 1)
        {
            _monitors.Latency(physics);
        }
        else if (_load.Callers > 1)
        {
            _monitors.UseOfLink(_load, physics, startNs, endNs);
        }

        // Long enough for a group to become quiescent, and for its followers to time out.
        _callers.RunFor(Ns((_load.Callers == 0 ? 10 : 3) + (4 * physics.StepSeconds)));

        // A handover that is in flight has not logged its reason yet.
        _callers.RunFor(_monitors.Terms == terms ? 0 : Second + Ns(2 * physics.StepSeconds));
        bool isQueueFull = _load.Callers * physics.CallBytes > Allowances.OverloadBytes;
        _monitors.StableLeader(terms, physics, isQueueFull || physics.LoadedSeconds > Allowances.OverloadSeconds);
        double written = WrittenBytes;
        foreach (uint id in _cluster.Ids)
        {
            _monitors.NoWaste(id, _cluster.Links.DataBytesTo(id) - sent[id - 1], written);
        }
    }

    /// <summary>Runs the load for some rounds, and then until its calls have ended.</summary>
    private (long StartNs, long EndNs) RunLoad()
    {
        int calls = _load.Callers * int.Clamp(LoadBytes / int.Max(1, _load.Callers * _load.Bytes), 7, 12);
        long startNs = _cluster.Now;
        double seconds = calls == 0 ? 0 : double.Min(30, 5 + (3 * calls / Physics.CallsPerSecond));
        _callers.Start(_load);
        _ = _callers.TryRunUntil(() => _callers.Done.Count >= calls, Ns(seconds));
        long endNs = _cluster.Now;
        Drain();
        return (startNs, endNs);
    }

    private void Drain()
    {
        _callers.Stop();
        _ = _callers.TryRunUntil(() => _callers.Pending == 0, Callers.TimeoutNs + Ns(2 * Allowances.TimerSeconds));
        _monitors.Deadline();
    }

    private void RunFault(uint leader, uint follower)
    {
        (long faultNs, double written) = (_cluster.Now, WrittenBytes);
        switch (_fault)
        {
            case TrialFault.LeaderRestarts:
                _cluster.Kill(leader);
                Probe(follower, Allowances.CrashSeconds);
                Restart(leader, WrittenBytes - written);
                break;
            case TrialFault.FollowerRestarts or TrialFault.CatchUpBreaks:
                _cluster.Kill(follower);
                _ = RunLoad();
                Probe(leader, detectionSeconds: 0);
                TakeSnapshots();
                Restart(follower, WrittenBytes - written + _cluster.Conditions.SnapshotBytes);
                break;
            case TrialFault.LinkResets:
                ResetDuringWrite(leader, follower);
                Probe(follower, Allowances.CrashSeconds);
                break;
            case TrialFault.FollowerDiskHangs:
                _cluster.HangDisk(follower);
                Probe(leader, detectionSeconds: 0);
                break;
            default:
                Impair(leader, isImpaired: true);
                Probe(follower, Allowances.SilentFaultSeconds);
                if (_fault >= TrialFault.LeaderDiskHangs && _cluster.Conditions.Kind == Replicated.Raft)
                {
                    _monitors.HonestStepDown(leader, faultNs);
                }

                Impair(leader, isImpaired: false);
                break;
        }

        _cluster.HangDisk(follower, hangs: false);
        Array.ForEach(_cluster.Ids, id => _monitors.Require("recovery", CatchesUp(id), $"replica {id} catches up"));
    }

    private void Impair(uint leader, bool isImpaired)
    {
        Conditions conditions = _cluster.Conditions;
        bool isThrottled = isImpaired && _fault == TrialFault.LeaderDiskThrottled;
        double rate = isThrottled ? ThrottledBytesPerSecond : conditions.DiskBytesPerSecond(leader);
        _cluster.SetDisk(leader, conditions.FsyncMs(leader), rate);
        _cluster.HangDisk(leader, isImpaired && _fault == TrialFault.LeaderDiskHangs);
        bool isIsolated = isImpaired && _fault == TrialFault.LeaderIsolated;
        foreach (uint peer in _cluster.Ids.Where(id => id != leader))
        {
            _cluster.Links.Stall(
                leader, peer, Lane.Bulk, isIsolated || (isImpaired && _fault == TrialFault.LeaderBulkStalls));
            _cluster.Links.Stall(leader, peer, Lane.Control, isIsolated);
            _cluster.Links.Stall(peer, leader, Lane.Bulk, isIsolated);
            _cluster.Links.Stall(peer, leader, Lane.Control, isIsolated);
        }
    }

    /// <summary>Writes at a healthy replica four times a second, beside a light load, until commits must have resumed.
    /// </summary>
    /// <param name="detectionSeconds">How long the engine may take to notice the fault.</param>
    private void Probe(uint healthy, double detectionSeconds)
    {
        // Whoever leads next, its quorum may be the slowest replicas.
        double step = Physics.StepSeconds;
        double loaded = _cluster.Ids.Max(id => PhysicsOf(_load, id).LoadedSeconds);
        long reportNs = Ns(Allowances.ReportSeconds + (Allowances.ReportSteps * step) + loaded);
        (long faultNs, long reportedNs, List<Call> probes, bool isAsked) = (_cluster.Now, 0, [], false);
        int rate = _fault == TrialFault.LeaderDiskThrottled ? 4 * ThrottledBytesPerSecond : FaultBytesPerSecond;
        int pauseMs = (int)(2000L * _load.Callers * _load.Bytes / rate);
        _callers.Start(_load with { PauseMs = int.Max(int.Max(_load.PauseMs, pauseMs), 500) });
        while (probes.Count < 4)
        {
            _callers.RunFor(ProbePeriodNs);

            // Callers at a faulty leader stay there while it leads: forwarded writes could hide that theirs are stuck.
            // Only Raft can help them: a batch or a document's change needs its origin's disk and bulk connections.
            bool isDue = _cluster.Now - faultNs >= Ns(detectionSeconds + (Allowances.ElectionSteps * step));
            bool stays = _load.At == _cluster.Leader && _load.At != 0 && _cluster.IsRunning(_load.At)
                && _cluster.Conditions.Kind == Replicated.Raft;
            Call probe = _callers.Write(stays ? _load.At : healthy);
            long quietSinceNs = long.Max(faultNs, _callers.LastDoneNs);
            probes.AddRange(isDue && !IsLateHandover(quietSinceNs) ? [probe] : []);
            reportedNs = _monitors.IsStallReported ? _cluster.Now : reportedNs;
            if (!isAsked && _cluster.Now - quietSinceNs >= reportNs)
            {
                isAsked = true;
                _monitors.HonestStatus(quietSinceNs, isReported: reportedNs > quietSinceNs);
            }
        }

        Drain();

        double limit =
            _fault == TrialFault.LeaderDiskThrottled ? Allowances.ThrottledSeconds : Allowances.PromptSeconds;
        limit += (Allowances.PromptSteps * step) + ((1 + Allowances.Granted.BatchesAhead) * loaded);
        probes.ForEach(probe => _monitors.Recovery(probe, faultNs, limit));
    }

    /// <summary>A leader that stayed can step down at any time. That may stop commits for no longer than the slack.
    /// </summary>
    private bool IsLateHandover(long quietSinceNs) => _fault == TrialFault.LeaderDiskThrottled
        && _cluster.Conditions.Kind == Replicated.Raft && _cluster.Leader == 0
        && _cluster.Now - quietSinceNs < Ns(Allowances.ThrottledSeconds);

    /// <summary>A write that is lost with its link must end soon after the link is back.</summary>
    private void ResetDuringWrite(uint leader, uint follower)
    {
        Call call = _callers.Write(follower);
        _callers.RunFor(_cluster.Links.RoundTripNs(leader, follower) / 4);
        _cluster.Links.Reset(leader, follower);
        _ = _callers.TryRunUntil(() => call.EndNs != 0, Callers.TimeoutNs);
        double limit = Allowances.ResetSeconds + (Allowances.ResetSteps * Physics.StepSeconds);
        _monitors.Check("recovery", (_cluster.Now - call.StartNs) / 1e6, 1000 * limit, $"ms; {call}");
    }

    private void TakeSnapshots()
    {
        foreach (uint id in _cluster.Conditions.SnapshotBytes > 0 ? _cluster.Running : [])
        {
            var done = new TaskCompletionSource<SnapshotResult>();
            _cluster.GroupOf(id).Runtime.Snapshots.Request(done);
            _cluster.Wake(id);
            _ = _cluster.Await(done.Task);
        }
    }

    private void Restart(uint member, double lackedBytes)
    {
        RealLinks links = _cluster.Links;
        _ = _cluster.TryRunUntil(() => links.IsDrained, 60 * Second);
        (long startNs, long sent, Physics physics) = (_cluster.Now, links.DataBytesTo(member), Physics);
        _cluster.Start(member);
        int breaks = _fault == TrialFault.CatchUpBreaks ? 1 : 0;
        Func<bool> hasCaughtUp = HasCaughtUp(member);
        if (breaks > 0)
        {
            _ = _cluster.TryRunUntil(
                () => hasCaughtUp() || links.DataBytesTo(member) - sent > lackedBytes / 3, 60 * Second);
            Array.ForEach([.. _cluster.Ids.Where(id => id != member)], peer => links.Reset(member, peer, Second));
        }

        _ = _cluster.TryRunUntil(hasCaughtUp, 120 * Second);
        _monitors.CatchUp(member, lackedBytes, physics, _cluster.Now - startNs, breaks);
        _ = _cluster.TryRunUntil(() => links.IsDrained, 60 * Second);

        // A probe of the member's log is one full frame, and a break also loses what was in flight.
        double lostBytes = Allowances.ProbeBytes + (breaks * (Allowances.ProbeBytes + physics.BytesInFlight(member)));
        _monitors.NoWaste(member, links.DataBytesTo(member) - sent, lackedBytes, lostBytes);
    }

    private bool CatchesUp(uint member) => _cluster.TryRunUntil(HasCaughtUp(member), 120 * Second);

    /// <summary>Returns a test of whether a member has everything that any replica has now.</summary>
    private Func<bool> HasCaughtUp(uint member)
    {
        if (_cluster.Conditions.Kind != Replicated.Document)
        {
            ulong applied = _cluster.Running.Max(id => _cluster.GroupOf(id).Frontiers.Applied);
            return () => _cluster.GroupOf(member).Frontiers.Applied >= applied;
        }

        var all = new Protocol.Crdt.VersionVector();
        Array.ForEach(_cluster.Raft!.Replicas, replica => all.Join(replica.Document!.State.Vector));
        return () => _cluster.Raft[member].Document!.State.Vector.Includes(all);
    }
}
