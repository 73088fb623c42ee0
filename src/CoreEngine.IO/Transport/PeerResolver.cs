using System;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.IO.Transport;

/// <summary>Finds the IP endpoints for one connection attempt. Blocks, and caches nothing.</summary>
internal static class PeerResolver
{
    private const int StopCheckMs = 50;

    /// <param name="problem">The reason if the result is empty.</param>
    internal static IPEndPoint[] Resolve(TransportState state, EndPoint address, out string problem)
    {
        problem = string.Empty;
        if (address is not DnsEndPoint name)
        {
            return [(IPEndPoint)address];
        }

        try
        {
            IPAddress[] found = LookUp(state, name.Host);
            problem = found.Length == 0
                ? "the name has no address"
                : $"the name has no loopback address, and {LoopbackRule.Explain(state.Options.LoopbackCause)}";
            return [.. found.Where(state.Options.Allows).Distinct().Select(ip => new IPEndPoint(ip, name.Port))];
        }
        catch (SocketException error)
        {
            problem = $"the name does not resolve ({error.Message}); retrying";
            return [];
        }
    }

    /// <summary>The system resolver cannot be interrupted, so it gets a thread that disposal does not wait for. A pool
    /// thread would make reconnecting depend on the application's use of the pool.</summary>
    private static IPAddress[] LookUp(TransportState state, string host)
    {
        Func<string, IPAddress[]> resolve = state.Options.Resolve;
        Task<IPAddress[]> lookup = Task.Factory.StartNew(
            () => resolve(host), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        while (Task.WaitAny([lookup], StopCheckMs) < 0)
        {
            if (state.Stopping)
            {
                _ = lookup.ContinueWith(static abandoned => abandoned.Exception, TaskScheduler.Default);
                return [];
            }
        }

        return lookup.GetAwaiter().GetResult();
    }
}
