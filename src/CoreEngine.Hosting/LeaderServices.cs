using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Hosting;

/// <summary>Runs each <see cref="ILeaderService"/> while this replica leads its group.</summary>
/// <remarks>The host stops it before the engine, so a service finishes before the leadership is handed over.</remarks>
internal sealed class LeaderServices(IServiceProvider services, IEnumerable<(Type Service, string Group)> all)
    : BackgroundService
{
    /// <summary>The group that only elects a leader. Stored data depends on its name.</summary>
    internal const string DefaultGroup = "coreengine.leader";

    private static readonly TimeSpan PauseMin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(30);

    private readonly ILogger _logger = services.GetRequiredService<ILoggerFactory>().CreateLogger(HostingLog.Category);
    private readonly ConcurrentDictionary<(Type, string), string> _failures = new();

    /// <summary>Names the services that wait to run again after an error; null if there are none.</summary>
    internal string? Problem => string.Join("; ", _failures.Values) is { Length: > 0 } text ? text : null;

    protected override Task ExecuteAsync(CancellationToken stoppingToken) => Task.WhenAll(
        all.Select(it => Task.Run(() => FollowAsync(it.Service, it.Group, stoppingToken), CancellationToken.None)));

    private static async Task PauseAsync(TimeSpan pause, CancellationToken token) =>
        await Task.Delay(pause, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private async Task FollowAsync(Type service, string name, CancellationToken stopping)
    {
        if (services.GetRequiredService<HostSettings>().IsUnderTool)
        {
            return;
        }

        Group group = services.GetRequiredKeyedService<Group>(name);
        while (!stopping.IsCancellationRequested)
        {
            // The wait fails while the group is stopped or has removed this replica. Health reports both.
            Task<Leadership> election = group.WaitForLeadershipAsync(stopping);
            await ((Task)election).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await (election.IsCompletedSuccessfully
                ? LeadAsync(service, name, await election.ConfigureAwait(false), stopping)
                : PauseAsync(PauseMin, stopping)).ConfigureAwait(false);
        }
    }

    private async Task LeadAsync(Type service, string name, Leadership leadership, CancellationToken stopping)
    {
        using var term = CancellationTokenSource.CreateLinkedTokenSource(leadership.Lost, stopping);
        for (TimeSpan pause = default; !term.IsCancellationRequested;)
        {
            long started = Stopwatch.GetTimestamp();
            try
            {
                AsyncServiceScope scope = services.CreateAsyncScope();
                await using (scope.ConfigureAwait(false))
                {
                    var job = (ILeaderService)scope.ServiceProvider.GetRequiredService(service);
                    await job.RunAsync(leadership, term.Token).ConfigureAwait(false);
                }

                await PauseAsync(Timeout.InfiniteTimeSpan, term.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (stopping.IsCancellationRequested
                || leadership.Lost.IsCancellationRequested)
            {
                return;
            }
            catch (Exception error)
            {
                // The application's job must not stop the host, whose replica the others need.
                long ticks = Stopwatch.GetElapsedTime(started) > PauseMax ? 0 : 2 * pause.Ticks;
                pause = new(long.Clamp(ticks, PauseMin.Ticks, PauseMax.Ticks));
                _logger.LeaderServiceFailed(error, service.Name, pause.TotalSeconds);
                _failures[(service, name)] = $"{service.Name} threw {error.GetType().Name}, and will run again";
                await PauseAsync(pause, term.Token).ConfigureAwait(false);
                _ = _failures.TryRemove((service, name), out _);
            }
        }
    }
}

/// <summary>The state machine of a group that only elects a leader. Its empty snapshot lets the log be trimmed.
/// </summary>
internal sealed class NoState : IStateMachine, ISnapshot
{
    public bool InlineSafe => true;

    public ulong StateDigest => 0;

    public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
    {
    }

    public ISnapshot Capture() => this;

    public ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken) => default;

    public ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken) => default;
}
