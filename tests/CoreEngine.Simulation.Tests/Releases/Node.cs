using System;
using CoreEngine.IO;
using CoreEngine.Loop;
using CoreEngine.Protocol.Releases;
using CoreEngine.Recovery;
using CoreEngine.Releases;

namespace CoreEngine.Simulation.Tests.Releases;

/// <summary>One replica of the bank, across its starts.</summary>
internal sealed class Node(uint id, IPlatform platform, ReleaseHistory history, ReleasePlan plan)
{
    private const uint GroupId = 2;

    private EngineLoop? _loop;
    private bool _isPaused;
    private bool _isStopped;

    /// <summary>The applied index at which it stopped as diverged; 0 once another state has replaced its own.</summary>
    private ulong _verdictAt;

    internal uint Id => id;

    /// <summary>What the next start runs.</summary>
    internal AppRelease Installed { get; set; } = plan.First;

    /// <summary>Whether the next start has <see cref="GroupOptions.Rebuild"/>.</summary>
    internal bool WantsRebuild { get; set; }

    // These describe the latest start.
    internal AppRelease Release { get; private set; } = plan.First;

    internal Group Group { get; private set; } = null!;

    internal IBank Bank { get; private set; } = null!;

    /// <summary>The highest version that any of its starts has allowed.</summary>
    internal int VersionAllowed { get; private set; }

    /// <summary>It has held made-up money at some time.</summary>
    internal bool HasStrayed { get; private set; }

    internal GroupRuntime Runtime => Group.Runtime;

    internal bool IsUp => platform.IsRunning(id) && _loop!.Fault is null && !Runtime.IsClosing;

    internal bool IsServing =>
        IsUp && Runtime is { Fault: null, Context.Pause: null } && GroupReleases.Of(Runtime)!.Gate.IsOpen;

    internal bool IsHarmed => platform.MishapsOf(id).IsHarmed;

    internal bool HasDiverged => IsUp && Runtime.Fault?.Reason.Contains("diverged", StringComparison.Ordinal) == true;

    internal bool ReportsDivergence => Runtime.Context.Problems.ContainsKey(LogEvent.StateDiverged);

    /// <summary>It has diverged, or gives another result although it runs the right release.</summary>
    internal bool NeedsRebuild(AppRelease right) => HasDiverged || (IsUp && Release == right && !Runtime.Options.Rebuild
        && Runtime.Context.Problems.TryGetValue(LogEvent.ReplicaPaused, out string? pause)
        && pause.Contains("gave another result", StringComparison.Ordinal));

    internal ReleaseLedger Ledger => ReleaseLedger.Read(GroupReleases.Of(Runtime)!.Capture().Span)!;

    public override string ToString() => $"replica {id} ({Release.Name})";

    internal string Describe() => !IsUp
        ? $"{this} is down, disk {platform.MishapsOf(id).Harm}"
        : $"{this}: {Group.Status.Role}, {Group.Frontiers}, serving {IsServing}, rebuild {Runtime.Options.Rebuild}, "
            + $"compared at {Ledger.ComparedAt}, disk {platform.MishapsOf(id).Harm}, {Bank.Inspect()} "
            + $"{Runtime.Fault?.Reason} {string.Join(' ', Runtime.Context.Problems.Values)}";

    internal void Open(EngineLoop loop, GroupRecovery recovery, GroupOptions options, GroupMembership members)
    {
        (_loop, Release, _isPaused, _isStopped) = (loop, Installed, false, false);
        Bank = Release.Create(new(Release.Version, plan.IsInline, history));
        VersionAllowed = int.Max(VersionAllowed, Release.VersionMax);
        options = options with
        {
            Group = GroupId,
            DigestEvery = plan.DigestEvery,
            MaxApplicationVersion = Release.HeldAt,
            Rebuild = WantsRebuild,
        };
        platform.Trace.Say(platform.Now, id, $"starts release '{Release.Name}', rebuild {WantsRebuild}");
        GroupRuntime runtime = GroupOpening.Create(loop, recovery.Find(GroupId), new("bank", Bank, options), members);
        loop.Add(runtime);
        Group = new Group(runtime);
    }

    /// <summary>Checks why it has paused or stopped, and that it does not forget a verdict.</summary>
    internal void Observe()
    {
        if (!IsUp)
        {
            return;
        }

        HasStrayed = HasStrayed || (plan.HasDrift && Bank.Inspect().Stray != 0);
        history.Check(plan.MayDiverge || !ReportsDivergence, $"false alarm: {this} reports a divergence");
        ObservePause();
        if (_verdictAt != 0 && Runtime.Frontiers.Applied > _verdictAt)
        {
            history.Check(
                _loop!.Shard.Snapshots.Newest(GroupId)?.Manifest.Index > _verdictAt,
                $"forgotten verdict: {this} had diverged at index {_verdictAt}, and has continued with its own state");
            _verdictAt = 0;
        }

        if (Runtime.Fault is { } fault && !_isStopped)
        {
            _isStopped = true;
            ObserveStop(fault);
        }
    }

    private void ObservePause()
    {
        bool isPaused = Runtime.Context.Pause is not null;
        if (isPaused != _isPaused)
        {
            _isPaused = isPaused;
            history.Count(isPaused ? "pause" : "rebuild");
            history.Check(!plan.IsCompatible, $"needless pause: {this} in a compatible rollout");
        }
    }

    private void ObserveStop(EngineFault fault)
    {
        if (HasDiverged)
        {
            history.Count(_verdictAt == 0 ? "verdict" : "verdict after a restart");
            history.Check(plan.MayDiverge, $"false alarm: {fault.Reason}");
            _verdictAt = Runtime.Frontiers.Applied;
        }
        else if (!IsHarmed && !platform.MishapsOf(id).HasFailedReads)
        {
            history.Count("snapshot refused");
            history.Check(
                plan.HasRollbacks && fault.Cause is System.IO.InvalidDataException,
                $"needless stop: {this}: {fault.Reason} {fault.Cause}");
        }
    }
}
