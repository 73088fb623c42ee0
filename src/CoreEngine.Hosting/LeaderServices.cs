using System;
using System.Collections.Generic;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace CoreEngine.Hosting;

/// <summary>Runs each <see cref="ILeaderService"/> while this replica leads its group.</summary>
/// <remarks>The host stops it before the engine, so a service finishes before the leadership is handed over.</remarks>
internal sealed class LeaderServices(IServiceProvider services, IEnumerable<(Type Service, string Group)> all)
    : BackgroundService
{
    /// <summary>The group that only elects a leader. Stored data depends on its name.</summary>
    internal const string DefaultGroup = "coreengine.leader";

    private volatile LeaderJob[] _jobs = [];

    /// <summary>Names the services that fail or hang on this replica.</summary>
    internal IEnumerable<string> Problems => _jobs.Select(static job => job.Problem).OfType<string>();

    protected override Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (services.GetRequiredService<HostSettings>().IsUnderTool)
        {
            return Task.CompletedTask;
        }

        _jobs = [.. all.Select(it => new LeaderJob(services, it.Service, it.Group))];
        return Task.WhenAll(_jobs.Select(job => job.FollowAsync(stoppingToken)));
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
