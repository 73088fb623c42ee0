// Goal: any two releases can run side by side, forward or back, and every replica that serves has the same state.
// Method: replicas of each kind of typed state machine restart with other classes, on Raft and on HotStuff.
using System;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using CoreEngine.Model;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests.Releases;

public partial class ReleaseTests
{
    public static TheoryData<StateKind, bool> Kinds { get; } = new()
    {
        { StateKind.Memory, false }, { StateKind.Sqlite, false }, { StateKind.Outbox, false },
        { StateKind.Memory, true }, { StateKind.Sqlite, true }, { StateKind.Outbox, true },
    };

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [MemberData(nameof(Kinds))]
    public async Task A_compatible_release_fails_only_calls_that_use_it_too_early(StateKind kind, bool isByzantine)
    {
        await using Deployment service = await Deployment.StartAsync<OldChange>(kind, isByzantine, new());
        var request = Guid.NewGuid();
        Assert.Equal("100", (await service.SendAsync(1, new OldDeposit(100), request)).Reply);

        // A database shows only its replies, so there a reworded one counts as another result.
        var next = new Release(Unit: kind == StateKind.Sqlite ? "" : " EUR");
        await service.DeployAsync<Change>(next, 3);
        Assert.True((await service.SendAsync(3, new Deposit(100), request)).Receipt.IsRepeat);
        Assert.Equal($"110{next.Unit}", (await service.SendAsync(3, new Deposit(10))).Reply);
        foreach (Change early in (Change[])[new Deposit(1, Bonus: 5), new Withdrawal(1)])
        {
            CommandResult<string> result = await service.SendAsync(3, early);
            Assert.Equal(RefusalCode.NotDeployed, result.Receipt.Refusal.Code);
            Assert.Matches("Bonus|ithdrawal", result.Error);
        }

        await service.DeployAsync<Change>(next, [.. service.Replicas.Except([3u])]);
        await UntilAsync(async () => (await service.SendAsync(3, new Deposit(1, 5))).Status == CommandStatus.Applied);
        Assert.Equal($"86{next.Unit}", (await service.SendAsync(3, new Withdrawal(30))).Reply);
        Assert.True((await service.SendAsync(2, new Deposit(100), request)).Receipt.IsRepeat);
        await service.ExpectAsync(86);
        await UntilAsync(async () => (await service[1].SnapshotAsync()).IsTaken);
    }

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [MemberData(nameof(Kinds))]
    public async Task A_replica_that_cannot_read_a_command_pauses_and_keeps_voting(StateKind kind, bool isByzantine)
    {
        await using Deployment service = await Deployment.StartAsync<Change>(kind, isByzantine, new());
        Assert.Equal("100", (await service.SendAsync(3, new Deposit(100))).Reply);
        await service.StopAsync(3);
        Assert.Equal("70", (await service.SendAsync(1, new Withdrawal(30))).Reply);

        await service.DeployAsync<OldChange>(new(), 3);
        await service.UntilPausedAsync(3);
        Assert.Equal(RefusalCode.ReplicaPaused, (await service.SendAsync(3, new OldDeposit(1))).Receipt.Refusal.Code);
        await UntilAsync(() => service.HasLogged(3, "cannot read the command at index"));
        await service.StopAsync(2);
        Assert.Equal("75", (await service.SendAsync(1, new Deposit(5))).Reply);

        await service.DeployAsync<Change>(new(), 2, 3);
        await service.ExpectAsync(75);
    }

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_rollback_past_a_used_feature_continues_from_a_peers_snapshot(bool isByzantine)
    {
        await using Deployment service = await Deployment.StartAsync<Change>(StateKind.Memory, isByzantine, new());
        Assert.Equal("12", (await service.SendAsync(3, new Deposit(10, Bonus: 2))).Reply);
        await service.DeployAsync<OldChange>(new() { Rebuilds = true }, 3);
        await service.ExpectAsync(12);
        Assert.Equal("15", (await service.SendAsync(3, new OldDeposit(3))).Reply);
    }

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [MemberData(nameof(Kinds))]
    public async Task The_version_rises_at_one_index_once_all_support_it_and_none_holds_it(
        StateKind kind, bool isByzantine)
    {
        await using Deployment service = await Deployment.StartAsync<Change>(kind, isByzantine, new());
        Assert.Equal("1", (await service.SendAsync(1, new Deposit(1))).Reply);
        await service.DeployAsync<Change>(new(Version: 1), service.Replicas[1..]);
        Assert.Equal("2", (await service.SendAsync(2, new Deposit(1))).Reply);
        await service.DeployAsync<Change>(new(Version: 1) { HeldAt = 0 }, 1);
        Assert.Equal("3", (await service.SendAsync(1, new Deposit(1))).Reply);

        await service.DeployAsync<Change>(new(Version: 1), 1);
        await UntilAsync(() => service.MachineOf(1).ActiveApplicationVersion == 1);
        Assert.Equal("1005", (await service.SendAsync(1, new Deposit(1))).Reply);
        await service.ExpectAsync(1005);

        // Once from the log and once from a snapshot.
        foreach (bool isSnapshotted in (bool[])[false, true])
        {
            await UntilAsync(async () => !isSnapshotted || (await service[2].SnapshotAsync()).IsTaken);
            await service.DeployAsync<Change>(new(), 2);
            await service.UntilPausedAsync(2);
            await service.DeployAsync<Change>(new(Version: 1), 2);
            await service.ExpectAsync(1005, 2);
        }

        Assert.True(service.HasLogged(2, "declares at least 1"));
    }

