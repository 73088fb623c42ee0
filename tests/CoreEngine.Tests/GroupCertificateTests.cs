using System;
using System.Collections.Concurrent;
using System.Linq;
using System.Numerics;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Tests.Lifecycle;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Lifecycle.Steps;

namespace CoreEngine.Tests;

/// <summary>The contents of the certificates that a group returns.</summary>
public sealed class GroupCertificateTests
{
    [SimulatedFact]
    public async Task Each_leader_shows_its_own_election_and_the_log_tells_why_the_last_one_ended()
    {
        ConcurrentQueue<string> log = new();
        await using var cluster = await InMemoryCluster.StartAsync(3, options => options with { Log = log.Enqueue });
        var groups = await OpenAsync(cluster);
        (uint old, Leadership first) = await LeaderAsync(groups);
        cluster.Partition(old);
        (uint next, Leadership second) = await LeaderAsync(groups.Where(pair => pair.Key != old));

        Assert.Equal((old, next), (first.Certificate.Leader, second.Certificate.Leader));
        Assert.True(second.Certificate.Term > first.Certificate.Term);
        Assert.All([first.Certificate, second.Certificate], election =>
        {
            Assert.Equal((groups[old].Contract.Fingerprint(), 1u), (election.Contract, election.Group));
            Assert.InRange(BitOperations.PopCount(election.Voters), 2, 3);
            Assert.NotEqual(0UL, election.Voters & (1UL << (int)(election.Leader - 1)));
        });
        await UntilAsync(() => log.Any(static line => line.Contains("heard from a quorum", StringComparison.Ordinal)));
        Assert.Contains(log, static line => line.Contains("last heard from leader ", StringComparison.Ordinal));
    }

    [SimulatedFact]
    public async Task A_snapshot_shows_how_far_the_log_is_trimmed_under_the_groups_contract()
    {
        await using var cluster = await InMemoryCluster.StartAsync(1);
        var options = new GroupOptions { Lease = new LeaseOptions() };
        Group group = await cluster[1].OpenGroupAsync("leased", new RecordingMachine(), options);
        await CommitAsync(group, 1);
        SnapshotResult taken = await group.SnapshotAsync().AsTask().Soon();

        TrimCertificate trim = taken.Certificate;
        Assert.True(trim.IsValid);
        Assert.Equal((taken.Index, taken.StateDigest), (trim.SnapshotIndex, trim.SnapshotDigest));
        Assert.Equal(taken.Index, trim.Index);
        await UntilAsync(() => group.Frontiers.Trimmed == trim.Index);
        Assert.Equal(TimingModel.BoundedDrift, group.Contract.Timing);
        Assert.Equal(group.Contract.Fingerprint(), trim.Commit.Contract);
        Assert.Equal(group.Contract.Fingerprint(), (await group.ReadAsync(Read.Linearizable)).Certificate.Contract);

        Assert.True((await group.SnapshotAsync().AsTask().Soon()).Certificate.IsValid);
        Assert.Equal(taken, taken with { Certificate = default });
        Assert.NotEqual(taken, taken with { Index = 0 });
    }
}
