using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Lifecycle;
using CoreEngine.Members.Founding;
using CoreEngine.Model;

namespace CoreEngine.Members.Changes;

/// <summary>The coordinator's side of one change. Each pass starts from the beginning and stops at the first thing
/// that is left to do, so it needs no memory of earlier passes.</summary>
internal sealed class ChangeRun(
    IEngineHost host, IChangePort port, ChangePlan plan, CancellationToken cancellationToken)
{
    internal const string Service = "coreengine.replicas";
    internal const string Superseded = "this change has ended, because a replica that it names has been retired or "
        + "replaced since it began. Check the members, and repeat it if it is still needed";

    private const string AskerGone = "the data directory that asked to be added is not connected";

    /// <summary>A refusal waits this many more survey timeouts while a connected replica is slow.</summary>
    private const int SlowSurveysMax = 5;

    private static readonly TimeSpan SurveyTimeout = TimeSpan.FromSeconds(2);

    private readonly uint _self = host.Options.Replica;
    private readonly long _startedNs = host.Loop.Shard.FreshNow();
    private uint[] _members = [];
    private uint[] _running = [];
    private uint[] _slow = [];
    private string _dropped = "";
    private GroupJoin[] _unhealed = [];
    private int _storedJoins;
    private string? _loss;

    /// <summary>The documents that have been copied to these incarnations, and that may close.</summary>
    private (ulong[] Incarnations, uint[] Documents) _healed = ([], []);
    private HashSet<uint> _degraded = [];
    private Dictionary<uint, string> _omitted = [];
    private Dictionary<uint, ChangeReply> _surveys = [];

    internal bool HasBegun { get; private set; } = plan.IsResumed;

    /// <inheritdoc cref="ReplicaChange.IsResuming"/>
    internal bool IsResuming { get; private set; } = plan.IsResumed;

    /// <inheritdoc cref="ReplicaChange.IsStepping"/>
    internal bool IsStepping { get; private set; }

    /// <inheritdoc cref="ChangeRequest.WaitsFor"/>
    internal string? WaitsFor { get; set; }

    /// <summary>Why repeating a forced recovery would not help, or null.</summary>
    internal string? Conflict { get; private set; }

    /// <summary>The members once the change is complete.</summary>
    internal uint[] Target =>
        [.. _members.Union(plan.Add.Select(static it => it.Replica)).Where(id => !plan.Retires(id)).Order()];

    internal string Summary => $"Done. The members are [{string.Join(", ", Target)}]."
        + (_dropped is "" ? "" : $" Warning: the dropped '{_dropped}' kept its members. Repeat this if it returns.");

    private ulong[] NewDirectories => Array.ConvertAll(plan.Add, static it => it.Incarnation);

    private uint[] Healed => NewDirectories.SequenceEqual(_healed.Incarnations) ? _healed.Documents : [];

    private string? Unhealed => _unhealed
        .Select(static it => $"'{it.Name}' cannot heal, because it is not open on replica {it.Replica}. Keep the "
            + "remaining disks, and open it on every replica, or delete it")
        .FirstOrDefault();

    /// <summary>Checks the change and takes its next steps. Returns what is left, or null.</summary>
    /// <param name="store">Makes the plan durable before a step relies on it, and is given null at the end.</param>
    internal async Task<string?> PassAsync(Action<ChangePlan?> store)
    {
        string? left = await CheckAsync(HasBegun).ConfigureAwait(false);
        IsStepping = left is null;
        IsResuming &= !IsStepping;
        if (left is not (null or Superseded) && HasBegun && host.Standing.IsExcluded && !plan.Retires(_self))
        {
            // Its view of the members is outdated, so the obstacle's remedy could harm a healthy cluster.
            return host.Standing.Current.Reason ?? left;
        }

        int joins = plan.Add.Sum(static it => it.Groups.Count);
        if (left is null && (!HasBegun || joins > _storedJoins))
        {
            store(plan);
            _storedJoins = joins;
            HasBegun = true;
        }

        left ??= await StepAsync().ConfigureAwait(false);
        if (left is null or Superseded)
        {
            store(null);
        }
        else
        {
            RecordEntries(store);
        }

        return left;
    }

    /// <summary>How the change ends after a pass; null if it needs another.</summary>
    internal Outcome? OutcomeAfter(string? left)
    {
        if (left is null)
        {
            return Outcome.Committed;
        }

        // Replicas that have just started need a moment to connect, and longer if they are first turned away.
        long timeoutNs = ShardContext.Nanoseconds((plan.Add.Length > 0 ? 12 : 2) * host.Options.ElectionMax);
        bool isStopped = cancellationToken.IsCancellationRequested;
        long graceNs = _slow is [] ? 0 : SlowSurveysMax * ShardContext.Nanoseconds(SurveyTimeout);
        bool isOverdue = host.Loop.Shard.FreshNow() - _startedNs > timeoutNs + graceNs;
        if (!HasBegun && (isStopped || left == AskerGone || isOverdue))
        {
            return Outcome.Refused;
        }

        return isStopped || left == Superseded ? Outcome.Unknown : null;
    }

    private void RecordEntries(Action<ChangePlan?> store)
    {
        if (HasBegun && NewcomerEntry.Record(host, plan))
        {
            store(plan);
        }
    }

    /// <summary>Finds the running replicas, and returns what prevents the change, or null. It changes no group.
    /// </summary>
    private async Task<string?> CheckAsync(bool hasBegun)
    {
        if (!hasBegun && CoordinatorCheck.FindUnformed(host, plan) is { } unformed)
        {
            return unformed;
        }

        for (int i = 0; i < plan.Add.Length; i++)
        {
            if (await CheckNewcomerAsync(i, hasBegun).ConfigureAwait(false) is { } unreachable)
            {
                return unreachable;
            }
        }

        if (await SurveyAsync().ConfigureAwait(false) is { } unfit)
        {
            return unfit;
        }

        RecordZones();
        _omitted = FindOmitted();

        if (!hasBegun && CoordinatorCheck.FindUnfit(host, plan, _members) is { } outsider)
        {
            return outsider;
        }

        ChangeReply[] replies = await RequestAsync(ChangeStage.Check).ConfigureAwait(false);
        _degraded = [.. replies.SelectMany(static reply => reply.Groups)];
        _dropped = string.Join("', '", replies.SelectMany(static reply => reply.Dropped ?? []).Distinct().Order());
        _unhealed = FindUnhealed(replies);
        string? obstacle = ObstacleIn(replies)
            ?? await FindUnopenedAsync([.. replies.SelectMany(static reply => reply.Joins)]).ConfigureAwait(false);
        return obstacle ?? FindClosed(replies) ?? await CheckGroupsAsync(hasBegun).ConfigureAwait(false);
    }

    /// <summary>Takes the next steps after a check, and returns what is left, or null.</summary>
    private async Task<string?> StepAsync() =>
        ObstacleIn(await RequestAsync(ChangeStage.Purge).ConfigureAwait(false))
        ?? ObstacleIn(await RequestAsync(ChangeStage.Add).ConfigureAwait(false))
        ?? FindSilentNewcomer()
        ?? await CallOwnersAsync(isCheck: false).ConfigureAwait(false)
        ?? RecordHealed()

        // A group that has stopped on a newcomer since the check reports nothing left to add.
        ?? (plan is { Add: [_, ..], Remove: [_, ..] } ? await CheckAsync(hasBegun: true).ConfigureAwait(false) : null)
        ?? await HandOverAsync().ConfigureAwait(false)
        ?? ObstacleIn(await RequestAsync(ChangeStage.Remove).ConfigureAwait(false));

    /// <summary>Recovers the groups without a quorum, and returns them with what is left, or null.</summary>
    internal async Task<(uint[] Groups, string? Obstacle)> ForceAsync()
    {
        uint[] known = _running;
        if (await SurveyAsync().ConfigureAwait(false) is { } unfit)
        {
            return ([], unfit);
        }

        // Each replica names the survivor among those that the previous survey found running.
        if (!_running.SequenceEqual(known))
        {
            return ([], "replicas are starting or stopping");
        }

        RecoveryView[] views = [.. _surveys.Values.SelectMany(static it => it.Recoveries ?? [])];
        if ((Conflict = RecoveryConflicts.Find(host, views)) is not null)
        {
            return ([], Conflict);
        }

        // Replicas that have just returned need a moment to connect, and must not pass for lost.
        if (host.Loop.Shard.FreshNow() - _startedNs < ShardContext.Nanoseconds(LoneStart.DefaultWait(host.Options))
            && views.Any(static it => it.IsSurvivor))
        {
            return ([], "listening for the other replicas");
        }

        ChangeReply[] replies = await RequestAsync(ChangeStage.Force).ConfigureAwait(false);
        Conflict = ObstacleIn(replies) is null ? ClosedState.FindUnrecovered(replies, _surveys.Values) : null;
        string? left = ObstacleIn(replies) ?? Conflict;
        if (left is null)
        {
            // A range may have moved or opened since the survey, so only a second finding is final.
            left = await RecoveryConflicts.FindLossAsync(host, _surveys.Values, cancellationToken)
                .ConfigureAwait(false);
            (Conflict, _loss) = (left == _loss ? left : null, left);
        }

        return ([.. replies.SelectMany(static reply => reply.Groups)], left);
    }

    /// <summary>A retiring replica that serves a group while none that stays can; 0 if none is known.</summary>
    internal async Task<uint> FindLastServingAsync(uint group, uint[] kept)
    {
        uint[] replicas = [.. plan.Remove, .. kept];
        CallResult[] results = await CallAsync(replicas, ChangeStage.Survey, SurveyTimeout).ConfigureAwait(false);
        Dictionary<uint, ChangeReply> surveys = [];
        foreach ((uint id, CallResult result) in replicas.Zip(results))
        {
            try
            {
                if (result.Status == CallStatus.Replied && Decode(result) is { } survey
                    && survey.Typed?.All(it => it?.Replica == id) != false)
                {
                    surveys[id] = survey;
                }
            }
            catch (JsonException)
            {
                // A faulty HotStuff member must not prevent its own removal, so it counts as silent.
            }
        }

        return new ServingCheck(plan, surveys).FindLastServing(group);
    }

    /// <summary>Prefers the longest message, because a leader adds details that only it knows.</summary>
    private static string? ObstacleIn(ChangeReply[] all) =>
        all.MaxBy(static it => (it.Obstacle == Superseded, it.Obstacle?.Length))!.Obstacle;

    private string? Objection =>
        _dropped is not "" && _members.Any(id => plan.Retires(id) && (plan.Add is [] || _running.Contains(id)))
            ? $"the dropped '{_dropped}' would keep the old members. Add it again, or delete it with CoreEngine:Delete"
            : (from peer in plan.ToChange().Add
               from it in host.Members.ExceptBy(plan.Remove.Append(peer.Replica), static it => it.Replica)
               where peer.EndPoint.Equals(it.EndPoint)
               select $"{peer.EndPoint} is the address of replica {it.Replica}, not {peer.Replica}").FirstOrDefault();

    /// <summary>A replica that lost its disk is connected, but cannot be called until a group has added it.</summary>
    private async Task<string?> CheckNewcomerAsync(int index, bool hasBegun)
    {
        (uint id, string address, ulong planned, _) = plan.Add[index];
        ulong linked = id == _self ? host.Incarnation
            : await port.InspectAsync(() => host.Loop.Peers.LinkedIncarnation(id)).ConfigureAwait(false);
        if (plan.IsAutomatic && !hasBegun && linked != planned)
        {
            // A request outlasts its sender by seconds, and must not admit the next directory with that ID.
            return linked == 0 ? $"replica {id} is not connected" : AskerGone;
        }

        plan.Add[index] = plan.Add[index].WithIncarnation(plan.IsResumed ? planned : linked);
        if (linked == 0
            || !(hasBegun || await port.IsListeningAsync(Peer.Parse(id, address), SurveyTimeout).ConfigureAwait(false)))
        {
            return $"replica {id} is not {(linked == 0 ? "connected" : $"listening at {address}")}. Start it at "
                + $"{address} with Join, this cluster's ID and shard count, and replica {_self} among its peers";
        }

        bool isReformatted = !hasBegun && NeedsReplacement(id, linked);
        return plan.IsResumed && linked != planned ? Superseded
            : isReformatted ? $"replica {id} is a member already, with another data directory. If it lost its disk, "
                + "replace it: remove and add it in one call. Otherwise give the new machine an unused ID"
            : null;
    }

    private bool NeedsReplacement(uint id, ulong incarnation) => !plan.Remove.Contains(id)
        && GroupSteps.GroupsOf(host).Select(static it => it.Runtime.Configuration)
            .Any(now => now.Find(id) is not null && !now.Lists(id, incarnation));

    private async Task<string?> SurveyAsync()
    {
        _members = [.. host.Members.Select(static member => member.Replica)];
        uint[] replicas = [.. host.ConfiguredReplicas().Prepend(_self).Union(plan.Add.Select(static it => it.Replica))];
        CallResult[] results = await CallAsync(replicas, ChangeStage.Survey, SurveyTimeout).ConfigureAwait(false);
        _surveys = replicas.Zip(results).Where(static call => call.Second.Status == CallStatus.Replied)
            .ToDictionary(static call => call.First, static call => Decode(call.Second));
        _slow = [.. replicas.Zip(results).Where(call => IsSlow(call.First, call.Second)).Select(static it => it.First)];

        // A replica is often retired because a group has stopped on it.
        _running = [.. replicas.Where(id => _surveys.TryGetValue(id, out ChangeReply? survey)
            && !(plan.Retires(id) && plan.Groups.Except(survey.Groups).Any()))];
        return replicas.Zip(results)
            .Where(call => call.Second.Status is CallStatus.NoHandler or CallStatus.HandlerFailed
                && Counts(call.First))
            .Select(static call => $"replica {call.First} cannot take part ({call.Second.Error}). Repair or stop it")
            .FirstOrDefault();
    }

    private bool IsSlow(uint replica, CallResult survey) =>
        survey.Status is CallStatus.Unknown or CallStatus.Overloaded
        && (replica == _self || host.Loop.PeerMonitor!.StatusOf(replica).IsReachable);

    /// <summary>The plan keeps the zones, because a replaced incarnation's zone is removed with it.</summary>
    private void RecordZones()
    {
        for (int i = 0; i < plan.Add.Length; i++)
        {
            uint id = plan.Add[i].Replica;
            string? zone = _surveys.GetValueOrDefault(id)?.Zone is { Length: > 0 } reported ? reported
                : plan.Add[i].Zone ?? GroupSteps.GroupsOf(host)
                    .Select(it => it.Runtime.Configuration.Find(id)?.Zone).OfType<string>().FirstOrDefault();
            plan.Add[i] = plan.Add[i] with { Zone = zone };
        }
    }

    private async Task<string?> FindUnopenedAsync(GroupJoin[] joins)
    {
        Array.ForEach(joins, join => plan.Add.First(it => it.Replica == join.Replica).Groups.Add(join.Group));
        IEnumerable<(uint Replica, uint Group)> unopened =
            from replica in Target.Intersect(_running)
            from id in plan.Groups.Concat(joins.Where(it => it.Replica == replica).Select(static it => it.Group))
                .Except(_surveys[replica].Groups).Except(_omitted.Keys)
            select (replica, id);
        if (unopened.FirstOrDefault() is not (not 0 and var at, var missing))
        {
            return plan.Owners.Except(host.Owners.All.Select(static owner => owner.Name))
                .Select(name => $"'{name}' is not open on replica {_self}").FirstOrDefault();
        }

        string? name = joins.FirstOrDefault(it => it.Group == missing)?.Name
            ?? GroupSteps.GroupsOf(host).FirstOrDefault(it => it.Number == missing)?.Name
            ?? Array.Find(await host.ListClosedAsync(default).ConfigureAwait(false), it => it.Id == missing)?.Label;
        return $"group '{name ?? $"{missing}"}' is not running on replica {at}. Open it there, or retire that replica";
    }

    /// <summary>What runs nowhere cannot move, so retirements would take its copies one by one.</summary>
    private string? FindClosed(ChangeReply[] replies) => replies.SelectMany(static reply => reply.Closed ?? [])
        .ExceptBy(_surveys.Values.SelectMany(static it => it.Groups.Concat(it.Documents ?? [])), static it => it.Group)
        .Select(static it => $"replica {it.Replica} stores {(it.Group == 0 ? "documents" : $"'{it.Name}'")}, which no "
            + $"replica has open. Open or delete that first. To give up replica {it.Replica}'s copy, stop the replica")
        .FirstOrDefault();

    /// <summary>Any leader heals a group, but a document needs every member that stores it.</summary>
    /// <remarks>A newcomer's own copy of a group is empty, and so does not count.</remarks>
    private GroupJoin[] FindUnhealed(ChangeReply[] replies) =>
    [
        .. replies.SelectMany(static reply => reply.ClosedCopies ?? [])
            .Where(it => !Healed.Contains(it.Group))
            .Where(it => !_surveys.Any(survey => !plan.Adds(survey.Key) && survey.Value.Groups.Contains(it.Group)))
            .Where(it => _surveys.GetValueOrDefault(it.Replica)?.Served?.Contains(it.Group) != true),
    ];

    /// <summary>The newcomers lack nothing that the members serve. Returns what is left.</summary>
    private string? RecordHealed()
    {
        IEnumerable<uint> served = _surveys.Where(it => !plan.Adds(it.Key) && Counts(it.Key))
            .SelectMany(static it => it.Value.Served ?? []);
        _healed = (NewDirectories, [.. served.Except(_unhealed.Select(static it => it.Group)).Union(Healed)]);
        return Unhealed;
    }

    /// <summary>Only the newcomer knows what it still lacks.</summary>
    private string? FindSilentNewcomer() => plan.Add
        .Where(it => plan.Groups is not [] && !_surveys.ContainsKey(it.Replica))
        .Select(static it => $"replica {it.Replica} does not answer").FirstOrDefault();

    /// <summary>The groups that members declare and the newcomer does not, as during a release that drops them.
    /// </summary>
    private Dictionary<uint, string> FindOmitted()
    {
        if (plan.Add is not [var only] || _surveys.GetValueOrDefault(only.Replica)?.Declared is not { Count: > 0 } own)
        {
            return [];
        }

        return _surveys.Values.SelectMany(static it => it.Declared ?? []).Where(it => !own.ContainsValue(it.Value))
            .DistinctBy(static it => it.Key).ToDictionary();
    }

    private async Task<string?> CheckGroupsAsync(bool hasBegun)
    {
        var serving = new ServingCheck(plan, _surveys.Where(it => Counts(it.Key)).ToDictionary());
        return hasBegun ? serving.Obstacle : Objection ?? serving.Obstacle
            ?? await CallOwnersAsync(isCheck: true).ConfigureAwait(false)
            ?? await CompareSourcesAsync(serving).ConfigureAwait(false);
    }

    private async Task<string?> CompareSourcesAsync(ServingCheck serving)
    {
        string?[] obstacles = await Task.WhenAll(GroupSteps.GroupsOf(host).Select(
            it => StateCheck.BeforeAdditionAsync(it, serving.SourcesOf(it.Number), cancellationToken)))
            .ConfigureAwait(false);
        return obstacles.OfType<string>().FirstOrDefault();
    }

    private async Task<string?> CallOwnersAsync(bool isCheck)
    {
        foreach (IGroupOwner owner in host.Owners.All.Where(it => !_omitted.Values.Any(it.Owns)))
        {
            if (await owner.MoveGroupsAsync(plan.ToChange(), Target, _degraded, isCheck, cancellationToken)
                .ConfigureAwait(false) is { } left)
            {
                return left;
            }
        }

        return null;
    }

    private async Task<string?> HandOverAsync()
    {
        uint[] documents = [.. _surveys.Values.SelectMany(static it => it.Documents ?? []).Distinct()];
        if (DocumentSteps.RequestOf(host, plan, documents) is not { } handover)
        {
            return null;
        }

        ulong slow = await port.InspectAsync(
            () => handover.From.Except(_surveys.Keys).FirstOrDefault(id => DocumentSteps.IsAwaited(host, plan, id)))
            .ConfigureAwait(false);
        return slow != 0 ? $"replica {slow} must hand its documents over, but does not answer. Restart or stop it"
            : ObstacleIn(await RequestAsync(ChangeStage.Add, handover).ConfigureAwait(false));
    }

    /// <summary>A replica outside the cluster may still lead a group, but what it knows is not up to date.</summary>
    private bool Counts(uint replica) => _members.Contains(replica) || plan.Adds(replica);

    private async Task<ChangeReply[]> RequestAsync(ChangeStage stage, HandoverRequest? handover = null)
    {
        // A forced recovery first listens for a leader.
        TimeSpan timeout = SurveyTimeout + ((stage == ChangeStage.Force ? 12 : 4) * host.Options.ElectionMax);
        uint[] replicas = [.. _surveys.Keys];
        CallResult[] results = await CallAsync(replicas, stage, timeout, handover).ConfigureAwait(false);
        ChangeReply[] replies =
        [
            .. from call in replicas.Zip(results)
               where stage == ChangeStage.Force
                   || (Counts(call.First) && !(stage == ChangeStage.Remove && plan.Retires(call.First)))
               select call.Second.Status == CallStatus.Replied
                   ? Decode(call.Second)
                   : new ChangeReply($"replica {call.First} did not answer: {call.Second.Error}", [], []),
        ];
        return replies.Length > 0 ? replies : [new("none of the replicas that stay is running", [], [])];
    }

    private Task<CallResult[]> CallAsync(
        uint[] replicas, ChangeStage stage, TimeSpan timeout, HandoverRequest? handover = null)
    {
        ChangeReply[] members = [.. from it in _surveys where Counts(it.Key) && !plan.Adds(it.Key) select it.Value];
        var message = new ChangeRequest(stage, plan, _members, _running, handover)
        {
            Incarnations = _surveys.Where(static it => it.Value.Incarnation != 0)
                .ToDictionary(static it => it.Key, static it => it.Value.Incarnation),
            Holders = stage != ChangeStage.Add ? null
                : members.SelectMany(static it => it.Served ?? []).CountBy(id => id).ToDictionary(),
            Slow = _slow,
            WasNeverForced = !host.Roster.WasForced,
            HasBegun = HasBegun,
            IsResuming = IsResuming,
            WaitsFor = WaitsFor,
            Healed = Healed,
            Omitted = [.. _omitted.Keys],
            SurveyedNs = stage == ChangeStage.Remove && DocumentSteps.RequestOf(host, plan, []) is not null
                ? _surveys.ToDictionary(static it => it.Key, static it => it.Value.NowNs)
                : null,
        };
        byte[] request = JsonSerializer.SerializeToUtf8Bytes(message, ChangeJson.Default.ChangeRequest);
        return Task.WhenAll(replicas.Select(id => port.CallAsync(id, request, timeout)));
    }

    private static ChangeReply Decode(CallResult result) =>
        JsonSerializer.Deserialize(result.Reply.Span, ChangeJson.Default.ChangeReply)!;
}
