using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Reconfiguration;
using CoreEngine.Simulation.Tests.Restores;

namespace CoreEngine.Simulation.Tests.Layouts;

/// <summary>A model of <see cref="ReplicaChanges"/> and <see cref="ChangeRun"/>, which need threads. Each tick sends
/// one stage to the product's <see cref="GroupSteps"/> on the replicas that it reaches, without delay.</summary>
internal sealed class Coordinator(Site site, Node self, MembershipMonitor monitor) : IReplicaChanges
{
    private TaskCompletionSource<ReplicaChangeResult> _result = new();
    private ChangePlan? _plan;
    private ChangePlan? _stored;
    private ChangeStage _stage;
    private Node[] _surveyed = [];
    private uint[] _members = [];
    private long _deadlineNs;
    private string? _left;

    public ReplicaChange? Pending => _plan is null ? null : _plan.ToChange() with { Status = _left ?? "" };

    public override string ToString() => _plan is null ? "no change" : $"{Pending}: {_left}";

    public Task<ReplicaChangeResult> ChangeAsync(
        ReplicaChange change, IProgress<string>? progress, CancellationToken cancellationToken)
    {
        monitor.CheckDecision(self, change);
        Submit(change);
        return _result.Task;
    }

    public Task<bool> StopAsync(bool abandons)
    {
        End(Outcome.Unknown);
        return Task.FromResult(true);
    }

    internal void Submit(ReplicaChange change)
    {
        _plan = new(
            [.. change.Add.Select(static peer => new Newcomer(peer.Replica, $"{peer.EndPoint}", 0, []))],
            [.. change.Remove],
            [],
            [],
            [.. self.Roster.Rows.Select(static row => row.Incarnation)]);
        _plan = _plan with { IsAutomatic = change.IsAutomatic };
        _deadlineNs = site.Now + ShardContext.Nanoseconds((_plan.Add is [] ? 2 : 12) * self.Options.ElectionMax);
        (_result, _stage) = (new(), ChangeStage.Check);
    }

    internal void Resume()
    {
        _plan = _stored is null ? null : _stored with { IsResumed = true };
        _stage = ChangeStage.Check;
        _ = _plan is not null && site.Reached.Add("resumed change");
    }

    internal void Tick()
    {
        if (_plan is not { } plan)
        {
            return;
        }

        _left = (_stage == ChangeStage.Check ? Survey(plan) : HandOver(plan)) ?? Request(plan, _stage, null);
        site.Trace.Say(site.Now, self.Id, $"{_stage} of {this}");
        if (_left is null && _stored is null)
        {
            monitor.CheckQuorum(self, withinNs: 0);
            _stored = plan with { Add = [.. plan.Add] };
        }

        if (_left is null && _stage == ChangeStage.Remove)
        {
            End(Outcome.Committed);
        }
        else if (_left == ChangeRun.Superseded || (_stored is null && site.Now > _deadlineNs))
        {
            End(_stored is null ? Outcome.Refused : Outcome.Unknown);
        }

        _stage = _left is null ? _stage + 1 : ChangeStage.Check;
    }

    private void End(Outcome outcome)
    {
        (_plan, _stored) = (null, null);
        _ = _result.TrySetResult(new(outcome, _left ?? ""));
    }

    private string? Survey(ChangePlan plan)
    {
        if (plan.Add is [var newcomer])
        {
            ulong linked = self.Loop.Peers.LinkedIncarnation(newcomer.Replica);
            if (linked == 0 || (plan.IsResumed && linked != newcomer.Incarnation))
            {
                return linked == 0 ? "the newcomer is not connected" : ChangeRun.Superseded;
            }

            plan.Add[0] = newcomer with { Incarnation = linked };
        }

        _members = [.. self.Members.Select(static member => member.Replica)];
        _surveyed = [.. monitor.Nodes.Where(Reaches).OrderBy(it => it != self)
            .Where(it => plan.Adds(it.Id) || self.ConfiguredReplicas().Contains(it.Id))];
        return _surveyed.Any(it => Counts(plan, it) && !it.Server.HasGroups) ? "a group is not running" : null;
    }

    private string? HandOver(ChangePlan plan) =>
        _stage != ChangeStage.Remove || DocumentSteps.RequestOf(self, plan, []) is not { } handover ? null
        : handover.From.Any(id => _surveyed.All(it => it.Id != id) && DocumentSteps.IsAwaited(self, plan, id))
        ? "the retiring replica does not answer"
        : Request(plan, ChangeStage.Add, handover);

    private string? Request(ChangePlan plan, ChangeStage stage, HandoverRequest? handover)
    {
        var request = new ChangeRequest(stage, plan, _members, [.. _surveyed.Select(static it => it.Id)], handover);
        string?[] obstacles =
        [
            .. from node in _surveyed
               let obstacle = Reaches(node) ? Serve(node, request) : $"replica {node.Id} did not answer"
               where Counts(plan, node) && !(stage == ChangeStage.Remove && plan.Retires(node.Id))
               select obstacle,
        ];
        return obstacles.DefaultIfEmpty("none of the replicas that stay is running")
            .MaxBy(static it => (it == ChangeRun.Superseded, it?.Length));
    }

    /// <summary>A step that waits for its loop always reports something left. The thread pool only words that reply.
    /// </summary>
    private string? Serve(Node node, ChangeRequest request)
    {
        Task<ChangeReply> reply =
            new GroupSteps(node, node.Changes, node.Documents, request, default).ServeAsync(self.Id);
        node.Server.Wake();
        return reply.IsCompleted ? reply.GetAwaiter().GetResult().Obstacle : $"replica {node.Id} takes a step";
    }

    private bool Counts(ChangePlan plan, Node node) => _members.Contains(node.Id) || plan.Adds(node.Id);

    private bool Reaches(Node node) => node == self
        || (node.Server.IsRunning && !site.Network.IsCut(self.Id, node.Id) && self.Loop.Peers.IsLinked(node.Id)
            && !self.Loop.Peers.IsSilenced(node.Id) && !node.Loop.Peers.IsSilenced(self.Id));
}
