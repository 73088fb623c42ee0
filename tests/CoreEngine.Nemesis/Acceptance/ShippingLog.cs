using System;
using System.Globalization;
using System.Linq;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>Checks the fencing tokens that the sample's leader job has logged. All replicas share one clock.</summary>
internal static class ShippingLog
{
    private const string Marker = " orders, token ";

    /// <returns>The tokens in the order of their use.</returns>
    /// <exception cref="ClusterException">A token was used after a higher one, or by two replicas.</exception>
    internal static ulong[] Verify(RecipeCluster cluster)
    {
        Shipment[] all =
        [
            .. RecipeCluster.Machines.SelectMany(cluster.ReadLog, static (replica, line) => new Shipment(replica, line))
                .Where(static it => it.Line.Contains(Marker, StringComparison.Ordinal))
                .OrderBy(static it => it.Line, StringComparer.Ordinal),
        ];
        foreach ((Shipment earlier, Shipment later) in all.Zip(all.Skip(1)))
        {
            if (later.Token < earlier.Token || (later.Token == earlier.Token && later.Replica != earlier.Replica))
            {
                throw new ClusterException($"the leader job acted under an old token:\n{earlier}\n{later}");
            }
        }

        return [.. all.Select(static it => it.Token).Distinct()];
    }

    private sealed record Shipment(uint Replica, string Line)
    {
        internal ulong Token => ulong.Parse(Line.Split(Marker)[1], CultureInfo.InvariantCulture);
    }
}
