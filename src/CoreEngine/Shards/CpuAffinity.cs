using System.IO;
using System.Threading;
using CoreEngine.IO.Ring;

namespace CoreEngine.Shards;

/// <summary>Pins shard threads to the configured CPU cores.</summary>
internal static class CpuAffinity
{
    /// <summary>Tests the cores on a temporary thread, so that opening fails instead of a shard.</summary>
    /// <exception cref="IOException">A core is unavailable.</exception>
    internal static void Verify(EngineOptions options)
    {
        if (options.ShardCores is not { } cores)
        {
            return;
        }

        IOException? refusal = null;
#pragma warning disable RS0030 // Only a real thread can try its affinity, and it ends before this call does.
        var trial = new Thread(() =>
        {
            for (int shard = 0; shard < cores.Count && refusal is null; shard++)
            {
                refusal = TryPin(shard, cores[shard]);
            }
        });
        trial.Start();
        trial.Join();
#pragma warning restore RS0030
        if (refusal is not null)
        {
            throw refusal;
        }
    }

    /// <summary>Pins the calling thread to the shard's core, if one is configured.</summary>
    /// <exception cref="IOException">The core has become unavailable since the engine opened.</exception>
    internal static void Pin(EngineOptions options, int shard)
    {
        if (options.ShardCores is { } cores && TryPin(shard, cores[shard]) is { } refusal)
        {
            throw refusal;
        }
    }

    private static IOException? TryPin(int shard, int core)
    {
        if (!System.OperatingSystem.IsLinux())
        {
            return new IOException($"threads can be pinned only on Linux; omit {nameof(EngineOptions.ShardCores)}");
        }

        int errno = NativeMethods.PinThisThread([core]);
        return errno == 0
            ? null
            : new IOException(
                $"the thread of shard {shard} cannot be pinned to core {core} ({Errno.Text(errno)}): no such core, "
                + $"or this process may not use it; choose others in {nameof(EngineOptions.ShardCores)} (lscpu and "
                + "Cpus_allowed_list in /proc/self/status list them), or omit it");
    }
}
