using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text.Json;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Hosts;

/// <summary>The arguments that must be equal on all hosts.</summary>
internal sealed record HostsPlan(
    ReplicaShape Shape,
    int[] Ports,
    int[] Payloads,
    int[] Outstanding,
    double Seconds,
    double WarmSeconds,
    int Repetitions)
{
    internal string Text => JsonSerializer.Serialize(this, ReplicaJson.Options);

    internal ReplicaSettings SettingsOf(uint id, string home, string? fabricInterface = null)
    {
        long pending = int.Max(Warming.Outstanding, Outstanding.Max()) * (Payloads.Max() + 64L);
        int queueBytes = LoadCluster.QueueBytesFor(long.Min(pending, 256L << 20));
        return new ReplicaSettings(id, Path.Combine(home, $"replica-{id}"), Ports, queueBytes)
        {
            Shape = Shape with { Interface = fabricInterface },
        };
    }
}

/// <summary>A host's first message to the coordinator.</summary>
/// <param name="Plan"><see cref="HostsPlan.Text"/>.</param>
/// <param name="Machine">Its hardware, for the report.</param>
internal sealed record HostHello(uint Id, string Plan, string Machine);

/// <summary>The coordinator's reply.</summary>
/// <param name="Files">The host's certificates and keys, by their path in its directory.</param>
/// <param name="Error">Why the host is refused, or null.</param>
internal sealed record HostWelcome(string Cluster, Dictionary<string, string> Files, string? Error = null);
