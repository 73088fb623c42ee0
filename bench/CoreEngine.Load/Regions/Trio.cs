using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Load.Regions;

/// <summary>How many calls of a load succeeded and failed, and one of the errors.</summary>
internal readonly record struct Tally(long Done, long Failed, string? Error)
{
    public override string ToString() =>
        $"{Failed} of {Done + Failed} calls failed{(Error is null ? "" : ": ")}{Error}";
}

/// <summary>A cluster of either system in a lab of its own, and the steps that the measurements share.</summary>
internal sealed class Trio : IDisposable
{
    /// <summary>The size of the values that <see cref="FillAsync"/> writes.</summary>
    internal const int LargeBytes = 500_000;

    /// <summary>Longer than the timeout of either server.</summary>
    internal static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(12);

    /// <summary>How long a cluster may take to elect a leader or to catch up.</summary>
    internal static readonly TimeSpan Patience = TimeSpan.FromSeconds(40);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private readonly Site _site;
    private readonly SortedSet<int> _running = [];

    internal Trio(Site site, LabOptions options, bool isEtcd)
    {
        _site = site;
        Lab = new Lab(site, options);
        Servers = isEtcd ? new EtcdServers(Lab, site.Etcd) : new EngineServers(Lab, site.Tool, options.IsHotStuff);
    }

    internal Lab Lab { get; }

    internal IServers Servers { get; }

    /// <summary>Bytes that do not compress.</summary>
    internal static byte[] Value(int bytes)
    {
        byte[] value = new byte[bytes];
        Random.Shared.NextBytes(value);
        return value;
    }

    /// <summary>Repeats an attempt until it returns null instead of an error.</summary>
    /// <exception cref="IOException">It did not within <see cref="Patience"/>.</exception>
    internal static async Task UntilAsync(Func<Task<string?>> attempt)
    {
        long started = Stopwatch.GetTimestamp();
        while (await ErrorOfAsync(attempt) is { } error)
        {
            if (Stopwatch.GetElapsedTime(started) > Patience)
            {
                throw new IOException($"after {Patience.TotalSeconds} s: {error}");
            }

            await Task.Delay(PollInterval);
        }
    }

    /// <summary>Starts all servers, and waits until each has taken a write.</summary>
    internal async Task StartAsync()
    {
        await _site.Starting.WaitAsync();
        try
        {
            await Task.WhenAll([.. Lab.Hosts.Select(StartAsync)]);
        }
        finally
        {
            _site.Starting.Release();
        }

        await Task.WhenAll(Lab.Hosts.Select(ServesAsync));
    }

    internal Task StartAsync(int host)
    {
        _running.Add(host);
        return Servers.StartAsync(host);
    }

    internal Task StopAsync(int host, bool isOrderly)
    {
        _running.Remove(host);
        return Servers.StopAsync(host, isOrderly);
    }

    /// <summary>Waits until a small write at the host succeeds.</summary>
    internal Task ServesAsync(int host) => UntilAsync(() => PutAsync(host, "small", 16, CallTimeout));

    /// <summary>One write on a new connection. Returns null, the server's error, or why there was no answer.</summary>
    internal Task<string?> PutAsync(int host, string key, int bytes, TimeSpan timeout) => ErrorOfAsync(async () =>
    {
        using IClient client = await Servers.ConnectAsync(host, timeout);
        return await client.PutAsync(key, Value(bytes));
    });

    /// <summary>Waits until the running servers agree on the term and one leads, and returns its host.</summary>
    internal async Task<int> LeaderAsync()
    {
        int leader = -1;
        await UntilAsync(async () =>
        {
            MemberStatus[] all = await StatusAsync();
            leader = Array.FindIndex(all, static one => one.IsLeader);
            return leader >= 0 && all.All(one => one.Term == all[0].Term) ? null : "no leader";
        });
        return _running.ElementAt(leader);
    }

    internal async Task<long> TermAsync() => (await StatusAsync()).Max(static one => one.Term);

    /// <summary>Waits until the running servers have applied the same entries.</summary>
    internal Task SettleAsync() => UntilAsync(async () =>
        (await StatusAsync()).DistinctBy(static one => one.Applied).Count() == 1 ? null : "a member is still behind");

    /// <summary>Writes large values to so many keys in turn.</summary>
    internal async Task FillAsync(int writes, int keys)
    {
        const int Callers = 4;
        int leader = await LeaderAsync();
        await Parallel.ForAsync(0, writes, new ParallelOptions { MaxDegreeOfParallelism = Callers }, async (n, _) =>
            await UntilAsync(() => PutAsync(leader, $"key{n % keys}", LargeBytes, CallTimeout)));
    }

    /// <summary>Runs a closed loop of callers, one at each listed host, and waits for their last calls.</summary>
    internal async Task<Tally> LoadAsync(
        IEnumerable<int> hosts, TimeSpan length, TimeSpan pause, Func<IClient, Task<string?>> call)
    {
        (long started, long done, long failed, string? last) = (Stopwatch.GetTimestamp(), 0, 0, null);
        await Task.WhenAll(hosts.Select(async host =>
        {
            while (Stopwatch.GetElapsedTime(started) < length)
            {
                // An error may leave the connection unusable.
                if (await ErrorOfAsync(() => CallAsync(host)) is { } error)
                {
                    last = error;
                    Interlocked.Increment(ref failed);
                    await Task.Delay(PollInterval);
                }
            }
        }));
        return new Tally(done, failed, last);

        async Task<string?> CallAsync(int host)
        {
            using IClient client = await Servers.ConnectAsync(host, CallTimeout);
            string? error = null;
            while (Stopwatch.GetElapsedTime(started) < length && (error = await call(client)) is null)
            {
                Interlocked.Increment(ref done);
                await Task.Delay(pause);
            }

            return error;
        }
    }

    public void Dispose()
    {
        Lab.Unhang();
        Servers.Dispose();
        Lab.Dispose();
    }

    private static async Task<string?> ErrorOfAsync(Func<Task<string?>> attempt)
    {
        try
        {
            return await attempt();
        }
        catch (IOException error)
        {
            return error.Message;
        }
    }

    private Task<MemberStatus[]> StatusAsync() => Task.WhenAll(_running.Select(Servers.StatusAsync));
}
