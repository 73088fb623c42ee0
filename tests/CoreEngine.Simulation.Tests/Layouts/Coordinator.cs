using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Model;
using CoreEngine.Reconfiguration;
using CoreEngine.Simulation.Tests.Restores;

namespace CoreEngine.Simulation.Tests.Layouts;

/// <summary>Runs the product's <see cref="ChangeRun"/> without threads. Each tick delivers the calls that it has made
/// to the product's <see cref="GroupSteps"/>, on the replicas that it reaches.</summary>
internal sealed class Coordinator(Site site, Node self, MembershipMonitor monitor) : IReplicaChanges, IChangePort
{
    private readonly Queue<(uint Replica, byte[] Request, TaskCompletionSource<CallResult> Reply)> _calls = [];
    private TaskCompletionSource<ReplicaChangeResult> _result = new();
    private ChangePlan? _plan;
    private byte[]? _stored;
    private ChangeRun? _run;
    private Task<string?>? _pass;
    private string? _left;

    public ReplicaChange? Pending => _plan is null
        ? null
        : _plan.ToChange() with { Status = _left ?? "", HasBegun = _run!.HasBegun, IsResuming = _run.IsResuming };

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

    public Task<CallResult> CallAsync(uint replica, byte[] request, TimeSpan timeout)
    {
        var reply = new TaskCompletionSource<CallResult>();
        _calls.Enqueue((replica, request, reply));
        return reply.Task;
    }

    public Task<ulong> InspectAsync(Func<ulong> inspect) => Task.FromResult(inspect());

    public Task<bool> IsListeningAsync(Peer peer, TimeSpan timeout) => Task.FromResult(true);

    /// <summary>A node opens its control group with its journal, so the plan need not ask it to.</summary>
    internal void Submit(ReplicaChange change)
    {
        ChangePlan plan = ReplicaChanges.PlanOf(self, change);
        _result = new();
        Begin(plan with { Groups = [.. plan.Groups.Except([ControlGroup.Id])] });
    }

    internal void Resume()
    {
        Begin(null);
        if (_stored is not null)
        {
            site.Reach("resumed change");
            Begin(JsonSerializer.Deserialize(_stored, ChangeJson.Default.ChangePlan)! with { IsResumed = true });
        }
    }

    internal void Tick()
    {
        if (_run is null)
        {
            return;
        }

        if (_pass is null)
        {
            _pass = _run.PassAsync(Store);
            Deliver();
        }

        Deliver();
        MembershipMonitor.Require(_pass.IsCompleted || _calls.Count > 0, "the change has left the simulation's thread");
        if (_pass.IsCompleted)
        {
            _left = _pass.GetAwaiter().GetResult();
            _pass = null;
            site.Trace.Say(site.Now, self.Id, $"{this}");
            if (_run.OutcomeAfter(_left) is { } outcome)
            {
                End(outcome);
            }
        }
    }

    private void Begin(ChangePlan? plan)
    {
        _calls.Clear();
        _plan = plan;
        _pass = null;
        _run = plan is null ? null : new ChangeRun(self, this, plan, default);
    }

    private void End(Outcome outcome)
    {
        Begin(null);
        Store(null);
        _ = _result.TrySetResult(new(outcome, _left ?? ""));
    }

    private void Store(ChangePlan? plan)
    {
        _stored = null;
        if (plan is not null)
        {
            monitor.CheckQuorum(self, withinNs: 0);
            _stored = JsonSerializer.SerializeToUtf8Bytes(plan, ChangeJson.Default.ChangePlan);
        }
    }

    /// <summary>The run continues on this thread only if that has no synchronization context.</summary>
    private void Deliver()
    {
        SynchronizationContext? context = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        for (int count = _calls.Count; count > 0; count--)
        {
            (uint replica, byte[] request, TaskCompletionSource<CallResult> reply) = _calls.Dequeue();
            reply.SetResult(monitor.Nodes.Find(it => it.Id == replica && Reaches(it)) is { } node
                ? Serve(node, JsonSerializer.Deserialize(request, ChangeJson.Default.ChangeRequest)!)
                : CallResult.Failure(CallStatus.Unreachable, "not connected"));
        }

        SynchronizationContext.SetSynchronizationContext(context);
    }

    /// <summary>A step that waits for its loop always reports something left. The thread pool only words that reply.
    /// </summary>
    private CallResult Serve(Node node, ChangeRequest request)
    {
        Task<ChangeReply> serving =
            new GroupSteps(node, node.Changes, node.Documents, request, default).ServeAsync(self.Id);
        node.Server.Wake();
        ChangeReply reply = serving.IsCompleted
            ? serving.GetAwaiter().GetResult()
            : new($"replica {node.Id} takes a step", [], []);
        byte[] bytes = JsonSerializer.SerializeToUtf8Bytes(reply, ChangeJson.Default.ChangeReply);
        return new CallResult { Status = CallStatus.Replied, Reply = bytes };
    }

    private bool Reaches(Node node) => node == self
        || (node.Server.IsRunning && !site.Network.IsCut(self.Id, node.Id) && self.Loop.Peers.IsLinked(node.Id)
            && !self.Loop.Peers.IsSilenced(node.Id) && !node.Loop.Peers.IsSilenced(self.Id));
}
