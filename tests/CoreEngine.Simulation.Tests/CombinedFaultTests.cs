using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Simulation.Byzantine;
using CoreEngine.Simulation.Efficiency;
using Xunit;
using static CoreEngine.Simulation.Efficiency.RealCluster;

namespace CoreEngine.Simulation.Tests;

/// <summary>
/// Goal: when faults of links and disks overlap, calls end in time and the cluster recovers. Method: random faults
/// on real links, under the world's safety checks.
/// </summary>
public sealed class CombinedFaultTests
{
    private const long TimeoutNs = (10 * Second) + (300 * Millisecond);

    public static TheoryData<int> Seeds => [.. Enumerable.Range(5, 4)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public void CallsEndInTime_AndEveryReplicaRecovers(int seed)
    {
        var random = new Prng((ulong)seed);
        bool isHotStuff = seed % 8 == 0;
        using var cluster = new RealCluster(new Conditions
        {
            Seed = (ulong)seed,
            Kind = isHotStuff ? Replicated.HotStuff : Replicated.Raft,
            Replicas = isHotStuff ? 4 : random.Pick([3, 3, 5]),
            RoundTripsMs = [random.Pick([1, 70, 300]), random.Pick([10, 150])],
            FsyncsMs = [random.Pick([1, 50]), random.Pick([1, 300])],
            UplinksMbit = [random.Pick([10, 1000])],
            HasDocument = seed % 2 == 1,
            SnapshotBytes = random.Pick([0, 1_500_000]),
        });
        cluster.Settle();
        List<Call> calls = [];
        cluster.Wake(2);
        Session session = cluster.Await(cluster.GroupOf(2).OpenSessionAsync(new() { KeepAlive = false }).AsTask());
        for (int step = 0; step < 300; step++)
        {
            uint id = (uint)random.Between(1, cluster.Ids.Length + 1);
            int bytes = random.Chance(1, 20) ? 200_000 : 16;
            calls.Add(new("write", id, cluster.Now, cluster.WriteAsync(id, bytes)));
            calls.Add(new("read", id, cluster.Now, cluster.ReadAsync(id)));
            if (cluster.Raft?[id].Document is { IsOpen: true })
            {
                calls.Add(new("change", id, cluster.Now, cluster.ChangeAsync(id, bytes / 2, $"r{step}")));
            }

            if (cluster.Raft is { } world && session.BelongsTo(cluster.GroupOf(id)))
            {
                ulong value = world.NextValue();
                Task<Receipt> write = world[id].Watch(value, session.ProposeAsync(world.BytesOf(value)));
                calls.Add(new("session", id, cluster.Now, write));
            }

            cluster.RunFor(random.Between(1, 200) * Millisecond);
            Disturb(cluster, random, id, calls);
            AssertInTime(cluster, calls);
        }

        Array.ForEach(cluster.Ids, id => Heal(cluster, id));
        cluster.RunFor(30 * Second);
        AssertInTime(cluster, calls);
        AssertRecovered(cluster);
    }

    private static void AssertRecovered(RealCluster cluster)
    {
        foreach (uint id in cluster.Ids)
        {
            if (cluster.Raft?[id].Document is { } own)
            {
                Assert.All(
                    cluster.Raft.Replicas, peer => Assert.True(own.State.Vector.Includes(peer.Document!.State.Vector)));
            }

            Assert.True(cluster.Await(cluster.WriteAsync(id)).Outcome == Outcome.Committed, $"{id}: {cluster}");
            Assert.True(cluster.Await(cluster.ReadAsync(id)).Point.IsGranted, $"{id}: {cluster}");
        }
    }

    private static void Disturb(RealCluster cluster, Prng random, uint id, List<Call> calls)
    {
        uint other = cluster.Ids[(id + random.Between(0, cluster.Ids.Length - 1)) % cluster.Ids.Length];
        cluster.Wake(id);
        switch (random.Between(0, 60))
        {
            case < 4:
                cluster.Links.Reset(id, other);
                break;
            case < 6:
                cluster.Links.Stall(id, other, Lane.Bulk);
                break;
            case 6:
                cluster.HangDisk(id);
                break;
            case 7:
                _ = calls.RemoveAll(call => call.Replica == id);
                cluster.Kill(id);
                cluster.Start(id);
                break;
            case 8:
                _ = cluster.Raft?[id].TransferAsync(other, 2 * Second);
                break;
            case < 12:
                cluster.GroupOf(id).Runtime.Snapshots.Request(new());
                break;
            case < 16:
                Heal(cluster, id);
                break;
        }
    }

    private static void Heal(RealCluster cluster, uint id)
    {
        cluster.HangDisk(id, hangs: false);
        Array.ForEach(cluster.Ids, to => cluster.Links.Stall(id, to, Lane.Bulk, isStalled: false));
    }

    private static void AssertInTime(RealCluster cluster, List<Call> calls)
    {
        _ = calls.RemoveAll(static call => call.Task.IsCompletedSuccessfully);
        if (calls.Find(call => call.Task.IsFaulted || cluster.Now - call.BeganNs > TimeoutNs) is { } late)
        {
            Assert.Fail($"{late} at {cluster.Now}: {late.Task.Exception}; {cluster}");
        }
    }

    private sealed record Call(string Name, uint Replica, long BeganNs, Task Task);
}
