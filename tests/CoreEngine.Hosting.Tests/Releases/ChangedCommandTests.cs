// Goal: a release that changes a command without a version never serves a result that another replica contradicts.
// Method: replicas restart with a class that charges a fee, during a rollout or after a crash, on Raft and on HotStuff.
using System;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using CoreEngine.Model;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Hosting.Tests.Releases;

public partial class ChangedCommandTests
{
    private static readonly Release WithFee = new() { Fee = 1 };

    private Action<CoreEngineBuilder> _add = static engine => engine.AddGroup<Jar>("jar");

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [MemberData(nameof(ReleaseTests.Kinds), MemberType = typeof(ReleaseTests))]
    public async Task The_new_release_pauses_before_it_answers(StateKind kind, bool isByzantine)
    {
        await using Deployment service = await Deployment.StartAsync<OldChange>(kind, isByzantine, new());
        await service.ExpectAsync(0);
        await service.DeployAsync<Change>(WithFee, 3);
        await service.ExpectAsync(0);

        Assert.NotEqual(CommandStatus.Applied, (await service.SendAsync(3, new Deposit(10))).Status);
        Assert.Equal(RefusalOf(kind), (await service.ReadAsync(3)).Point.Refusal.Code);
        await UntilAsync(() => service.HasLogged(3, "declare an application version"));
        await service.ExpectAsync(10, 1, 2);

        await service.DeployAsync<OldChange>(new(), 3);
        await service.ExpectAsync(10);
    }

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [MemberData(nameof(ReleaseTests.Kinds), MemberType = typeof(ReleaseTests))]
    public async Task It_is_checked_on_the_commands_that_it_missed(StateKind kind, bool isByzantine)
    {
        await using Deployment service = await Deployment.StartAsync<OldChange>(kind, isByzantine, new());

        // A typed call waits until the new group has its secret, from which on results are checked.
        Assert.Equal("0", (await service.SendAsync(3, new OldDeposit(0))).Reply);
        await service.StopAsync(3);
        Assert.Equal("10", (await service.SendAsync(1, new OldDeposit(10))).Reply);

        await service.DeployAsync<Change>(WithFee, 3);
        QueryResult<long> read = default;
        await UntilAsync(async () =>
            (read = await service.ReadAsync(3)).IsGranted || read.Point.Refusal.Code == RefusalOf(kind));
        Assert.False(read.IsGranted);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_old_release_yields_to_results_that_were_acknowledged_without_it(bool isByzantine)
    {
        await using Deployment service = await Deployment.StartAsync<OldChange>(StateKind.Memory, isByzantine, new());
        await service.ExpectAsync(0);
        await service.DeployAsync<Change>(WithFee, service.Replicas[1..]);
        await service.ExpectAsync(0);
        await service.StopAsync(1);
        Assert.Equal("9", (await service.SendAsync(2, new Deposit(10))).Reply);

        await service.DeployAsync<OldChange>(new(), 1);
        await service.UntilPausedAsync(1);
        await service.DeployAsync<Change>(WithFee, 1);
        await service.ExpectAsync(9);
    }

    [SimulatedFact]
    public async Task The_more_common_build_goes_first_in_a_new_group()
    {
        await using var cluster = new HostCluster(3, engine => _add(engine));
        _add = static engine => engine.AddGroup<LeakyJar>("jar");
        await cluster.StartAsync(1);
        _add = static engine => engine.AddGroup<Jar>("jar");
        await cluster.StartAllAsync();
        _ = await cluster.Group<LeakyJar>().AddAsync(10);
        await UntilPausedAsync(cluster, 1);
        Assert.Equal(10, (await cluster.Group<Jar>(2).CountAsync()).Value);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Concurrent_commands_share_their_confirmations(bool isByzantine)
    {
        const int Callers = 64, Rounds = 10;
        await using Deployment service = await Deployment.StartAsync<OldChange>(StateKind.Memory, isByzantine, new());
        await service.ExpectAsync(0);
        await service.DeployAsync<Change>(new(), 3);
        await service.ExpectAsync(0);

        ulong before = service[1].Frontiers.Committed;
        await Task.WhenAll(Enumerable.Range(0, Callers).Select(async caller =>
        {
            for (int round = 0; round < Rounds; round++)
            {
                _ = await service.SendAsync((uint)(caller % 3) + 1, new Deposit(1));
            }
        }));
        await service.ExpectAsync(Callers * Rounds);
        Assert.InRange((int)(service[1].Frontiers.Committed - before), Callers * Rounds, Callers * Rounds * 3 / 2);
    }

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_command_without_a_reply_is_checked_right_after_a_crash(int replicas)
    {
        await using HostCluster cluster = await StartAsync(replicas);
        _ = await HostCluster.CommitAsync(key => cluster.Group<Jar>().AddAsync(10, key));
        await Task.WhenAll(Enumerable.Range(1, replicas).Select(cluster.StopAsync));

        _add = static engine => engine.AddGroup<LeakyJar>("jar");
        await Task.WhenAll(Enumerable.Range(1, replicas).Select(cluster.StartAsync));
        await UntilPausedAsync(cluster, 1);
        await Task.WhenAll(Enumerable.Range(1, replicas).Select(cluster.StopAsync));

        _add = static engine => engine.AddGroup<Jar>("jar");
        await cluster.StartAllAsync();
        Assert.Equal(10, (await cluster.Group<Jar>().CountAsync()).Value);
    }

    [SimulatedFact]
    public async Task A_new_field_and_a_large_one_do_not_hide_a_changed_command_in_a_rollout()
    {
        await using HostCluster cluster = await StartAsync(3);
        _ = await HostCluster.CommitAsync(key => cluster.Group<Jar>().WrapAsync(key));
        await cluster.StopAsync(3);
        _add = static engine => engine.AddGroup<LeakyJar>("jar");
        await cluster.StartAllAsync();

        _ = await HostCluster.CommitAsync(key => cluster.Group<Jar>().AddAsync(10, key));
        await UntilPausedAsync(cluster, 3);
    }

    [SimulatedFact]
    public async Task Peers_that_have_restarted_from_snapshots_still_tell_a_member_what_it_missed()
    {
        await using HostCluster cluster = await StartAsync(3, closeTimeout: "5s");
        await cluster.StopAsync(3);
        _ = await HostCluster.CommitAsync(key => cluster.Group<Jar>().AddAsync(10, key));
        await Ambient.Delay(500);
        await Task.WhenAll(cluster.StopAsync(1), cluster.StopAsync(2));
        _add = static engine => engine.AddGroup<LeakyJar>("jar");
        await Task.WhenAll(cluster.StartAsync(1), cluster.StartAsync(2));
        await cluster.UntilAsync(1, "ready", HealthStatus.Degraded);

        await cluster.StartAsync(3);
        await UntilPausedAsync(cluster, 3);
    }

    [SimulatedFact]
    public async Task A_skip_does_not_discard_what_a_fixed_release_has_acknowledged()
    {
        await using Deployment service = await Deployment.StartAsync<OldChange>(StateKind.Memory, false, new());
        await service.ExpectAsync(0);
        await service.DeployAsync<Change>(new() { Unlucky = 99 }, 3);
        await service.ExpectAsync(0);
        Task<CommandResult<string>> sent = service.SendAsync(3, new Deposit(Release.Poison));
        string token = Regex.Match(await service.FaultAsync(1, 2), "[0-9]+-[0-9a-f]{8}").Value;
        await service.DeployAsync<Change>(new() { Unlucky = 99 }, 2);
        Assert.Equal("13", (await sent).Reply);

        await service.DeployAsync<OldChange>(new() { Skips = token }, 1);
        await service.UntilPausedAsync(1);
    }

    [SimulatedFact]
    public async Task A_reply_may_gain_a_member_in_a_replay_and_in_a_rollout()
    {
        await using HostCluster cluster = await StartAsync(3);
        _ = await HostCluster.CommitAsync(key => cluster.Group<Jar>().TakeAsync(key));
        await cluster.StopAsync(1);

        _add = static engine => engine.AddGroup<LabelledJar>("jar");
        await cluster.StartAllAsync();
        IGroup<LabelledJar> jar = cluster.Group<LabelledJar>();
        Assert.Equal(new(-2, "jam"), (await HostCluster.CommitAsync(key => jar.TakeAsync(key))).Reply);
    }

    [SimulatedFact]
    public async Task A_restart_does_not_hide_that_a_database_has_another_result()
    {
        await using var cluster = new HostCluster(3, engine => _add(engine));
        _add = engine => Inject(engine.AddGroup<OldSqlAccount>("jar"), new());
        await cluster.StartAllAsync();
        await cluster.StopAsync(3);
        _add = engine => Inject(engine.AddGroup<SqlAccount>("jar"), WithFee);
        await cluster.StartAllAsync();
        _ = await HostCluster.CommitAsync(key => cluster.Group<OldSqlAccount>().PayInAsync(10, key));
        await UntilPausedAsync(cluster, 3);
        await cluster.StopAsync(3);

        _add = engine => Inject(engine.AddGroup<OldSqlAccount>("jar"), new());
        await cluster.StartAsync(3);
        QueryResult<long> read = default;
        await UntilAsync(async () =>
            (read = await cluster.Group<OldSqlAccount>(3).QueryAsync(static it => it.Balance, Read.Local)).IsGranted);
        Assert.Equal(10, read.Value);

        void Inject(CoreEngineBuilder engine, Release release) => engine.Services.AddSingleton(release).AddSingleton(
            all => Path.Combine(cluster.Root, $"{all.GetRequiredService<IConfiguration>()["CoreEngine:Replica"]}.db"));
    }

    private static RefusalCode RefusalOf(StateKind kind) =>
        kind == StateKind.Sqlite ? RefusalCode.GroupFaulted : RefusalCode.ReplicaPaused;

    private static Task UntilPausedAsync(HostCluster cluster, int replica) =>
        UntilAsync(async () => await cluster.CheckAsync(replica, "ready") is { Status: HealthStatus.Unhealthy } it
            && it.Description!.Contains("gave another result", StringComparison.Ordinal));

    /// <summary>A close timeout of zero leaves the log to be replayed, as a crash does.</summary>
    private async Task<HostCluster> StartAsync(int replicas, string closeTimeout = "0")
    {
        var cluster = new HostCluster(replicas, engine => _add(engine));
        cluster.Settings["CloseTimeout"] = closeTimeout;
        await cluster.StartAllAsync();
        return cluster;
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Jar
    {
        private int _coins;

        public string Paper { get; private set; } = "";

        [Command]
        public void Add(int coins) => _coins += coins;

        [Command]
        public void Wrap() => Paper = new('.', 500_000);

        [Command]
        public Receipt Take() => new(--_coins);

        [Query]
        public int Count() => _coins;

        internal sealed record Receipt(int Left);
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class LeakyJar
    {
        private readonly int _leak = 1;
        private int _coins;

        public string Paper { get; private set; } = "";

        [Command]
        public void Add(int coins) => _coins += coins - _leak;

        [Command]
        public void Wrap() => Paper = new('.', 500_000);
    }

    /// <summary>Its command fills a new field, so only the replies could be compared.</summary>
    [Replicated(Deterministic = true)]
    internal sealed partial class LabelledJar
    {
        private int _coins;

        public string? Label { get; private set; }

        [Command]
        public Receipt Take() => new(--_coins, Label = "jam");

        internal sealed record Receipt(int Left, string? Label = null);
    }
}
