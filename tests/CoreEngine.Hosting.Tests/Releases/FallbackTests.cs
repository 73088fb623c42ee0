// Goal: typed queries fall back on a cut-off replica, with either protocol and with SQLite.
// Method: partitions of an in-memory cluster. The simulator's scenarios check deadlines and ages.
using System;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using Xunit;

namespace CoreEngine.Hosting.Tests.Releases;

public class FallbackTests
{
    private static readonly Read Quick = Read.Linearizable.Within(TimeSpan.FromMilliseconds(20));
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    [SimulatedTheory]
    [InlineData(StateKind.Sqlite, false)]
    [InlineData(StateKind.Memory, true)]
    public async Task A_cut_off_replica_serves_its_old_state_and_says_so(StateKind kind, bool isByzantine)
    {
        await using Deployment service = await Deployment.StartAsync<Change>(kind, isByzantine, new());
        Assert.Equal("100", (await service.SendAsync(1, new Deposit(100))).Reply);
        await service.ExpectAsync(100);
        service.Partition(3);

        (ReadResult old, long balance) = await QueryAsync(service, Quick.OrStale(Hour));
        Assert.Equal((true, true, default, 100), (old.IsGranted, old.IsDegraded, old.Refusal, balance));
        Assert.True(old.DegradedBy.IsTransient);
        Assert.Equal(RecencyKind.Bounded, old.Guarantee.Recency.Kind);
        Assert.InRange(old.Age!.Value, TimeSpan.FromTicks(1), Hour);

        ReadResult refused = (await QueryAsync(service, Quick.OrStale(TimeSpan.FromTicks(1)))).Point;
        Assert.Equal((false, false, Guarantee.Bottom), (refused.IsGranted, refused.IsDegraded, refused.Guarantee));
    }

    [SimulatedTheory]
    [InlineData(StateKind.Memory, false)]
    [InlineData(StateKind.Sqlite, false)]
    [InlineData(StateKind.Memory, true)]
    [InlineData(StateKind.Sqlite, true)]
    public async Task A_replica_that_restarts_alone_serves_what_it_had(StateKind kind, bool isByzantine)
    {
        await using Deployment service = await Deployment.StartAsync<Change>(kind, isByzantine, new());
        Assert.Equal("100", (await service.SendAsync(3, new Deposit(100))).Reply);
        service.Partition(3);
        await service.DeployAsync<Change>(new(), 3);

        foreach (Read level in (Read[])[Read.Local, Quick.OrLocal()])
        {
            (ReadResult read, long balance) = await QueryAsync(service, level);
            Assert.Equal((default, 100), (read.Refusal, balance));
        }

        // The state's age is unknown, and a client without a position has bounded it.
        Read first = new ConsistencyContext(service.EngineOf(3).Cluster).For(service[3]);
        Assert.False((await QueryAsync(service, first.Within(Quick.Timeout!.Value).OrStale(Hour))).Point.IsGranted);
        await UntilAsync(async () => (await service[1].ReadAsync(first.OrStale(Hour))).IsGranted);
    }

    [SimulatedFact]
    public async Task A_replica_that_waits_to_raise_its_version_still_falls_back()
    {
        await using Deployment service = await Deployment.StartAsync<Change>(StateKind.Memory, false, new());
        Assert.Equal("100", (await service.SendAsync(1, new Deposit(100))).Reply);
        service.Partition(3);
        await service.DeployAsync<Change>(new(Version: 1), 3);

        // No read falls back during the replay, and only a local one waits for its end.
        Assert.Equal(default, (await QueryAsync(service, Read.Local)).Point.Refusal);
        ReadResult local = (await QueryAsync(service, Quick.OrLocal())).Point;
        Assert.Equal((true, null, Guarantee.LocalRead), (local.IsDegraded, local.Age, local.Guarantee));
        Assert.Equal(RefusalCode.NoLeader, (await QueryAsync(service, Quick.OrStale(Hour))).Point.Refusal.Code);
    }

    private static ValueTask<QueryResult<long>> QueryAsync(Deployment service, Read level) =>
        service[3].As<IAccount>().QueryAsync(static account => account.Balance, level);
}
