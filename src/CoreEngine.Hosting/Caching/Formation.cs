using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Members.Standings;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Hosting.Caching;

/// <summary>Lets a cache's calls wait while this replica's cluster forms or adds it. Thread-safe.</summary>
/// <remarks>Instances that are deployed together start minutes apart, and an exception would stop the host.</remarks>
internal sealed class Formation(IServiceProvider services, Group group)
{
    internal static readonly TimeSpan WaitMax = TimeSpan.FromMinutes(5);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan QuietWait = TimeSpan.FromSeconds(2);

    private readonly Engine _engine = services.GetRequiredService<Engine>();
    private readonly ILogger _logger = services.GetRequiredService<ILoggerFactory>().CreateLogger(HostingLog.Category);
    private readonly CancellationToken? _started = services.GetService<IHostApplicationLifetime>()?.ApplicationStarted;
    private volatile bool _hasFormed;
    private int _hasLogged;

    internal bool IsHostStarting => _started is { IsCancellationRequested: false };

    internal bool IsPending => !HasFormed && !group.Stopped.IsCompleted && !group.HostStopping.IsCancellationRequested
        && _engine.Host.Standing.Current.Kind is StandingKind.Forming or StandingKind.Joining;

    private bool HasFormed => _hasFormed || (_hasFormed = group.Members.Epoch != 0);

    internal static CacheCall Begin(CacheCall call) =>
        call with { Start = Ambient.Time.GetTimestamp(), Timeout = WaitMax };

    internal async Task WaitAsync(CacheCall call)
    {
        for (call = Begin(call); IsPending;)
        {
            await PauseAsync(call).ConfigureAwait(false);
        }
    }

    /// <summary>Waits before the next look, or throws if the call has waited long enough.</summary>
    internal Task PauseAsync(CacheCall call)
    {
        string cause = _engine.Host.Standing.Current.Reason ?? "a new cluster forms once every replica has started";
        if (WaitMax - call.Left > QuietWait && Interlocked.Exchange(ref _hasLogged, 1) == 0)
        {
            _logger.ServiceDegraded(null, group.Name, $"lets calls wait for up to {WaitMax}: {cause}");
        }

        return !call.IsLate ? call.Delay(PollInterval) : throw new TimeoutException(
            $"The cache '{group.Name}' did not answer within {WaitMax}, and nothing was written: {cause}.");
    }
}
