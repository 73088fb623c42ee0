using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using CoreEngine.Cli.Cluster;
using CoreEngine.Nemesis.Cluster;

namespace CoreEngine.Nemesis.Soak;

/// <summary>Samples what one replica process uses, and checks that none of it grows.</summary>
internal sealed class ResourceUse(ServerProcess replica)
{
    private readonly int _process = replica.ProcessId();

    /// <summary>The tolerances cover the snapshot cycle, garbage collection and reconnecting clients.</summary>
    private readonly (string Name, long Tolerance, List<long> Samples)[] _series =
        [("disk MiB", 128, []), ("memory MiB", 64, []), ("threads", 8, []), ("descriptors", 16, [])];

    internal void Sample()
    {
        using var process = Process.GetProcessById(_process);
        var volume = new DriveInfo(Path.GetDirectoryName(replica.DataDirectory)!);
        _series[0].Samples.Add((volume.TotalSize - volume.TotalFreeSpace) >> 20);
        _series[1].Samples.Add(process.WorkingSet64 >> 20);
        _series[2].Samples.Add(process.Threads.Count);
        _series[3].Samples.Add(Directory.GetFileSystemEntries($"/proc/{_process}/fd").Length);
    }

    /// <summary>The latest sample.</summary>
    public override string ToString() =>
        $"replica {replica.Replica}: "
        + string.Join(", ", _series.Select(static one => $"{one.Name} {one.Samples[^1]}"));

    /// <summary>Compares the mean of the first half of the samples with that of the second.</summary>
    /// <returns>True if nothing grew by more than its tolerance.</returns>
    internal bool IsFlat(Action<string> say)
    {
        bool isFlat = true;
        foreach ((string name, long tolerance, List<long> samples) in _series)
        {
            int half = samples.Count > 1 ? samples.Count / 2 : throw new ClusterException("too few samples");
            (double early, double late) = (samples.Take(half).Average(), samples.Skip(half).Average());
            bool grows = late > early + tolerance;
            say($"replica {replica.Replica} {name}: mean {early:0} then {late:0}, peak {samples.Max()}"
                + (grows ? " GROWS" : string.Empty));
            isFlat &= !grows;
        }

        return isFlat;
    }
}
