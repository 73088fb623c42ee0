using System;
using System.Collections.Generic;
using System.IO;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Clients.Transport;

/// <summary>Resolves the replicas' names for each connection, and remembers the last result of each. Thread-safe.
/// </summary>
/// <remarks>A resolver waits five seconds for a silent name server before it asks the next (resolv.conf(5)). So a
/// lookup outlives the connection that began it, and a later connection uses its result.</remarks>
internal sealed class HostNames(Func<string, Task<IPAddress[]>> lookUp)
{
    private static readonly TimeSpan FirstWait = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RenewalWait = TimeSpan.FromMilliseconds(500);

    /// <summary>Guards the fields after it.</summary>
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Task<string?>> _lookups = [];
    private readonly Dictionary<string, IPAddress[]> _known = [];

    /// <returns>A copy of the addresses. If they are those of an earlier lookup, the problem says why.</returns>
    /// <exception cref="IOException">No lookup of this name has succeeded yet.</exception>
    internal async Task<(IPAddress[] All, string? Problem)> ResolveAsync(string host, CancellationToken token)
    {
        Task<string?>? lookup;
        TimeSpan wait;
        lock (_gate)
        {
            if (!_lookups.TryGetValue(host, out lookup) || lookup.IsCompleted)
            {
                _lookups[host] = lookup = RenewAsync(host);
            }

            wait = _known.ContainsKey(host) ? RenewalWait : FirstWait;
        }

        await ((Task)lookup).WaitAsync(wait, Ambient.Time, token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        token.ThrowIfCancellationRequested();
        string? problem = lookup.IsCompleted ? await lookup.ConfigureAwait(false)
            : $"the name server has not answered for '{host}'";
        lock (_gate)
        {
            return _known.TryGetValue(host, out IPAddress[]? all) ? ([.. all], problem)
                : throw new IOException(problem);
        }
    }

    /// <returns>Why it has failed, or null.</returns>
    private async Task<string?> RenewAsync(string host)
    {
        try
        {
            IPAddress[] all = await lookUp(host).ConfigureAwait(false);
            lock (_gate)
            {
                _known[host] = all is [] ? throw new SocketException((int)SocketError.NoData) : all;
            }

            return null;
        }
        catch (SocketException error)
        {
            return $"the name '{host}' cannot be resolved: {error.Message}";
        }
    }
}