    [SimulatedFact]
    public async Task A_new_database_is_snapshotted_so_that_its_schema_never_runs_again()
    {
        await using var cluster = new HostCluster(1, static engine =>
        {
            engine.Services.AddKeyedSingleton("account", static (services, _) => new SqlAccount(
                new(), Path.Combine(services.GetRequiredService<EngineOptions>().Directory, "account.db")));
            engine.AddGroup<SqlAccount>("account");
        });
        await cluster.StartAllAsync();
        await UntilAsync(() => Directory.GetFiles(cluster.DirectoryOf(1), "snap-*").Length > 0);
    }

    [SimulatedFact]
    public async Task A_replica_that_would_bootstrap_a_group_whose_level_has_risen_is_told_to_be_added()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(2);
        Group first = await cluster[1].OpenGroupAsync("tally", new Tally(), new() { InitialMembers = [1] });
        _ = await HostCluster.CommitAsync(first.As<Tally>(), new Add("a"));
        Assert.Equal(FeatureLevels.Secrets, first.FeatureLevel);
        Group second = await cluster[2].OpenGroupAsync("tally", new Tally(), new());
        await UntilAsync(() => second.Members.IsRemoved);
    }

    [SimulatedFact]
    public async Task A_group_at_an_old_level_still_commits()
    {
        await using InMemoryCluster cluster =
            await InMemoryCluster.StartAsync(1, static options => options with { FeatureLevel = FeatureLevels.Newest });
        await Assert.ThrowsAsync<ArgumentException>(
            async () => await cluster[1].OpenGroupAsync("tally", new Tally(), new() { SkipCommands = ["12"] }));

        Group group = await cluster[1].OpenGroupAsync("tally", new Tally(), new());
        Assert.Equal(1, (await HostCluster.CommitAsync(group.As<Tally>(), new Add("a"))).Reply.Value);
        Assert.Equal(FeatureLevels.Newest, group.FeatureLevel);
    }

    [SimulatedFact]
    public async Task A_new_group_enters_its_version_before_the_first_command()
    {
        await using Deployment service = await Deployment.StartAsync<Change>(StateKind.Sqlite, false, new(Version: 1));
        Assert.Equal("1002", (await service.SendAsync(2, new Deposit(1))).Reply);
    }

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [MemberData(nameof(Kinds))]
    public async Task An_operator_skips_a_command_that_throws_by_the_token_in_the_fault(
        StateKind kind, bool isByzantine)
    {
        await using Deployment service = await Deployment.StartAsync<Change>(kind, isByzantine, new());
        Assert.Equal("5", (await service.SendAsync(1, new Deposit(5))).Reply);
        var request = Guid.NewGuid();
        var poison = new Deposit(Release.Poison);
        Assert.NotEqual(CommandStatus.Applied, (await service.SendAsync(1, poison, request)).Status);
        Match fault = TokenPattern().Match(await service.FaultAsync(1));
        Assert.True(fault.Success, service[1].Fault!.Reason);

        await service.DeployAsync<Change>(new() { Skips = $"{fault.Groups[1]}-00000000" }, service.Replicas);
        Assert.Equal(fault.Value, TokenPattern().Match(await service.FaultAsync(service.Replicas)).Value);

        await service.DeployAsync<Change>(new() { Skips = fault.Groups[2].Value }, service.Replicas);
        Assert.Equal(CommandStatus.Rejected, (await service.SendAsync(2, poison, request)).Status);
        await service.ExpectAsync(5);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Raw_bytes_that_are_no_command_or_have_extra_members_pause_nobody(bool isByzantine)
    {
        await using Deployment service = await Deployment.StartAsync<Change>(StateKind.Memory, isByzantine, new());
        Assert.Equal("1", (await service.SendAsync(1, new Deposit(1))).Reply);
        (string Bytes, CommandStatus Status)[] commands =
        [
            ("{", CommandStatus.Rejected),
            ("""{"$type":"refund","Amount":1}""", CommandStatus.Rejected),
            ("""{"$type":"deposit","Amount":2,"Colour":"red"}""", CommandStatus.Rejected),
            ("""{"$type":"deposit","Amount":2}""", CommandStatus.Applied),
        ];
        foreach ((string bytes, CommandStatus status) in commands)
        {
            byte[] reply = new byte[1];
            var key = IdempotencyKey.Of(Guid.NewGuid(), TimeSpan.FromHours(1));
            await UntilAsync(async () => (await service[1].ProposeAsync(
                System.Text.Encoding.UTF8.GetBytes(bytes), key, reply)).Outcome == Outcome.Committed);
            Assert.Equal(status, (CommandStatus)reply[0]);
        }

        await service.ExpectAsync(3);
    }

    [GeneratedRegex("""threw at index (\d+): unlucky.*"(\1-[0-9a-f]{8})".*SkipCommands""")]
    private static partial Regex TokenPattern();
}
