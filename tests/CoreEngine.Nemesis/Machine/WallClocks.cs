using System.IO;
using System.Linq;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Nemesis.Machine;

/// <summary>Shifts the wall clock of single replicas with libfaketime. Monotonic time is not affected.</summary>
internal sealed class WallClocks(Scratch scratch)
{
    private readonly string _library = Directory.EnumerateDirectories("/usr/lib").Append("/usr/lib")
        .Select(static folder => Path.Combine(folder, "faketime", "libfaketimeMT.so.1")).FirstOrDefault(File.Exists)
        ?? throw new ClusterException("libfaketime is not installed (apt-get install faketime)");

    /// <summary>Gives a replica the true time, and returns the environment variables to start it with.</summary>
    internal string[] Prepare(uint replica)
    {
        Set(replica, "+0");
        return
        [
            $"LD_PRELOAD={_library}", $"FAKETIME_TIMESTAMP_FILE={FileOf(replica)}", "FAKETIME_CACHE_DURATION=1",
            "FAKETIME_DONT_FAKE_MONOTONIC=1", "FAKETIME_FORCE_MONOTONIC_FIX=0",
        ];
    }

    /// <summary>Sets the offset from the true time, such as +5y. It takes effect within two seconds.</summary>
    internal void Set(uint replica, string offset)
    {
        File.WriteAllText($"{FileOf(replica)}.new", $"{offset}\n");
        File.Move($"{FileOf(replica)}.new", FileOf(replica), overwrite: true);
    }

    private string FileOf(uint replica) => scratch.Sub($"clock-{replica}");
}
