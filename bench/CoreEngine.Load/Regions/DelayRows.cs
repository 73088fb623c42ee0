using System;
using System.Diagnostics;
using System.IO;
using System.Threading.Tasks;

namespace CoreEngine.Load.Regions;

/// <summary>One caller's latency on four HotStuff replicas, in message delays.</summary>
internal static class DelayRows
{
    private const int DelayMs = 50;

    internal static async Task<Result[]> RunAsync(Site site)
    {
        using var cluster = new Trio(site, new(new Link(2 * DelayMs), IsHotStuff: true), isEtcd: false);
        int calls = site.IsQuick ? 5 : 51;

        // Four new servers keep the JIT busy on the cores that they share.
        Figure cold = await Figure.OfAsync(async () =>
        {
            await cluster.StartAsync();
            Figure first = await MeasureAsync(cluster, atLeader: true, WriteAsync, calls);
            Tally warmUp = await cluster.LoadAsync(
                cluster.Lab.Hosts, TimeSpan.FromSeconds(site.IsQuick ? 1 : 30), TimeSpan.Zero,
                static async client => await WriteAsync(client) ?? await ReadAsync(client));
            return warmUp.Failed == 0 ? first : throw new IOException($"warm-up: {warmUp}");
        });
        return
        [
            Row("write at the leader, just started", 4, cold),
            await RowAsync("write at the leader", 4, atLeader: true, WriteAsync),
            await RowAsync("write at a follower", 5, atLeader: false, WriteAsync),
            await RowAsync("linearizable read at a follower", 2, atLeader: false, ReadAsync),
        ];

        async Task<Result> RowAsync(string measure, int floor, bool atLeader, Func<IClient, Task<string?>> call) =>
            Row(measure, floor, await Figure.OfAsync(() => MeasureAsync(cluster, atLeader, call, calls)));
    }

    private static Result Row(string measure, int floor, Figure ours)
    {
        double target = floor + 0.3;
        return new Result(
            $"HotStuff, {DelayMs} ms each way: {measure}", "0.00 'delays'", ours, "floor", new Figure(floor),
            $"at most {target:F1}", ours.Value <= target);
    }

    private static Task<string?> WriteAsync(IClient client) => client.PutAsync("key", Trio.Value(16));

    private static Task<string?> ReadAsync(IClient client) => client.GetAsync("key");

    private static async Task<Figure> MeasureAsync(
        Trio cluster, bool atLeader, Func<IClient, Task<string?>> call, int calls)
    {
        int leader = await cluster.LeaderAsync();
        int host = atLeader ? leader : cluster.Lab.Except(leader)[0];
        using IClient client = await cluster.Servers.ConnectAsync(host, Trio.CallTimeout);
        double[] delays = new double[calls];
        for (int i = 0; i < calls; i++)
        {
            long start = Stopwatch.GetTimestamp();
            delays[i] = await call(client) is { } error
                ? throw new IOException(error)
                : Stopwatch.GetElapsedTime(start).TotalMilliseconds / DelayMs;
        }

        Array.Sort(delays);
        return await cluster.LeaderAsync() == leader
            ? new Figure(delays[calls / 2], $"median of {calls}; shortest {delays[0]:F2}, longest {delays[^1]:F2}")
            : throw new IOException("the leader changed during the measurement");
    }
}
