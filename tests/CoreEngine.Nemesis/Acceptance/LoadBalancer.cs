using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>Spreads requests over the replicas that are in service, and lets a deployment drain one.</summary>
internal sealed class LoadBalancer(ServiceCluster cluster)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<uint, int> _inFlight = [];
    private uint _drained;

    /// <summary>The replies and errors that made a client retry.</summary>
    internal ConcurrentQueue<string> Failures { get; } = new();

    /// <summary>Stops sending to a replica, and returns whether its last request has ended.</summary>
    internal bool TryDrain(uint replica)
    {
        lock (_gate)
        {
            _drained = replica;
            return _inFlight.GetValueOrDefault(replica) == 0;
        }
    }

    internal void Resume() => TryDrain(0);

    internal async Task<T> SendAsync<T>(Func<uint, Task<T>> request)
    {
        uint replica;
        lock (_gate)
        {
            replica = cluster.InService.Shuffle().First(candidate => candidate != _drained);
            _inFlight[replica] = _inFlight.GetValueOrDefault(replica) + 1;
        }

        try
        {
            return await request(replica);
        }
        finally
        {
            lock (_gate)
            {
                _inFlight[replica]--;
            }
        }
    }
}
