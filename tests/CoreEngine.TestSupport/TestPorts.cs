using System.Net;
using CoreEngine.Cli.Cluster;
using CoreEngine.IO;
using CoreEngine.Simulation.Engines;

namespace CoreEngine.TestSupport;

/// <summary>Finds unused loopback ports, in the test's simulated network if it has one.</summary>
public static class TestPorts
{
    /// <summary>A number such that the <paramref name="count"/> ports above it are free.</summary>
    public static int Below(int count) =>
        Ambient.IsSimulated ? VirtualEnvironment.Current.Network.ReservePorts(count) : FreePorts.Below(count);

    public static IPEndPoint NextAddress() => new(IPAddress.Loopback, Below(1) + 1);
}
