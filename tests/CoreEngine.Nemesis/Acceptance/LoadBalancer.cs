using System;
using System.Collections.Concurrent;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>Spreads requests over the replicas that are in service, and lets a deployment drain one.</summary>
internal sealed class LoadBalancer
{
    private readonly Lock _gate = new();
    private readonly int[] _inFlight = new int[OrdersCluster.Replicas.Length + 1];
    private uint _drained;

    /// <summary>The replies and errors that made a client retry.</summary>
    internal ConcurrentQueue<string> Failures { get; } = new();

    /// <summary>Stops sending to a replica, and returns whether its last request has ended.</summary>
    internal bool TryDrain(uint replica)
    {
        lock (_gate)
        {
            _drained = replica;
            return _inFlight[replica] == 0;
        }
    }

    internal void Resume() => TryDrain(0);

    internal async Task<T> SendAsync<T>(Func<uint, Task<T>> request)
    {
        uint replica;
        lock (_gate)
        {
            replica = OrdersCluster.Replicas.Shuffle().First(candidate => candidate != _drained);
            _inFlight[replica]++;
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
