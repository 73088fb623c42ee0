using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Documents;
using CoreEngine.Histories;
using CoreEngine.Lifecycle;
using CoreEngine.Members.Records;
using CoreEngine.Members.Standings;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Raft;
using CoreEngine.Releases;

namespace CoreEngine.Members.Changes;

/// <summary>Serves one request of a coordinator for this replica's groups.</summary>
/// <remarks>It has no state: every member of a group compares its configuration with the plan and reports what is
/// left, and the leader takes the next step, conditional on the epoch. Any request can therefore be repeated.</remarks>
internal sealed class GroupSteps(
    IEngineHost host,
    ReplicaChanges changes,
    DocumentOpenings documents,
    ChangeRequest request,
    CancellationToken cancellationToken)
{
    internal const string Busy = "coordinates another change";

    private const int StepsPerRequestMax = 256;

    private readonly ChangePlan _plan = request.Plan;
    private readonly uint _self = host.Options.Replica;
    private int _steps;

    private RecoverySteps Recovery => new(_self, OwnGroups(), request, cancellationToken);

    /// <summary>The running replicated groups, with the control group.</summary>
    internal static IEnumerable<Group> GroupsOf(IEngineHost host) => host.ReplicatedGroups()
        .Where(static it => it.Fault is null).OrderBy(static it => it.Id).Select(static it => new Group(it));

    internal async Task<ChangeReply> ServeAsync(uint caller)
    {
        if (request.Stage == ChangeStage.Survey)
        {
            if (request.WaitsFor is { } obstacle && _plan.Adds(_self))
            {
                host.Standing.RecordWait($"The change on replica {caller} waits: {obstacle}");
            }

            return await SurveyAsync().ConfigureAwait(false);
        }

        if (request.Stage == ChangeStage.Force)
        {
            return await Recovery.ForceAsync(await host.ListClosedAsync(cancellationToken).ConfigureAwait(false))
                .ConfigureAwait(false);
        }

        if (request.SurveyedNs?.TryGetValue(_self, out long surveyedNs) == true
            && host.Loop.Shard.FreshNow() - surveyedNs > RetirementFence.TrustedNs)
        {
            return new("the handover of the documents is too old, and is repeated", [], []);
        }

        return request.Handover is null
            ? await ServeGroupsAsync(caller).ConfigureAwait(false)
            : new(await DocumentSteps.HandOverAsync(host, documents, request, cancellationToken).ConfigureAwait(false),
                [],
                []);
    }

    private async Task<ChangeReply> SurveyAsync()
    {
        if (_plan.Groups.Contains(ControlGroup.Id) && _plan.Adds(_self))
        {
            _ = await documents.ControlAsync(cancellationToken).ConfigureAwait(false);
        }

        uint[] open = [.. GroupsOf(host).Select(static group => group.Number)];
        return new(null, open, [], Typed: SurveyTyped(), Documents: DocumentSteps.Survey(host, documents))
        {
            Zone = host.Options.Zone,
            NowNs = host.Loop.Shard.FreshNow(),
            Incarnation = host.Incarnation,
            Declared = _plan.IsAutomatic ? host.ListDeclared() : null,
            Served = [.. from it in documents.All where new DocumentHistory(it).IsOpen select it.Identity.Id],
            Recoveries = _plan is { Add: [], Remove: [] } ? await Recovery.SurveyAsync().ConfigureAwait(false) : null,
        };
    }

    private static uint IdOf(Group group) => group.Number;

    private Group[] OwnGroups() => [.. GroupsOf(host).Where(group => !group.Members.IsRemoved
        && group.Runtime.Context.IsListed)];

    private async Task<ChangeReply> ServeGroupsAsync(uint caller)
    {
        Group[] groups = OwnGroups();
        if (_plan.Add.Any(newcomer => groups.Any(group => NewcomerEntry.IsRetiredFrom(group, newcomer))))
        {
            return new(ChangeRun.Superseded, [], []);
        }

        if (FindLaterChange(Array.FindAll(groups, HasSuccessor)) is { } later)
        {
            return new(later, [], []);
        }

        if (request.Stage == ChangeStage.Check)
        {
            return await CheckAsync(caller, groups).ConfigureAwait(false);
        }

        RecordStep();
        Group[] changing = Array.FindAll(groups, it => !IsFixed(it));
        string?[] steps = await Task.WhenAll(changing.Select(StepAsync)).ConfigureAwait(false);
        string[] left =
            [.. steps.Where((_, i) => request.Omitted?.Contains(changing[i].Number) != true).OfType<string>()];
        if (request.Stage == ChangeStage.Add && _plan.Adds(_self))
        {
            string[] lacks = await FindLacksAsync().ConfigureAwait(false);

            // The coordinator reports the longest obstacle, and at first the leaders know more.
            left = groups is [] && lacks is not [] ? [$"replica {_self} is empty"] : [.. left, .. lacks];
        }
        else if (request.Stage == ChangeStage.Add && _plan.Add is not [] && !_plan.Retires(_self))
        {
            left = [.. left, .. ClosedState.FindUnformed(GroupsOf(host).ExceptBy(groups.Select(IdOf), IdOf))];
        }

        return new(left is [_, _, ..] ? $"{left[0]} (and {left.Length - 1} more)" : left.FirstOrDefault(), [], []);
    }

    private void RecordStep()
    {
        if (_plan.Add.Any(it => it.Replica == _self && it.Incarnation == host.Incarnation))
        {
            host.Roster.Record.Apply(request.Stage == ChangeStage.Remove
                ? new RecordEvent.AdditionEnded()
                : new RecordEvent.AdditionBegan(IsReturning: host.Roster.IsJoining));
        }
    }

    private async Task<string[]> FindLacksAsync()
    {
        Dictionary<uint, int> holders = request.Holders ?? [];
        await documents.ReturnAsync(request.Healed?.Except(holders.Keys) ?? []).ConfigureAwait(false);
        if (holders.ContainsKey(DocumentPartitions.IdOf(0)))
        {
            _ = await documents.Catalog.StartAsync().ConfigureAwait(false);
        }

        IHistory[] histories = new HistoryList(host, documents).ToArray();
        string?[] found = await Task.WhenAll(
            histories.Select(it => it.FindLackAsync(holders, cancellationToken).AsTask())).ConfigureAwait(false);
        List<string> lacks =
        [
            .. from it in histories.Zip(found)
               where it.Second is not null
               select $"group '{it.First.Name}': replica {_self} {it.Second}",
        ];

        // An application that opens documents on demand gets no demand until the replica is ready.
        lacks.AddRange(
            holders.Keys.Where(documents.TryBorrow).Select(id => $"replica {_self} is opening document {id}"));
        return [.. lacks];
    }

    private async Task<ChangeReply> CheckAsync(uint caller, Group[] groups)
    {
        // A change that this directory began before it left would block its return, and wait for it in turn.
        var coordinator = new CoordinatorCheck(host, request, caller);
        if (changes.Pending is { } own && coordinator.Supersedes(own))
        {
            _ = await changes.StopAsync(abandons: true).ConfigureAwait(false);
        }

        Array.ForEach(_plan.Add, it => host.Roster.RecordNewcomer(it.Replica));
        await documents.ReturnAsync(_plan.Adds(_self) ? [] : request.Healed ?? []).ConfigureAwait(false);
        UnopenedGroup[] unopened = await host.ListUnopenedAsync(cancellationToken).ConfigureAwait(false);

        // A group that has opened meanwhile would be in neither list.
        groups = [.. groups.UnionBy(OwnGroups(), static it => it.Number)];
        UnopenedGroup[] closed = Array.FindAll(unopened, host.IsClosed);
        return new(
            coordinator.FindObstacle(changes.Pending, groups)
                ?? ClosedState.FindUnrecorded(_plan, groups, caller == _self ? closed : [])
                ?? groups.Select(CheckQuorums).FirstOrDefault(static it => it is not null),
            [.. groups.Where(IsDegraded).Select(static group => group.Number)],
            [.. from it in groups from heir in HeirsIn(it) select new GroupJoin(heir.Replica, it.Number, it.Name)],
            [.. unopened.Where(static it => it.IsDropped).Select(static it => it.Label)],
            Closed: _plan.Retires(_self) ? [.. closed.Select(it => new GroupJoin(_self, it.Id, it.Label))] : [])
        {
            ClosedCopies = ClosedState.FindUnhealed(host, documents, request, closed),
        };
    }

    private TypedGroup[] SurveyTyped() =>
    [
        .. from it in GroupsOf(host)
           let releases = GroupReleases.Of(it.Runtime)
           where releases is not null && !IsFixed(it)
           let isServing = releases.IsServing && it.Runtime.Configuration.Find(_self) is { MayLead: true }
           let isPaused = it.Runtime.Context.Pause is not null
           select new TypedGroup(
               _self, it.Number, it.Name, releases.DeclaredVersion, releases.ActiveVersion, isServing, isPaused),
    ];

    /// <summary>A follower may merely be behind, so only a leader's configuration ends the change. So may a newcomer
    /// whose log does not name it yet.</summary>
    private string? FindLaterChange(Group[] changed)
    {
        Group[] outside = _plan.IsResumed && _plan.Adds(_self)
            ? [.. GroupsOf(host).Where(static it => it.Members is { IsRemoved: true, Epoch: > 0 })]
            : [];
        return changed.Any(it => it.Status.Leader == _self) || outside.Any(static it => it.HasLeft)
            ? ChangeRun.Superseded
            : changed.Concat(outside).Select(static it => $"waiting for the leader of group '{it.Name}'")
                .FirstOrDefault();
    }

    private bool HasSuccessor(Group group) => Roster.Spans(group.Runtime.Options) && group.Members.Members.Any(
        it => _plan.Retires(it.Replica) && it.Incarnation != 0 && !_plan.Incarnations.Contains(it.Incarnation));

    private string? CheckQuorums(Group group)
    {
        Configuration now = group.Runtime.Configuration;
        ConfigurationMember[] rows = now.Members.ToArray();
        ConfigurationMember[] kept = [.. rows.Where(row => !_plan.Retires(row.Replica) && !IsStale(now, row))];
        Newcomer[] added = [.. NewcomersOf(group)];
        if (kept.Length == rows.Length && added.Length == 0)
        {
            return null;
        }

        // A grid's leader can commit with fewer members than an election needs, and may replace those that are lost.
        bool canElect = QuorumSystem.HasQuorum(now, IsIntact);
        if (!canElect && !(group.Status.Leader != 0 && QuorumSystem.CanCommit(now, IsIntact)))
        {
            string remedy = RemedyIfSlow(now, IsIntact) ?? "Start the others or, if they are lost for good, run "
                + "'coreengine admin force-recover --accept-data-loss' at a survivor, which can lose writes";
            return $"group '{group.Name}' has no quorum: {Describe(now, IsIntact)}. {remedy}";
        }

        return IsFixed(group) ? null : CheckTarget(group, now, TargetOf(now, kept, added), canElect);

        bool IsIntact(ConfigurationMember row) => request.Runs(now, row.Replica) && !IsStale(now, row);
    }

    private string? CheckTarget(Group group, Configuration now, Configuration next, bool canElect)
    {
        if (!next.Members.ToArray().Any(static row => row.MayLead))
        {
            return $"group '{group.Name}' would lose its last voter. Add a replacement in the same call";
        }

        if (ConfigurationCheck.ValidateChange(now, next) is { Code: not RefusalCode.None } refusal)
        {
            return $"group '{group.Name}' would have invalid quorums: {refusal}. Change its quorum settings first";
        }

        bool keepsQuorum = canElect ? QuorumSystem.HasQuorum(next, WillRun) : QuorumSystem.CanCommit(next, WillRun);
        if (keepsQuorum)
        {
            return null;
        }

        string remedy = RemedyIfSlow(next, WillRun) ?? "Start the others, or retire them first";
        return $"group '{group.Name}' would lose its quorum: {Describe(next, WillRun)}. {remedy}";

        bool WillRun(ConfigurationMember row) => _plan.Adds(row.Replica) || request.Runs(now, row.Replica);
    }

    /// <returns>Null unless the slow replicas would complete a quorum.</returns>
    private string? RemedyIfSlow(Configuration members, Func<ConfigurationMember, bool> isRunning)
    {
        uint[] slow = request.Slow ?? [];
        if (slow is [] || !QuorumSystem.HasQuorum(members, row => isRunning(row) || slow.Contains(row.Replica)))
        {
            return null;
        }

        return $"Replicas [{string.Join(", ", slow)}] are connected, but answer too slowly to count. Check their CPU "
            + "and thread pool, and try again";
    }

    /// <summary>A replica that lost its disk reports its zone only once it is a learner. If the zone is not known
    /// otherwise, a grid is checked without that replica until then.</summary>
    private Configuration TargetOf(Configuration now, ConfigurationMember[] kept, Newcomer[] added)
    {
        IEnumerable<ConfigurationMember> newcomers = added
            .Select(it => new ConfigurationMember { Replica = it.Replica, Zone = ZoneOf(now, it) })
            .Where(row => now.GridFailures is null || row.Zone is not null || request.Running.Contains(row.Replica));
        return new Configuration(now.Epoch, [
            .. kept.Where(row => row.Kind != MemberKind.None && !added.Any(it => it.Replica == row.Replica))
                .Select(static row => row.WithoutOutgoingRole())
                .Concat(newcomers)
                .Take(Limits.ReplicasMax)])
        {
            ElectionSize = now.ElectionSize,
            CommitSize = now.CommitSize,
            GridFailures = now.GridFailures,
        };
    }

    /// <summary>Adding a replica does not introduce zones, because that needs every member to be running.</summary>
    private static string? ZoneOf(Configuration now, Newcomer newcomer) =>
        now.HasZones ? now.Find(newcomer.Replica)?.Zone ?? newcomer.Zone : null;

    private async Task<string?> StepAsync(Group group)
    {
        // Once the old member is removed, only the plan says that a newcomer takes its place.
        if (HeirsIn(group).Any(it => !it.Groups.Contains(group.Number)))
        {
            return $"group '{group.Name}' has opened since the last check";
        }

        // A learner's addition may have been lost with its leader, and is repeated only after the purge.
        Configuration now = group.Runtime.Configuration;
        if (request.Stage == ChangeStage.Purge && _plan.Adds(_self) && now.Find(_self) is { IsVoter: false })
        {
            return null;
        }

        (string? left, MembershipChange? change) = request.Stage == ChangeStage.Add
            ? await NextAdditionAsync(group, now).ConfigureAwait(false)
            : NextRemoval(now);
        MembershipOutcome outcome = default;
        if (now.IsJoint || group.Frontiers.Committed < now.Epoch)
        {
            left ??= "waiting for its configuration to commit and leave joint consensus";
        }
        else if (change is not null && group.Status.Leader == _self
            && Interlocked.Increment(ref _steps) <= StepsPerRequestMax)
        {
            outcome = await TakeAsync(group, change with { ExpectedEpoch = now.Epoch }).ConfigureAwait(false);
        }

        return left is null ? null
            : $"group '{group.Name}': {left}{(outcome.Outcome == Outcome.Refused ? $" ({outcome.Refusal})" : "")}";
    }

    /// <summary>A leader does not remove itself: its successor does.</summary>
    private async Task<MembershipOutcome> TakeAsync(Group group, MembershipChange change)
    {
        if (!change.Remove.Contains(_self))
        {
            return await group.ChangeMembersAsync(change, cancellationToken).ConfigureAwait(false);
        }

        long withinNs = ShardContext.Nanoseconds(TransferTimeout.Of(group.Runtime.Context));
        TransferResult moved = await group.Runtime.Driver
            .TransferAsync(0, withinNs, Protocol.TransferKind.Automatic).ConfigureAwait(false);
        return new(moved.IsDone ? Outcome.Committed : Outcome.Refused, 0, moved.Refusal);
    }

    private async Task<(string?, MembershipChange?)> NextAdditionAsync(Group group, Configuration now)
    {
        Newcomer[] missing = [.. NewcomersOf(group).Where(it => now.Find(it.Replica) is not { IsVoter: true })];
        Member[] learners =
        [
            .. missing.Where(it => !AwaitsPromotion(now, it)).Select(it => new Member
            {
                Replica = it.Replica,
                Kind = MemberKind.Learner,
                Incarnation = it.Incarnation,
                EndPoint = Peer.Parse(it.Replica, it.Address).EndPoint,
                IsPromoted = true,
                Zone = ZoneOf(now, it),
            }),
        ];
        if (learners.Length > 0 || missing is not [var first, ..])
        {
            return learners is []
                ? NextMove(now)
                : ($"adding replica {learners[0].Replica}", new() { Set = learners });
        }

        // A member that is down can keep a newcomer from voting, and must not keep the change from ending.
        if (AreHeldBack(now, missing))
        {
            return default;
        }

        ulong? match = (await group.GetPeersAsync(cancellationToken).ConfigureAwait(false))
            .FirstOrDefault(peer => peer.Replica == first.Replica)?.MatchIndex;
        return ($"replica {first.Replica} is catching up{(match > 0 ? $", at entry {match}" : "")}", null);
    }

    private bool AreHeldBack(Configuration now, Newcomer[] learners)
    {
        return !now.IsJoint && learners.All(it => CouldVote(now.Find(it.Replica)!))
            && !LayoutRules.MayPromoteAny(now, QuorumSystem.MaskOf(now, CouldVote));

        bool CouldVote(ConfigurationMember row) =>
            row is { IsPromoted: true, Zone: not null } && request.Runs(now, row.Replica);
    }

    /// <summary>Adding a member again stores its new address.</summary>
    private (string?, MembershipChange?) NextMove(Configuration now)
    {
        foreach (Peer peer in _plan.IsAutomatic ? [] : _plan.ToChange().Add)
        {
            if (now.Find(peer.Replica) is { } row && Member.Of(row) is var member
                && !peer.EndPoint.Equals(member.EndPoint))
            {
                return ($"moving replica {peer.Replica}", new() { Set = [member with { EndPoint = peer.EndPoint }] });
            }
        }

        return default;
    }

    private static bool AwaitsPromotion(Configuration now, Newcomer newcomer) =>
        now.Find(newcomer.Replica) is { IsPromoted: true } row && row.Zone == ZoneOf(now, newcomer);

    /// <summary>Replicas that are down go first, so that every configuration on the way has a quorum.</summary>
    private (string?, MembershipChange?) NextRemoval(Configuration now)
    {
        bool isPurge = request.Stage == ChangeStage.Purge;
        ConfigurationMember[] rows = now.Members.ToArray();
        if (rows.Where(row => isPurge ? IsStale(now, row) : _plan.Retires(row.Replica))
            .OrderBy(row => (request.Running.Contains(row.Replica), row.Replica == _self))
            .FirstOrDefault() is not { } leaving)
        {
            return default;
        }

        // A newcomer that was held back takes over the vote in the same step.
        IEnumerable<Member> heirs =
            from row in rows
            where !isPurge && leaving.IsVoter && row.IsPromoted && _plan.Adds(row.Replica)
            orderby row.Zone != leaving.Zone
            select Member.Of(row with { Kind = MemberKind.Voter, Weight = 1, IsPromoted = false });
        uint id = leaving.Replica;
        return ($"removing replica {id}", new() { Remove = [id], Set = [.. heirs.Take(1)], IsReplacement = isPurge });
    }

    /// <summary>The newcomers that belong in a group only because they replace one of its members.</summary>
    private IEnumerable<Newcomer> HeirsIn(Group group) =>
        Roster.Spans(group.Runtime.Options) || HealsInPlace(group) ? [] : NewcomersOf(group);

    private IEnumerable<Newcomer> NewcomersOf(Group group)
    {
        if (HealsInPlace(group))
        {
            return _plan.Add.Where(it => group.Runtime.Options.InitialMembers!.Contains(it.Replica));
        }

        return _plan.Add.Where(it => Roster.Spans(group.Runtime.Options) || it.Groups.Contains(group.Number)
            || (!IsFixed(group) && group.Runtime.Configuration.Find(_plan.Replaces(it)) is not null));
    }

    /// <summary>This change leaves the group to its owner, which replaces it if necessary.</summary>
    private bool IsFixed(Group group) =>
        host.Owners.Of(group.Name)?.HasFixedMembers(group.Name) == true && !HealsInPlace(group);

    /// <summary>The change gives a group with fixed members exactly its initial ones again. After a forced recovery
    /// they may hold another history.</summary>
    private bool HealsInPlace(Group group)
    {
        if (host.Owners.Of(group.Name) is not { } owner
            || !owner.HasFixedMembers(group.Name) || !owner.HealsInPlace(group.Name))
        {
            return false;
        }

        Configuration now = group.Runtime.Configuration;
        return now.ForcedEpoch == 0 && group.Runtime.Options.InitialMembers is { } initial && initial.Any(_plan.Adds)
            && initial.All(id => _plan.Adds(id) || (now.Find(id) is not null && !_plan.Retires(id)));
    }

    private bool IsStale(Configuration now, ConfigurationMember row) => _plan.Add.Any(
        it => it.Replica == row.Replica && !now.Lists(it.Replica, it.Incarnation));

    private bool IsDegraded(Group group) => IsFixed(group) && group.Runtime.Configuration is var now
        && now.Members.ToArray().Count(row => !IsStale(now, row)) < group.Runtime.Options.InitialMembers?.Count;

    private static string Describe(Configuration members, Func<ConfigurationMember, bool> isRunning)
    {
        ConfigurationMember[] voters = Array.FindAll(members.Members.ToArray(), static row => row.IsVoter);
        return $"of the voters [{string.Join(", ", voters.Select(static it => it.Replica))}], only "
            + $"[{string.Join(", ", voters.Where(isRunning).Select(static it => it.Replica))}] are running";
    }
}
