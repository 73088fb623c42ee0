using System.Threading;
using System.Threading.Tasks;
using Microsoft.Extensions.Hosting;

namespace CoreEngine.Hosting.RateLimits;

/// <summary>A peer of 0.6.0 gives each policy a capacity of its own only once every member answers this call.</summary>
internal sealed class PoolAnswer(Engine engine) : IHostedService
{
    public Task StartAsync(CancellationToken cancellationToken)
    {
        _ = engine.Calls.Register("coreengine.rate-limits.2", static (_, _, _) => default);
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
