using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Caching;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Recipes.Locks;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Hosting;

/// <summary>Runs one <see cref="ILeaderService"/> while this replica leads, and hands the leadership over if it cannot.
/// </summary>
internal sealed class LeaderJob(IServiceProvider services, Type service, string groupName)
{
    private const int FailuresPerHandoverMin = 3;
    private const int FailuresPerHandoverMax = 120;

    private static readonly TimeSpan PauseMin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(30);

    /// <summary>How long a cancelled run may take to end.</summary>
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan HandoverTimeout = TimeSpan.FromSeconds(5);

    private readonly ILogger _logger = services.GetRequiredService<ILoggerFactory>().CreateLogger(HostingLog.Category);
    private readonly Engine _engine = services.GetRequiredService<Engine>();
    private readonly Group _group = services.GetRequiredKeyedService<Group>(groupName);

    /// <summary>It outlasts a term, so that a job that fails everywhere interrupts the others ever more rarely.
    /// </summary>
    private int _failuresPerHandover = FailuresPerHandoverMin;
    private TimeSpan _pause;

    /// <summary>Any thread: why the job is not running as it should, or null.</summary>
    internal string? Problem { get; private set; }

    internal async Task FollowAsync(CancellationToken stopping)
    {
        while (!stopping.IsCancellationRequested)
        {
            // The wait fails while the group is stopped or has removed this replica. Health reports both.
            Task<Leadership> election = _group.WaitForLeadershipAsync(stopping);
            await ((Task)election).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (election.IsCompletedSuccessfully)
            {
                await LeadAsync(await election.ConfigureAwait(false), stopping).ConfigureAwait(false);
            }
            else
            {
                await PauseAsync(PauseMin, stopping).ConfigureAwait(false);
            }
        }
    }

    private static async Task PauseAsync(TimeSpan pause, CancellationToken token) =>
        await Ambient.Delay(pause, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private static async Task<bool> EndsWithinAsync(Task run, TimeSpan timeout, CancellationToken token = default)
    {
        await run.WaitAsync(timeout, Ambient.Time, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return run.IsCompleted;
    }

    private async Task LeadAsync(Leadership leadership, CancellationToken stopping)
    {
        using var term = CancellationTokenSource.CreateLinkedTokenSource(leadership.Lost, stopping);
        for (int failures = 1; !term.IsCancellationRequested; failures++)
        {
            long started = Ambient.Time.GetTimestamp();

            // A job that blocks its thread must not block its supervision.
            Task<Exception?> run = Task.Run(() => RunAsync(leadership, term.Token), CancellationToken.None);
            if (!await EndsWithinAsync(run, Timeout.InfiniteTimeSpan, term.Token).ConfigureAwait(false))
            {
                await AwaitCancelledAsync(run, stopping).ConfigureAwait(false);
            }

            Exception? error = await run.ConfigureAwait(false);
            bool isOver = stopping.IsCancellationRequested || leadership.Lost.IsCancellationRequested;
            if (error is null || (error is OperationCanceledException && isOver))
            {
                _pause = default;
                _failuresPerHandover = FailuresPerHandoverMin;
                await PauseAsync(Timeout.InfiniteTimeSpan, term.Token).ConfigureAwait(false);
                return;
            }

            if (Ambient.Time.GetElapsedTime(started) > PauseMax)
            {
                _pause = default;
            }

            LengthenPause();
            _logger.LeaderServiceFailed(error, service.Name, _pause.TotalSeconds);
            Problem = $"{service.Name} threw {error.GetType().Name}, and will run again";
            if (failures >= _failuresPerHandover)
            {
                failures = 0;
                _failuresPerHandover = int.Min(4 * _failuresPerHandover, FailuresPerHandoverMax);
                await HandOverAsync(term.Token).ConfigureAwait(false);
            }

            await PauseAsync(_pause, term.Token).ConfigureAwait(false);
            Problem = null;
        }
    }

    private async Task<Exception?> RunAsync(Leadership leadership, CancellationToken term)
    {
        try
        {
            AsyncServiceScope scope = services.CreateAsyncScope();
            await using (scope.ConfigureAwait(false))
            {
                var job = (ILeaderService)scope.ServiceProvider.GetRequiredService(service);

                // Singletons that the constructor has started outlive the term. So do the shared loops of locks and
                // caches, which the first caller may start.
                JobFence.Current = _group.Runtime.Machine is LockStateMachine or CacheMachine
                    ? null
                    : new(_group.Runtime.Context.Shard, _group.Number, leadership.FencingToken);
                await job.RunAsync(leadership, term).ConfigureAwait(false);
                return null;
            }
        }
        catch (Exception error)
        {
            // The application's job must not stop the host, whose replica the others need.
            return error;
        }
    }

    /// <summary>Two runs never overlap in one process, so this replica must not lead until the old one ends.</summary>
    private async Task AwaitCancelledAsync(Task run, CancellationToken stopping)
    {
        if (await EndsWithinAsync(run, StopTimeout, CancellationToken.None).ConfigureAwait(false))
        {
            return;
        }

        _logger.LeaderServiceHangs(service.Name, StopTimeout.TotalSeconds);
        Problem = $"{service.Name} ignores its cancellation, and cannot run here again until it ends. Restart this "
            + "replica, and make the service observe its token";
        while (!run.IsCompleted && !stopping.IsCancellationRequested)
        {
            TimeSpan wait = PauseMin;
            if (_group.Status.Leader == _engine.Replica)
            {
                await HandOverAsync(stopping).ConfigureAwait(false);
                LengthenPause();
                wait = _pause;
            }

            _ = await EndsWithinAsync(run, wait, stopping).ConfigureAwait(false);
        }

        Problem = null;
    }

    private void LengthenPause() => _pause = new(long.Clamp(2 * _pause.Ticks, PauseMin.Ticks, PauseMax.Ticks));

    /// <summary>Tries the voters in a ring, so that two that fail cannot keep the job from a third.</summary>
    private async Task HandOverAsync(CancellationToken cancellationToken)
    {
        uint[] successors =
        [
            .. _group.Members.Members.Where(static it => it.Kind == MemberKind.Voter).Select(static it => it.Replica)
                .Intersect(_engine.Peers.Where(static it => it.IsReachable).Select(static it => it.Replica))
                .OrderBy(id => (id < _engine.Replica, id)),
        ];
        foreach (uint successor in successors)
        {
            if (_group.Status.Leader != _engine.Replica || cancellationToken.IsCancellationRequested)
            {
                return;
            }

            TransferResult result = await _group.YieldAsync(successor, HandoverTimeout).ConfigureAwait(false);
            _logger.LeaderServiceMoves(service.Name, successor, result);
            if (result.IsDone)
            {
                return;
            }
        }
    }
}
