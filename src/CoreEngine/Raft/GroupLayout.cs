using System;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Raft;

/// <summary>Brings one group in line with this replica's settings for zones, leaders, the grid and the in-sync set.
/// </summary>
/// <remarks>It requests only what an operator could, so Raft's safety does not depend on it.</remarks>
internal sealed class GroupLayout(GroupRuntime group, RaftState state)
{
    /// <summary>A request that lost no race is repeated after this many steps, because it wakes the group.</summary>
    private const int RetrySteps = 8;

    /// <summary>A setting is reported once it has had this many steps without effect in one configuration.</summary>
    private const int ReportSteps = 16;

    private FollowerWatch? _followers;
    private LeaderPlacement? _placement;
    private Task<MembershipOutcome>? _change;
    private ulong _epoch;

    /// <summary>The steps with a leader since the configuration changed.</summary>
    private long _steps;

    private EngineOptions Options => group.Context.EngineOptions;

    private bool LacksZone => Options.Zone is { } zone && state.Configuration.Members[state.Self].Zone != zone;

    private bool LacksGrid =>
        Options.GridFailures is { } wanted && wanted != (state.Configuration.GridFailures ?? MembershipChange.NoGrid);

    internal void CountProposals(uint origin, int count) => _followers?.Find(origin)?.Proposals += count;

    /// <returns>Whether a handover has begun.</returns>
    internal bool Step(bool mayHandOver)
    {
        if (state.Leader == 0 || state.Self < 0 || group.Core.Status.IsRemoved)
        {
            return false;
        }

        (_steps, _epoch) = (_epoch == state.ConfigEpoch ? _steps + 1 : 0, state.ConfigEpoch);
        ReportProblem();
        uint successor = Watch();
        bool isBusy = _change is { IsCompleted: false } || state.Transfer.IsOpen || state.Configuration.IsJoint
            || state.CommitIndex < state.ConfigEpoch;
        if (isBusy || TryDemote() || TryDeclare() || !mayHandOver || !MayMakeWayFor(successor))
        {
            return false;
        }

        HandOver(successor);
        return true;
    }

    private bool MayMakeWayFor(uint successor) =>
        successor != 0 && RaftDriver.Of(group).Executions?.Deployment.MayMakeWayFor(successor) != false;

    private void ReportProblem()
    {
        if (!LacksZone && !LacksGrid)
        {
            group.Context.ClearProblem(LogEvent.LayoutRefused);
        }
        else if (_steps == ReportSteps)
        {
            string setting = LacksZone ? $"Zone {Options.Zone}" : $"GridFailures {Options.GridFailures}";
            group.Context.SetProblem(LogEvent.LayoutRefused, $"{setting} is not in force: {Explain()}");
        }
    }

    private string Explain()
    {
        Configuration now = state.Configuration;
        Refusal refusal = ConfigurationCheck.ValidateChange(now, LacksZone
            ? LayoutRules.With(now, now.Members[state.Self] with { Zone = Options.Zone })
            : LayoutRules.WithGrid(now, Options.GridFailures));
        return refusal.Code == RefusalCode.TooFewZones && group.Name.Contains('#', StringComparison.Ordinal)
            ? $"{refusal.Statement}. If this is a store's range, spread it with ShardedStore.MoveAsync"
            : refusal.Code != RefusalCode.None ? refusal.Statement
            : now.Level < FeatureLevels.Zones
            ? "every member must be up and upgraded"
            : now.IsJoint ? "a membership change is in joint consensus. Finish it"
            : "the leader has another setting, or too few members are in sync. Start all with the same GridFailures";
    }

    /// <returns>The replica that should lead in place of this one, or 0.</returns>
    private uint Watch()
    {
        if (state.Role != Role.Leader)
        {
            _followers = null;
            return 0;
        }

        _followers = _followers?.Term == state.Term ? _followers : new(state);
        _followers.Observe();
        _placement ??= new(state, Options.LeaderFollowsWriters);
        return _placement.Choose(_followers, group.Context.Shard.Now);
    }

    private bool TryDemote()
    {
        // A paused leader cannot tell whether the voters that stay can apply the log.
        if (_followers is null || Options.InSyncTimeout is not { } timeout || group.Context.Pause is not null)
        {
            return false;
        }

        ulong overdue = _followers.BehindFor((long)double.Ceiling(timeout / Options.ElectionMin));
        ConfigurationMember[] rows =
            InSyncRules.FindDemotion(state.Configuration, overdue, _followers.InSync, Options.MinInSync);
        string reason = "has been down or behind for InSyncTimeout, and loses its vote until it catches up";
        if (rows is [] && overdue != 0)
        {
            ulong inSync = _followers.InSync;
            rows = InSyncRules.FindBalance(state.Configuration, inSync & ~state.SelfBit, inSync, Options.MinInSync);
            reason = "loses its vote until the demoted replicas return, so that its zone can still be lost";
        }

        if (rows is [])
        {
            return false;
        }

        foreach (ConfigurationMember row in rows)
        {
            group.Context.Report(LogEvent.VoterDemoted, $"replica {row.Replica} {reason}");
        }

        Request(new() { Set = rows });
        return true;
    }

    private bool TryDeclare()
    {
        Configuration now = state.Configuration;
        if (_steps > RetrySteps && _steps % RetrySteps != 0)
        {
            return false;
        }

        MemberChange? change = LacksZone ? new() { Set = [now.Members[state.Self] with { Zone = Options.Zone }] }
            : LacksGrid && _followers is not null
                && InSyncRules.Works(now, LayoutRules.WithGrid(now, Options.GridFailures), _followers.InSync)
            ? new() { GridFailures = Options.GridFailures }
            : null;
        if (change is not null)
        {
            Request(change);
        }

        return change is not null;
    }

    private void Request(MemberChange change)
    {
        var done = new TaskCompletionSource<MembershipOutcome>(TaskCreationOptions.RunContinuationsAsynchronously);
        _change = done.Task;
        change = change with { ExpectedEpoch = state.ConfigEpoch };
        group.Inbox.PostToShard(source => group.Driver.ChangeMembers(change, source), done);
    }

    private void HandOver(uint successor)
    {
        string setting = Options.LeaderFollowsWriters ? "LeaderFollowsWriters" : "PreferredZones";
        group.Context.Report(
            LogEvent.LeaderMoving,
            $"handing over to replica {successor} in {state.Configuration.Find(successor)!.Zone} ({setting})");
        _placement!.CountHandover(group.Context.Shard.Now);
        _followers!.Find(successor)!.StableSteps = 0;
        long withinNs = ShardContext.Nanoseconds(TransferTimeout.Of(group.Context));
        _ = group.Driver.TransferAsync(successor, withinNs, TransferKind.Automatic).AsTask();
    }
}
