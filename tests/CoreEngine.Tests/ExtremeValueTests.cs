// Goal: no counter, option or argument stops an engine. Method: real engines on loopback, given the largest values.
using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed class ExtremeValueTests
{
    [SimulatedFact]
    public async Task A_cluster_commits_across_the_wrap_of_its_counters()
    {
        await using Cluster cluster = await Cluster.OpenAsync(
            3, static options => options with { CounterStart = WrappingCounters.NearWrap });
        for (uint i = 0; i < 330; i++)
        {
            _ = await cluster.LeaderAsync(through: 1 + (i % 3));
        }

        Assert.All(new uint[] { 1, 2, 3 }, replica => Assert.Null(cluster.Engine(replica).Fault));
    }

    [SimulatedFact]
    public async Task The_largest_durations_and_sizes_are_usable()
    {
        TimeSpan longest = TimeSpan.MaxValue;
        var snapshots = new SnapshotOptions
        {
            Age = longest,
            LogBytes = long.MaxValue,
            KeptLogBytes = long.MaxValue,
            SendBytesPerSecond = long.MaxValue,
        };
        await using Cluster cluster = await Cluster.OpenAsync(
            1,
            options => options with
            {
                Heartbeat = longest,
                ElectionMin = longest,
                ElectionMax = longest,
                DiskStall = longest,
                QuiesceAfter = longest,
                ProposalTimeout = longest,
                CloseTimeout = longest,
                ScrubEvery = longest,
                ScrubBytesPerSecond = long.MaxValue,
                UncompressedLogBytes = long.MaxValue,
                Seed = ulong.MaxValue,
            },
            group: new() { Group = uint.MaxValue, DigestEvery = int.MaxValue, Snapshots = snapshots });
        _ = await cluster.LeaderAsync();
        (Engine engine, Group group) = (cluster.Engine(1), cluster.Group(1));
        Assert.Equal(RefusalCode.None, (await group.SnapshotAsync()).Refusal.Code);
        Assert.Equal(RefusalCode.None, (await group.ReadAsync(Read.StaleEntries(int.MaxValue))).Refusal.Code);
        Assert.Equal(RefusalCode.None, (await group.ReadAsync(Read.Stale(TimeSpan.FromDays(366)))).Refusal.Code);
        Read last = Read.AsOf(ulong.MaxValue).Within(TimeSpan.FromTicks(1));
        Assert.Equal(RefusalCode.NotReached, (await group.ReadAsync(last)).Refusal.Code);
        Assert.Equal(RefusalCode.NoHistory, (await group.ReadAsync(Read.AsOf(0))).Refusal.Code);
        Assert.Equal(Outcome.Refused, (await group.RemoveAsync(1)).Outcome);
        _ = await cluster.CommitAsync(1);
        await cluster.StopAsync(1);
        Assert.Null(engine.Fault);
    }

    [SimulatedFact]
    public async Task A_session_ends_at_its_last_sequence_and_the_group_restarts()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        _ = await cluster.LeaderAsync();
        Group group = cluster.Group(1);
        await using Session opened = await group.OpenSessionAsync();
        _ = await Assert.ThrowsAsync<ArgumentOutOfRangeException>(
            async () => await group.ResumeSessionAsync(opened.Number, ulong.MaxValue - 15));
        await using Session session = await group.ResumeSessionAsync(opened.Number, long.MaxValue - 1);
        Assert.Equal(Outcome.Committed, (await session.ProposeAsync("a"u8)).Outcome);
        Assert.Equal(RefusalCode.SequenceExhausted, (await session.ProposeAsync("b"u8)).Refusal.Code);
        Assert.Equal(RefusalCode.None, (await group.SnapshotAsync()).Refusal.Code);
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        _ = await cluster.LeaderAsync();
    }

    [SimulatedFact]
    public async Task Oversized_membership_changes_are_refused_at_leader_and_follower()
    {
        await using Cluster cluster = await Cluster.OpenAsync(2);
        _ = await cluster.LeaderAsync();
        Member[] voters = [.. Enumerable.Range(3, 63).Select(static id => new Member
        {
            Replica = (uint)id,
            Incarnation = ulong.MaxValue,
        })];
        MembershipChange[] changes =
        [
            new() { Remove = new uint[300_000] },
            new() { Remove = [1], Set = voters, AllowLagging = true },
            new() { Set = [new Member { Replica = 1, Weight = uint.MaxValue }] },
            new() { Set = [new Member { Replica = uint.MaxValue, Kind = (MemberKind)byte.MaxValue }] },
            new() { ElectionSize = uint.MaxValue, CommitSize = uint.MaxValue },
        ];
        foreach (MembershipChange change in changes)
        {
            Assert.Equal(Outcome.Refused, (await cluster.Group(1).ChangeMembersAsync(change)).Outcome);
            Assert.Equal(Outcome.Refused, (await cluster.Group(2).ChangeMembersAsync(change)).Outcome);
        }

        _ = await cluster.LeaderAsync();
    }
}
