using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;

namespace CoreEngine.Load.Regions;

/// <summary>The sections that put CoreEngine and etcd through the same steps at the same time.</summary>
/// <remarks>They mostly wait for links, disks and timers, so several can share a small machine.</remarks>
internal sealed class EtcdRows(Site site)
{
    private const string Seconds = "0.00 s";

    private static readonly int[] IdleRoundTripsMs = [20, 55, 70, 150, 300];
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(5);

    internal Task<Result[]> IdleAsync()
    {
        var length = TimeSpan.FromSeconds(site.IsQuick ? 10 : 300);
        return Task.WhenAll(IdleRoundTripsMs.Select(async ms =>
        {
            (Figure ours, Figure etcd) = await BothAsync(new(new Link(ms)), async trio =>
            {
                await trio.ServesAsync(await trio.LeaderAsync());
                long term = await trio.TermAsync();
                await Task.Delay(length);
                return new Figure(await trio.TermAsync() - term);
            });
            string measure = $"Elections in {length.TotalSeconds} idle seconds at {ms} ms";
            return new Result(measure, "0", ours, Result.Etcd, etcd, "none", ours.Value == 0);
        }));
    }

    internal async Task<Result[]> FailoverAsync()
    {
        int kills = site.IsQuick ? 2 : 20;
        (Figure ours, Figure etcd) = await BothAsync(new(new Link(150)), trio => KillLeadersAsync(trio, kills, 0));
        string measure = $"Failover at 150 ms, {kills} kills";
        return
        [
            new($"{measure}: median", Seconds, ours, Result.Etcd, etcd, "at most 0.5 x etcd",
                ours.Value <= etcd.Value / 2),
            new($"{measure}: longest", Seconds, ours.Other, Result.Etcd, etcd.Other, "under 3 s", ours.Second < 3),
        ];
    }

    internal async Task<Result[]> LargeWritesAsync()
    {
        int writes = site.IsQuick ? 3 : 8;
        var link = new Link(30, Mbit: 5);
        return [Result.NoWorse($"500 kB writes, {link}: mean", Seconds, await BothAsync(new(link), async trio =>
        {
            int leader = await trio.LeaderAsync();
            long before = trio.Lab.CarriedFrom(leader);
            var clock = Stopwatch.StartNew();
            for (int write = 1; write <= writes; write++)
            {
                if (await trio.PutAsync(leader, "large", Trio.LargeBytes, Trio.CallTimeout) is { } error)
                {
                    throw new IOException($"write {write}: {error}");
                }
            }

            double seconds = clock.Elapsed.TotalSeconds / writes;
            await trio.SettleAsync();
            double copies = (trio.Lab.CarriedFrom(leader) - before) / (2.0 * writes * Trio.LargeBytes);
            return new Figure(seconds, $"each byte was sent {copies:F2} times");
        }))];
    }

    internal async Task<Result[]> SlowDisksAsync()
    {
        int kills = site.IsQuick ? 1 : 7;
        (Figure, Figure) pair = await BothAsync(
            new(new Link(0), HasSlowDisks: true), trio => KillLeadersAsync(trio, kills, fsyncMs: 350));
        return [Result.NoWorse($"Failover with 350 ms per fsync, {kills} kills: median", Seconds, pair)];
    }

    internal async Task<Result[]> HungDiskAsync()
    {
        (Figure, Figure) pair = await BothAsync(new(new Link(0), HasSlowDisks: true), static async trio =>
        {
            int leader = await trio.LeaderAsync();
            int follower = trio.Lab.Except(leader)[0];
            trio.Lab.Hang(follower);

            // The follower's write of this entry is the one that hangs.
            await trio.ServesAsync(leader);
            await Task.Delay(TimeSpan.FromSeconds(0.5));
            using IClient client = await trio.Servers.ConnectAsync(follower, TimeSpan.FromSeconds(35));
            var clock = Stopwatch.StartNew();
            string? error = await client.PutAsync("hung", Trio.Value(16));
            return new Figure(clock.Elapsed.TotalSeconds, error ?? "the write succeeded");
        });
        return [Result.NoWorse("Answer to a write at a follower whose disk hangs", Seconds, pair)];
    }

    internal async Task<Result[]> RestartAsync()
    {
        int writes = site.IsQuick ? 20 : 120;
        var link = new Link(30, Mbit: 50);
        (Figure ours, Figure etcd) = await BothAsync(new(link), async trio =>
        {
            // The log is still empty, so a server that sends it again cannot hide that in the fixed cost.
            int follower = trio.Lab.Except(await trio.LeaderAsync())[0];
            await trio.SettleAsync();
            await trio.StopAsync(follower, isOrderly: true);
            double fixedKb = await RejoinAsync(trio, follower);

            trio.Lab.Shape(new Link(0));
            await trio.FillAsync(writes, keys: 4);
            await trio.SettleAsync();
            trio.Lab.Shape(link);
            int leader = await trio.LeaderAsync();
            await trio.StopAsync(leader, isOrderly: true);
            await trio.FillAsync(writes: 1, keys: 1);
            double allKb = await RejoinAsync(trio, leader);
            return new Figure(allKb - fixedKb, $"{allKb:N0} kB less {fixedKb:N0} kB for a restart that missed none");
        });

        // A small write would vanish in the variation of the fixed cost. etcd may send a large one several times,
        // so the bound for any catch-up applies too.
        const double MostKb = 1.2 * Trio.LargeBytes / 1e3;
        var row = Result.NoWorse("Sent to a restarted leader that missed one 500 kB write", "#,0 kB", (ours, etcd));
        return [row with { Target = $"{row.Target} and {MostKb} kB", IsMet = row.IsMet && ours.Value <= MostKb }];
    }

