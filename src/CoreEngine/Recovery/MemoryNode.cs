using System.Collections.Concurrent;
using System.Collections.Generic;
using System.IO;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Releases;

namespace CoreEngine.Recovery;

/// <summary>Replaces the disk and network of one replica. Its files outlive the engine.</summary>
internal sealed class MemoryNode(ClusterId cluster, MemoryNetwork network)
{
    private readonly ConcurrentDictionary<int, Dictionary<string, MemoryStream>> _directories = new();
    private readonly ConcurrentDictionary<uint, CommandNotes> _notes = new();

    internal ClusterId Cluster => cluster;

    internal MemoryNetwork Network => network;

    internal MemoryRing OpenRing(int shard) => new(_directories.GetOrAdd(shard, static _ => []));

    internal CommandNotes NotesOf(uint group) => _notes.GetOrAdd(group, static _ => new());

    internal static MemoryNode Alone(ClusterId cluster) => new(cluster, new MemoryNetwork());

    /// <summary>Moves a file between two shards.</summary>
    internal void Move(string name, int source, int target)
    {
        MemoryStream file;
        lock (_directories[source])
        {
            file = _directories[source][name];
            _ = _directories[source].Remove(name);
        }

        lock (_directories[target])
        {
            _directories[target].Add(name, file);
        }
    }

    /// <summary>Copies the files of a data directory into memory, before the engine opens.</summary>
    internal void Load(string directory, int shards)
    {
        for (int shard = 0; shard < shards; shard++)
        {
            Dictionary<string, MemoryStream> files = _directories[shard] = [];
            foreach (string path in Directory.GetFiles(ShardStorage.DirectoryOf(directory, shard)))
            {
                (files[Path.GetFileName(path)] = new MemoryStream()).Write(File.ReadAllBytes(path));
            }
        }
    }
}
