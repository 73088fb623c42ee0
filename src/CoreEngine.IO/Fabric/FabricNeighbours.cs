using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;

namespace CoreEngine.IO.Fabric;

/// <summary>Defers closing a process's shm endpoints until none of them is in use.</summary>
/// <remarks>
/// libfabric's shm lets endpoints in one process access each other's memory without their own mapping (seen with 1.17),
/// so closing one unmaps it while others poll or close. When the last is retired, all remove each other as peers and
/// then close. Until then each holds 16 MiB of /dev/shm, whose free space is checked before opening another.
/// </remarks>
internal static class FabricNeighbours
{
    private static readonly Lock Gate = new();
    private static readonly List<(FabricEndpoint Endpoint, Action Released)> Retired = [];
    private static int _inUse;

    internal static void Enter()
    {
        lock (Gate)
        {
            _inUse++;
        }
    }

    /// <summary>Retires an endpoint that will not be used again.</summary>
    /// <param name="released">Called once the endpoint is closed and its memory may be freed.</param>
    internal static void Leave(FabricEndpoint endpoint, Action released)
    {
        lock (Gate)
        {
            Retired.Add((endpoint, released));
            if (--_inUse > 0)
            {
                return;
            }

            byte[][] addresses = [.. Retired.Select(static one => one.Endpoint.Address())];
            Retired.ForEach(one => one.Endpoint.Forget(addresses));
            foreach ((FabricEndpoint retired, Action free) in Retired)
            {
                retired.End();
                free();
            }

            Retired.Clear();
        }
    }
}
