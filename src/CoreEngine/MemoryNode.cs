using System.Collections.Concurrent;
using System.Collections.Generic;
using System.IO;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Transport;
using CoreEngine.Model;

namespace CoreEngine;

/// <summary>Replaces the disk and network of one replica. Its files outlive the engine.</summary>
internal sealed class MemoryNode(ClusterId cluster, MemoryNetwork network)
{
    private readonly ConcurrentDictionary<int, Dictionary<string, MemoryStream>> _directories = new();

    internal ClusterId Cluster => cluster;

    internal MemoryNetwork Network => network;

    internal MemoryRing OpenRing(int shard) => new(_directories.GetOrAdd(shard, static _ => []));
}
