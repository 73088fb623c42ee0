using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Hosting;

/// <summary>Background work that runs on one instance. See <see cref="CoreEngineBuilder.AddLeaderService"/>.</summary>
public interface ILeaderService
{
    /// <summary>Runs once this replica leads and has applied all earlier terms. If it throws, it runs again after a
    /// pause of 1 to 30 seconds. If it returns, it runs again in the next term.</summary>
    /// <remarks>Its commands to its own group take effect in its term, or not at all.</remarks>
    /// <param name="leadership">Pass its fencing token to other systems, because a paused or cut-off leader learns late
    /// that it has a successor. Its <see cref="Leadership.Lost"/> does not fire while a shutdown waits.</param>
    /// <param name="cancellationToken">Fires when the leadership is lost or the host stops.</param>
    Task RunAsync(Leadership leadership, CancellationToken cancellationToken);
}
