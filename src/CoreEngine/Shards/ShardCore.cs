using System.IO;
using System.Threading;
using CoreEngine.IO.Ring;

namespace CoreEngine.Shards;

/// <summary>Keeps shards' threads on the cores that the host names.</summary>
internal static class ShardCore
{
    /// <summary>Tries the cores with a thread that ends at once, so that opening fails and not a shard.</summary>
    /// <exception cref="IOException">The system refuses one of them.</exception>
    internal static void Verify(EngineOptions options)
    {
        if (options.ShardCores is not { } cores)
        {
            return;
        }

        IOException? refusal = null;
        var trial = new Thread(() =>
        {
            for (int shard = 0; shard < cores.Count && refusal is null; shard++)
            {
                refusal = TryEnter(shard, cores[shard]);
            }
        });
        trial.Start();
        trial.Join();
        if (refusal is not null)
        {
            throw refusal;
        }
    }

    /// <summary>The calling thread, which is the shard's, stays on its core from here on; where none is named the
    /// scheduler decides.</summary>
    /// <exception cref="IOException">The system refuses: the core has gone since the engine was opened.</exception>
    internal static void Enter(EngineOptions options, int shard)
    {
        if (options.ShardCores is { } cores && TryEnter(shard, cores[shard]) is { } refusal)
        {
            throw refusal;
        }
    }

    private static IOException? TryEnter(int shard, int core)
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
