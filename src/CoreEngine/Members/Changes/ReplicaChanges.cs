using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Documents;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Lifecycle;
using CoreEngine.Members.Founding;
using CoreEngine.Members.Records;
using CoreEngine.Model;

namespace CoreEngine.Members.Changes;

/// <summary>Runs the change that this replica coordinates in the background, and stores it until it has finished.
/// Thread-safe.</summary>
internal sealed class ReplicaChanges(IEngineHost host, DocumentOpenings documents)
{
    internal const string FileName = "replica-change.json";
    internal const string Abandoned = "the change was abandoned";

    private const string HotStuffRefusal =
        "HotStuff has no forced recovery. Restore a survivor's backup into a new cluster.";

    /// <summary>Passes without progress, after which the pause grows.</summary>
    private const int QuickPasses = 20;

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(30);

    private readonly Lock _gate = new();
    private volatile Running? _running;
    private volatile bool _isStopped;

    internal ReplicaChange? Pending => _running is not { } running ? null : running.Change with
    {
        Status = running.Latest.Text,
        HasBegun = running.Run?.HasBegun == true,
        IsResuming = running.Run?.IsResuming == true,
        IsStepping = running.Run?.IsStepping == true,
    };

    private string FilePath => Path.Combine(host.Options.Directory, FileName);

    private bool IsHotStuff =>
        GroupSteps.GroupsOf(host).Any(static it => it.Runtime.Options.Protocol.HasKeyedMembers);

    internal static ChangePlan PlanOf(IEngineHost host, ReplicaChange change) => new(
        [.. change.Add.Select(peer => new Newcomer(peer.Replica, $"{peer.EndPoint}", change.AskedBy, []))],
        [.. change.Remove],
        [.. GroupSteps.GroupsOf(host).Where(static it => Roster.Spans(it.Runtime.Options) && it.Members.Epoch != 0)
            .Select(static group => group.Number)],
        [.. host.Owners.All.Select(static owner => owner.Name)],
        [.. host.Roster.Rows.Select(static row => row.Incarnation)])
    {
        IsAutomatic = change.IsAutomatic,
    };

    /// <summary>Serves other coordinators, and resumes the stored change.</summary>
    internal void Start()
    {
        foreach (IEngineShard shard in host.Shards)
        {
            shard.Loop.Shard.FindLastServing = (group, leaving, kept, token) =>
                CreateRun(new([], leaving, [], [], []), token).FindLastServingAsync(group, kept);
        }

        _ = host.Shards[0].Rpc!.Handlers.Register(ChangeRun.Service, async (caller, bytes, token) =>
        {
            ChangeRequest request = JsonSerializer.Deserialize(bytes.Span, ChangeJson.Default.ChangeRequest)!;
            var steps = new GroupSteps(host, this, documents, request, token);
            ChangeReply reply = await steps.ServeAsync(caller).ConfigureAwait(false);
            return JsonSerializer.SerializeToUtf8Bytes(reply, ChangeJson.Default.ChangeReply);
        });
        try
        {
            if (host.Options.Memory is null && File.Exists(FilePath)
                && JsonSerializer.Deserialize(File.ReadAllBytes(FilePath), ChangeJson.Default.ChangePlan) is { } plan)
            {
                _ = Attach(plan with { IsResumed = true });
            }
        }
        catch (Exception error) when (error is IOException or JsonException or FormatException)
        {
            host.Options.Report(
                LogEvent.CorruptionFound, $"cannot resume {FilePath}: {error.Message} Repeat the change of replicas");
        }
    }

