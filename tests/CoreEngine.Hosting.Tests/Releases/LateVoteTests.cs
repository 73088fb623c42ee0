// Goal: a SQLite group waits for slow voters, and goes on without those that cannot vote.
// Method: a replica's volume is full for one command, so it replicates the log and casts no vote.
using System;
using System.Threading.Tasks;
using CoreEngine.Model;
using Microsoft.Data.Sqlite;
using Xunit;

namespace CoreEngine.Hosting.Tests.Releases;

public class LateVoteTests
{
    private const long Lottery = 77, Steady = 5;
    private const int Full = 13;

    private readonly bool[] _isStalled = new bool[4];
    private readonly int[] _draws = new int[4];
    private Action<uint> _onDraw = static _ => { };

    [SimulatedTheory]
    [InlineData(Lottery, false)]
    [InlineData(Lottery, true)]
    [InlineData(Steady, false)]
    [InlineData(Steady, true)]
    public async Task One_replica_does_not_decide_while_the_others_stall(long amount, bool isOneDown)
    {
        await using Deployment service = await StartAsync();
        await (isOneDown ? service.StopAsync(3) : Task.CompletedTask);
        (_isStalled[2], _isStalled[3]) = (true, true);
        Task<CommandResult<string>> sending = service.SendAsync(1, new Deposit(amount));
        await Ambient.Delay(TimeSpan.FromSeconds(8));
        Assert.False(sending.IsCompleted);

        (_isStalled[2], _isStalled[3]) = (false, false);
        Assert.Equal(amount == Lottery ? CommandStatus.Rejected : CommandStatus.Applied, (await sending).Status);
        await service.ExpectAsync(amount == Lottery ? 10 : 15, isOneDown ? [1, 2] : []);
        Assert.DoesNotContain(service.Replicas, replica => service.HasLogged(replica, "has paused"));
    }

    [SimulatedFact]
    public async Task A_replica_that_checks_no_results_abstains()
    {
        await using Deployment service = await StartAsync();
        await service.DeployAsync<Change>(new() { SkipsChecks = true }, 2);
        await service.ExpectAsync(10);
        await service.StopAsync(3);
        Assert.Equal("11", (await service.SendAsync(1, new Deposit(1))).Reply);
        Assert.Equal("12", (await service.SendAsync(1, new Deposit(1))).Reply);
        await service.ExpectAsync(12, 1, 2);
    }

    [SimulatedFact]
    public async Task A_paused_replica_abstains_while_another_is_down()
    {
        await using Deployment service = await Deployment.StartAsync<Change>(StateKind.Sqlite, false, new(Version: 1));
        Assert.Equal("1002", (await service.SendAsync(1, new Deposit(1))).Reply);
        await service.ExpectAsync(1002);
        await service.DeployAsync<Change>(new(), 2);
        await service.UntilPausedAsync(2);
        await service.StopAsync(3);
        Assert.Equal("1004", (await service.SendAsync(1, new Deposit(1))).Reply);

        // Only the first command waits for the replica that is down.
        long start = Ambient.Time.GetTimestamp();
        Assert.Equal("1006", (await service.SendAsync(1, new Deposit(1))).Reply);
        Assert.True(Ambient.Time.GetElapsedTime(start) < TimeSpan.FromMilliseconds(300));
    }

    [SimulatedFact]
    public async Task A_replica_keeps_its_result_while_a_vote_that_decides_alone_is_on_its_way()
    {
        await using Deployment service = await StartWithWitnessAsync();
        await service.StopAsync(2);
        Assert.Equal("11", (await service.SendAsync(1, new Deposit(1))).Reply);

        _onDraw = _ =>
        {
            // The witness runs the command later, and must not cut the replica off again.
            _onDraw = static _ => { };
            service.Partition(1);
        };
        Task<CommandResult<string>> sending = service.SendAsync(1, new Deposit(Lottery));
        await UntilAsync(() => _draws[1] > 0);
        var read = await service[1].QueryAsync(static (IAccount it, int _) => it.Balance, 0, Read.Local);
        Assert.False(read.Point.IsGranted);

        service.Heal();
        Assert.Equal("189", (await sending).Reply);
        Assert.Equal(1, _draws[1]);
        Assert.False(service.HasLogged(1, "has paused"));
    }

    [SimulatedFact]
    public async Task A_dispute_does_not_undo_a_result_whose_lone_vote_is_on_its_way()
    {
        await using Deployment service = await StartWithWitnessAsync();
        await UntilAsync(async () =>
            (await service[2].TransferLeadershipAsync(2, TimeSpan.FromSeconds(5))).Refusal == default);

        // Replica 1 logs its vote. It is then cut off, and so its lone vote cannot reach the leader.
        _isStalled[2] = true;
        Task<CommandResult<string>> sending = service.SendAsync(1, new Deposit(Lottery));
        await UntilAsync(() => _draws[1] > 0);
        await Ambient.Delay(200);
        service.Partition(1);
        await Ambient.Delay(600);

        // Replica 2 computes another result meanwhile. Replica 1 may read that vote together with its own.
        (_isStalled[2], _onDraw) = (false, _ => service.Heal());
        Assert.Equal("188", (await sending).Reply);
        await service.ExpectAsync(188, 1, 2);
        Assert.Equal(1, _draws[1]);
        Assert.False(service.HasLogged(1, "has paused"));
    }

    private async Task<Deployment> StartAsync()
    {
        Deployment service = await Deployment.StartAsync<Change>(StateKind.Sqlite, false, new());
        foreach (uint replica in service.Replicas)
        {
            await service.DeployAsync<Change>(new() { Noise = amount => Noise(replica, amount) }, replica);
            ((SqlAccount)service.MachineOf(replica)).FullVolume.Measure = static _ => 0;
        }

        Assert.Equal("10", (await service.SendAsync(1, new Deposit(10))).Reply);
        await service.ExpectAsync(10);
        return service;
    }

    private async Task<Deployment> StartWithWitnessAsync()
    {
        Deployment service = await StartAsync();
        var change = new MembershipChange { Set = [new Member { Replica = 3, Kind = MemberKind.Witness }] };
        await UntilAsync(async () => (await service[1].ChangeMembersAsync(change)).Outcome == Outcome.Committed);
        await Ambient.Delay(TimeSpan.FromSeconds(1));
        return service;
    }

    /// <summary>Each run of the lottery, on each replica, gives another number.</summary>
    private long Noise(uint replica, long amount)
    {
        if (_isStalled[replica])
        {
            throw new SqliteException("SQLite Error 13: database or disk is full", Full);
        }

        if (amount != Lottery)
        {
            return 0;
        }

        _onDraw(replica);
        return (100 * replica) + ++_draws[replica];
    }
}