    internal async Task<Result[]> ReadsAsync()
    {
        var length = TimeSpan.FromSeconds(site.IsQuick ? 4 : 12);
        (Figure, Figure) pair = await BothAsync(new(new Link(240)), async trio =>
        {
            int leader = await trio.LeaderAsync();
            Tally followers = (await Task.WhenAll(ReadAsync(trio.Lab.Except(leader)), ReadAsync([leader])))[0];
            return new Figure((double)followers.Failed / (followers.Done + followers.Failed), $"{followers}");

            Task<Tally> ReadAsync(int[] hosts) => trio.LoadAsync(
                hosts.SelectMany(static host => Enumerable.Repeat(host, 8)),
                length,
                pause: TimeSpan.FromMilliseconds(37),
                static client => client.GetAsync("small"));
        });
        return [Result.NoWorse("Linearizable reads refused at followers, 240 ms", "0.0%", pair)];
    }

    internal async Task<Result[]> FollowerAsync()
    {
        var link = new Link(60);
        int calls = site.IsQuick ? 15 : 100;
        (Figure ours, Figure etcd) = await BothAsync(new(link), async trio =>
        {
            int follower = trio.Lab.Except(await trio.LeaderAsync())[0];
            long term = await trio.TermAsync();
            using IClient client = await trio.Servers.ConnectAsync(follower, Trio.CallTimeout);
            double write = await MedianMsAsync(calls, () => client.PutAsync("small", Trio.Value(16)));
            double read = await MedianMsAsync(calls, () => client.GetAsync("small"));
            return await trio.TermAsync() == term
                ? new Figure(write / link.RoundTripMs, Second: read / link.RoundTripMs)
                : throw new IOException("the leader changed during the measurement");
        });
        return [Row("write", ours, etcd), Row("read", ours.Other, etcd.Other)];

        Result Row(string call, Figure own, Figure theirs) => new(
            $"A follower's {call} / its round trip of {link.RoundTripMs} ms: median", "0.00", own, Result.Etcd, theirs,
            "at most 1.15, and 0.6 x etcd", own.Value <= 1.15 && own.Value <= 0.6 * theirs.Value);
    }

    private static async Task<double> MedianMsAsync(int calls, Func<Task<string?>> call)
    {
        var times = new List<double>();
        while (times.Count < calls)
        {
            var clock = Stopwatch.StartNew();
            times.Add(await call() is { } error ? throw new IOException(error) : clock.Elapsed.TotalMilliseconds);
        }

        return new Series(times).Median;
    }

    /// <returns>The median and the longest time from a kill to the next successful write.</returns>
    private static async Task<Figure> KillLeadersAsync(Trio trio, int kills, int fsyncMs)
    {
        var times = new List<double>();
        while (times.Count < kills)
        {
            trio.Lab.SetFsync(fsyncMs);
            for (int write = 0; write < 3; write++)
            {
                await trio.ServesAsync(await trio.LeaderAsync());
            }

            // Kills must not keep step with the heartbeats.
            await Task.Delay(Random.Shared.Next(100));
            int leader = await trio.LeaderAsync();
            times.Add(await KillAsync(trio, leader));
            trio.Lab.SetFsync(0);
            await trio.StartAsync(leader);
            await trio.ServesAsync(leader);
        }

        var series = new Series(times);
        return new Figure(series.Median, $"{series.Min:F2} to {series.Max:F2} s", series.Max);
    }

    /// <summary>Writes do not wait for each other, because one that went to the dead leader may hang.</summary>
    private static async Task<double> KillAsync(Trio trio, int leader)
    {
        var first = new TaskCompletionSource<double>(TaskCreationOptions.RunContinuationsAsynchronously);
        int[] survivors = trio.Lab.Except(leader);
        var clock = Stopwatch.StartNew();
        await trio.StopAsync(leader, isOrderly: false);
        for (int probe = 0; !first.Task.IsCompleted && clock.Elapsed < Trio.Patience; probe++)
        {
            _ = ProbeAsync(survivors[probe % survivors.Length]);
            await Task.Delay(ProbeInterval);
        }

        return first.Task.IsCompleted
            ? await first.Task
            : throw new IOException($"no write succeeded within {Trio.Patience.TotalSeconds} s of a kill");

        async Task ProbeAsync(int host)
        {
            if (await trio.PutAsync(host, "probe", 16, ProbeTimeout) is null)
            {
                first.TrySetResult(clock.Elapsed.TotalSeconds);
            }
        }
    }

    /// <returns>The kilobytes that a member is sent from its start until a second after it has caught up.</returns>
    private static async Task<double> RejoinAsync(Trio trio, int host)
    {
        long before = trio.Lab.CarriedTo(host);
        await trio.StartAsync(host);
        await Trio.UntilAsync(async () =>
        {
            using IClient client = await trio.Servers.ConnectAsync(host, Trio.CallTimeout);
            return await client.GetAsync("small");
        });
        await Task.Delay(TimeSpan.FromSeconds(1));
        return (trio.Lab.CarriedTo(host) - before) / 1e3;
    }

    private async Task<(Figure Ours, Figure Etcd)> BothAsync(LabOptions options, Func<Trio, Task<Figure>> measure)
    {
        Figure[] both = await Task.WhenAll(OneAsync(isEtcd: false), OneAsync(isEtcd: true));
        return (both[0], both[1]);

        Task<Figure> OneAsync(bool isEtcd) => Figure.OfAsync(async () =>
        {
            using var trio = new Trio(site, options, isEtcd);
            await trio.StartAsync();
            return await measure(trio);
        });
    }
}