    internal async Task<ReplicaChangeResult> ChangeAsync(
        ReplicaChange change, IProgress<string>? progress, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (IsHotStuff)
        {
            Member[] set = [.. change.Add.Select(static it => new Member { Replica = it.Replica })];
            return await ReplicaApprovals.ApproveAsync(host, set, change.Remove, cancellationToken)
                .ConfigureAwait(false);
        }

        ChangePlan plan = PlanOf(host, change);
        string warning = string.Concat(change.Remove.Except(host.Members.Select(static member => member.Replica))
            .Select(static id => $" Replica {id} was not a member."));
        (ReplicaChange pending, Line line) = Attach(plan);
        if ($"{pending}" != $"{plan.ToChange()}")
        {
            return new(Outcome.Refused, $"Another change is pending ({pending}). Wait for it, or abandon it.");
        }

        for (; line.Outcome is null; line = await line.Next.Task.ConfigureAwait(false))
        {
            progress?.Report(line.Text);
            await ((Task)line.Next.Task).WaitAsync(StallTimeout, Ambient.Time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
            if (!line.Next.Task.IsCompleted)
            {
                return new(Outcome.Unknown, $"No progress for {StallTimeout.TotalSeconds} s: {line.Text}. The change "
                    + $"stays pending on replica {host.Options.Replica} and continues when it can, or is abandoned.");
            }
        }

        return new(line.Outcome.Value, line.Outcome == Outcome.Committed ? line.Text + warning : line.Text);
    }

    /// <summary>A leader needs an election timeout to notice that it has lost its quorum, so this retries.</summary>
    internal async Task<ReplicaChangeResult> ForceAsync(CancellationToken cancellationToken)
    {
        ChangeRun run = CreateRun(new([], [], [], [], []), cancellationToken);
        HashSet<uint> recovered = [];
        long end = MonotonicClock.Now() + ShardContext.Nanoseconds(LoneStart.DefaultWait(host.Options) + StallTimeout);
        while (!IsHotStuff)
        {
            (uint[] groups, string? obstacle) = await run.ForceAsync().ConfigureAwait(false);
            recovered.UnionWith(groups);
            if (obstacle is null || run.Conflict is not null || MonotonicClock.Now() > end)
            {
                return recovered.Count == 0
                    ? new(Outcome.Refused, $"Nothing was recovered: {obstacle ?? "every group has a running quorum"}.")
                    : obstacle is null
                    ? new(Outcome.Committed, $"Recovered {recovered.Count} groups. Now add replicas.")
                    : new(Outcome.Unknown, $"Recovery has not finished: {obstacle}. Repeat it on this replica.");
            }

            await Ambient.Delay(Pause, cancellationToken).ConfigureAwait(false);
        }

        return new(Outcome.Refused, HotStuffRefusal);
    }

    /// <param name="abandons">False if the engine is closing: the change is then resumed by the next one.</param>
    internal async Task<bool> StopAsync(bool abandons)
    {
        Running? running;
        lock (_gate)
        {
            (running, _isStopped) = (_running, _isStopped || !abandons);
        }

        await (running?.Stop.CancelAsync() ?? Task.CompletedTask).ConfigureAwait(false);
        await (running?.Work ?? Task.CompletedTask).ConfigureAwait(false);
        lock (_gate)
        {
            if (abandons && !_isStopped && _running is null)
            {
                Store(null);
            }
        }

        return running is not null;
    }

    private ChangeRun CreateRun(ChangePlan plan, CancellationToken token) =>
        new(host, new ChangePort(host, token), plan, token);

    private (ReplicaChange, Line) Attach(ChangePlan plan)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isStopped, typeof(Engine));
            if (_running is not null)
            {
                return (_running.Change, _running.Latest);
            }

            Running running = _running = new(plan.ToChange());
            Line first = running.Latest;
            running.Run = CreateRun(plan, running.Stop.Token);
            running.Work = Task.Run(() => RunAsync(running, running.Run));
            return (running.Change, first);
        }
    }

    private async Task RunAsync(Running running, ChangeRun run)
    {
        Line line;
        for (int unchanged = 0; ; unchanged++)
        {
            string? left = await PassAsync(running, run).ConfigureAwait(false);
            Outcome? outcome = run.OutcomeAfter(left);
            string text = outcome == Outcome.Refused ? $"Nothing was changed: {left!.TrimEnd('.')}." : left!;
            line = new(left is null ? run.Summary : text, outcome);
            if (outcome is not null)
            {
                break;
            }

            if (Report(running, line))
            {
                unchanged = 0;
            }

            run.WaitsFor = unchanged < QuickPasses ? null : left;
            await Ambient.Delay(unchanged < QuickPasses ? Pause : 4 * Pause, running.Stop.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        _running = null;
        _ = Report(running, line);
    }

    /// <returns>What is left to do, or null.</returns>
    private async Task<string?> PassAsync(Running running, ChangeRun run)
    {
        try
        {
            return await run.PassAsync(Store).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            // A background task that calls group owners: the error is reported, and the pass repeated.
            return !running.Stop.IsCancellationRequested ? error.Message
                : _isStopped ? "the engine has closed; a change that has begun resumes when it opens again"
                : Abandoned;
        }
    }

    private bool Report(Running running, Line line)
    {
        if ((line.Text, line.Outcome) == (running.Latest.Text, null))
        {
            return false;
        }

        host.Options.Report(LogEvent.MembershipChanged, $"change of replicas ({running.Change}): {line.Text}");
        (Line previous, running.Latest) = (running.Latest, line);
        return previous.Next.TrySetResult(line);
    }

    private void Store(ChangePlan? plan)
    {
        if (host.Options.Memory is null && plan is not null)
        {
            string text = JsonSerializer.Serialize(plan, ChangeJson.Default.ChangePlan);
            DurableFile.Write(host.Options.Directory, FileName, text);
        }
        else if (host.Options.Memory is null)
        {
            DurableFile.Delete(host.Options.Directory, FileName);
        }
    }

    /// <summary>A progress line, or with an outcome the last one. Each caller follows the chain at its own pace.
    /// </summary>
    private sealed record Line(string Text, Outcome? Outcome = null)
    {
        internal TaskCompletionSource<Line> Next { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    private sealed record Running(ReplicaChange Change)
    {
        internal volatile Line Latest = new("checking the replicas and their groups");

        internal CancellationTokenSource Stop { get; } = new();

        internal ChangeRun? Run { get; set; }

        internal Task Work { get; set; } = Task.CompletedTask;
    }
}
