// Goal: a shard's thread stays on the core that the host names, no other thread of the process is bound with it, and a
// core that there is not is refused with its remedy. Method: engines on a real disk, and what Linux tells of each
// thread.
using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Shards;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed class ShardCoreTests
{
    /// <summary>No other test has a replica of this number: its threads are found by their names.</summary>
    private const uint Replica = 77;

    private const string ThreadName = "coreengine-77-";

    [Fact]
    public async Task Each_shards_thread_stays_on_its_core_and_lets_go_of_those_that_it_starts()
    {
        int[] cores = Allowed("/proc/self/status");
        int[] wanted = [cores[^1], cores[0]];
        using var scratch = new ScratchDirectory();
        EngineOptions options = Format(scratch, shards: 2) with { ShardCores = wanted };
        await using Engine engine = await Engine.OpenAsync(options);

        // Whoever runs on a shard's thread starts another one, as the pool does: it is as free as the process.
        foreach (EngineShard shard in engine.Host.Shards.ToArray())
        {
            var started = new TaskCompletionSource<int[]>(TaskCreationOptions.RunContinuationsAsynchronously);
            shard.Loop.Post(
                () => new Thread(() => started.SetResult(Allowed("/proc/thread-self/status"))).Start());
            Assert.Equal(cores, await started.Task.WaitAsync(Cluster.Patience));
        }

        // A thread bears the name of the one that has started it until it is given its own.
        List<string> threads = ThreadsOf(ThreadName);
        Assert.Contains(string.Create(CultureInfo.InvariantCulture, $"{ThreadName}0 on {wanted[0]}"), threads);
        Assert.Contains(string.Create(CultureInfo.InvariantCulture, $"{ThreadName}1 on {wanted[1]}"), threads);
        Assert.Contains(
            string.Create(CultureInfo.InvariantCulture, $"shard 0 on core {wanted[0]}"),
            engine.Backends,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_core_that_there_is_not_is_refused_and_the_directory_opens_without_it()
    {
        using var scratch = new ScratchDirectory();
        EngineOptions options = Format(scratch, shards: 1);

        EngineOpenException error = await Assert.ThrowsAsync<EngineOpenException>(
            () => Engine.OpenAsync(options with { ShardCores = [1023] }).AsTask());

        Assert.Contains("shard 0 cannot be pinned to core 1023 (errno 22,", error.Message, StringComparison.Ordinal);
        Assert.Contains("choose others in ShardCores", error.Message, StringComparison.Ordinal);
        await using Engine engine = await Engine.OpenAsync(options);
        Assert.DoesNotContain("on core", engine.Backends, StringComparison.Ordinal);
    }

    private static EngineOptions Format(ScratchDirectory scratch, int shards)
    {
        Engine.Format(scratch.Sub("r"), Cluster.Id, Replica, 1024 * 1024, shards);
        return new EngineOptions
        {
            Replica = Replica,
            Directory = scratch.Sub("r"),
            Listen = Cluster.FreeAddress(),
            SegmentBytes = 1024 * 1024,
            Shards = shards,
        };
    }

    /// <summary>Cores of the threads of this process whose names begin so.</summary>
    private static List<string> ThreadsOf(string prefix)
    {
        var found = new List<string>();
        foreach (string thread in Directory.EnumerateDirectories("/proc/self/task"))
        {
            try
            {
                string name = File.ReadAllText(Path.Combine(thread, "comm")).Trim();
                if (name.StartsWith(prefix, StringComparison.Ordinal))
                {
                    found.Add($"{name} on {string.Join(',', Allowed(Path.Combine(thread, "status")))}");
                }
            }
            catch (IOException)
            {
                // Another test's thread, which ended meanwhile.
            }
        }

        return found;
    }

    /// <summary>Reads <c>Cpus_allowed_list</c>, such as <c>0-2,5</c>.</summary>
    private static int[] Allowed(string status)
    {
        const string Name = "Cpus_allowed_list:";
        string line = File.ReadLines(status).First(static line => line.StartsWith(Name, StringComparison.Ordinal));
        return [.. line[Name.Length..].Trim().Split(',').SelectMany(static part =>
        {
            int[] ends = [.. part.Split('-').Select(static end => int.Parse(end, CultureInfo.InvariantCulture))];
            return Enumerable.Range(ends[0], ends[^1] - ends[0] + 1);
        })];
    }
}
