using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Outbox;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests.Releases;

/// <summary>Goal: one restart with what a message says gets past bad commands, and loses nothing acknowledged. Method:
/// a till fails at negative amounts. The end of a process is staged with the marker file as the command saw it.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "xunit calls DisposeAsync")]
public sealed partial class PoisonTests : IAsyncLifetime
{
    private HostCluster _cluster = null!;
    private Action<CoreEngineBuilder> _add = static engine => engine.AddGroup<Till>("till");
    private Action<string> _fail = static _ => throw new InvalidOperationException("poison");
    private int _replicas;
    private int _version;
    private long _bad = -1;

    private IEnumerable<int> All => Enumerable.Range(1, _replicas);

    private IGroup<Till> First => _cluster.Group<Till>();

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public ValueTask DisposeAsync() => _cluster?.DisposeAsync() ?? ValueTask.CompletedTask;

    [SimulatedTheory]
    [InlineData(StateKind.Memory, false)]
    [InlineData(StateKind.Memory, true)]
    [InlineData(StateKind.Outbox, false)]
    [InlineData(StateKind.Sqlite, false)]
    [InlineData(StateKind.Sqlite, true)]
    public async Task One_token_gets_past_bad_commands_that_were_committed_together(StateKind kind, bool isByzantine)
    {
        await using Deployment service = await Deployment.StartAsync<Change>(kind, isByzantine, new());
        Assert.Equal("5", (await service.SendAsync(1, new Deposit(5))).Reply);
        Guid[] requests = [.. Enumerable.Range(0, 5).Select(static _ => Guid.NewGuid())];
        _ = await Task.WhenAll(requests.Select(it => service.SendAsync(1, new Deposit(Release.Poison), it)));

        string token = TokensIn(await service.FaultAsync(1))[0];
        await service.DeployAsync<Change>(new() { Skips = token }, service.Replicas);
        Assert.Equal("6", (await service.SendAsync(2, new Deposit(1))).Reply);
        foreach (Guid request in requests)
        {
            var retry = await service.SendAsync(2, new Deposit(Release.Poison), request);
            Assert.Equal(CommandStatus.Rejected, retry.Status);
        }

        await service.DeployAsync<Change>(new(), service.Replicas);
        await service.ExpectAsync(6);
    }

    [SimulatedFact]
    public async Task The_second_token_keeps_the_commands_behind_and_the_first_then_has_no_effect()
    {
        await StartAsync(1);
        _ = await Task.WhenAll(First.AddAsync(-1).AsTask(), First.AddAsync(2).AsTask());
        string[] tokens = TokensIn(await FaultAsync());

        // A restart without a token must not make the advice more cautious.
        await RestartAsync();
        Assert.Equal(tokens, TokensIn(await FaultAsync()));
        await RestartAsync(tokens[1]);
        await ExpectAsync(3);
        await RestartAsync(tokens[0]);
        await ExpectAsync(3);
    }

    [SimulatedFact]
    public async Task A_replay_that_throws_offers_no_token_for_what_was_acknowledged()
    {
        await StartAsync(1);
        _bad = 1;
        await RestartAsync();
        Assert.Matches("go back to the release", await FaultAsync());

        // As after a power loss: nothing shows how far the replica had come.
        await _cluster.StopAsync(1);
        File.Delete(MarkerIn(_cluster.DirectoryOf(1)));
        await _cluster.StartAsync(1);
        Assert.Single(TokensIn(await FaultAsync()));
        await RestartAsync();
        Assert.Matches("even if an earlier run acknowledged it", await FaultAsync());
    }

    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_command_that_ends_the_process_twice_is_named_and_not_run(bool isSkipped)
    {
        await StartAsync(1);
        byte[]? marker = null;
        _fail = directory =>
        {
            marker = ReadMarker(directory);
            throw new InvalidOperationException("ended");
        };
        _ = await First.AddAsync(-1);
        for (int end = 0; end < 2; end++)
        {
            Assert.Matches("threw at index", await FaultAsync());
            await _cluster.StopAsync(1);
            WriteMarker(_cluster.DirectoryOf(1), marker!);
            marker = null;
            await _cluster.StartAsync(1);
        }

        string fault = await FaultAsync();
        Assert.Matches("the process has ended in this entry", fault);
        Assert.Null(marker);

        _fail = static _ => { };
        await RestartAsync(isSkipped ? TokensIn(fault)[0] : null);
        await ExpectAsync(isSkipped ? 1 : 0);
    }

    [Fact]
    public async Task A_stall_names_a_token_with_which_a_restart_leaves_the_endless_command_behind()
    {
        using var end = new ManualResetEventSlim();
        var rules = new Rules(0, -1, end.Wait);
        await using InMemoryCluster cluster =
            await InMemoryCluster.StartAsync(1, static options => options with { CloseTimeout = TimeSpan.Zero });
        try
        {
            IGroup<Till> till = (await cluster[1].OpenGroupAsync("till", new Till(rules), new())).As<Till>();
            _ = await HostCluster.CommitAsync(key => till.AddAsync(1, key));
            var endless = till.AddAsync(-1).AsTask();
            string[] tokens = [];
            await UntilAsync(() => (tokens = TokensIn($"{till.Group.ExplainProgress()}")) is not []);

            Engine engine = await cluster.RestartAsync(1);
            Assert.Equal(CommandStatus.Unknown, (await endless).Status);
            till = (await engine.OpenGroupAsync("till", new Till(rules), new() { SkipCommands = [tokens[0]] }))
                .As<Till>();
            _ = await HostCluster.CommitAsync(key => till.AddAsync(2, key));
            Assert.Equal(3, (await till.TotalAsync()).Value);
        }
        finally
        {
            end.Set();
        }
    }

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task The_advice_for_a_failed_rise_keeps_the_version_from_rising_again(int replicas)
    {
        await StartAsync(replicas);
        _version = 1;
        await RestartAsync();
        string fault = await FaultAsync();
        Assert.Matches("Groups:till:MaxApplicationVersion to 0 and add", fault);

        _cluster.Settings["Groups:till:MaxApplicationVersion"] = "0";
        await RestartAsync(Assert.Single(TokensIn(fault)));
        await Ambient.Delay(5000);
        await ExpectAsync(1);
    }

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_skipped_alarm_is_suspended_until_another_release_runs(int replicas)
    {
        await StartAsync(replicas);
        _ = await First.ScheduleAsync();
        await RestartAsync(TokensIn(await FaultAsync())[0]);
        for (int start = 0; start < 2; start++)
        {
            await UntilAsync(() => All.SelectMany(it => _cluster.Group<Till>(it).Group.Problems).Any(IsSuspension));
            await ExpectAsync(1);
            await UntilAsync(async () => (await First.Group.SnapshotAsync()).IsTaken);
            await RestartAsync();
        }

        await ExpectResumedAsync(101);
    }

    [SimulatedTheory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task An_alarm_that_fails_during_a_deployment_is_suspended_in_both_releases(int restarted)
    {
        await StartAsync(3);
        _cluster.Settings["Groups:till:MaxApplicationVersion"] = "0";
        await _cluster.StopAsync(1);
        _version = 1;
        await _cluster.StartAsync(1);
        _ = await HostCluster.CommitAsync(key => First.ScheduleAsync(key));
        string token = TokensIn(await FaultAsync())[0];

        _version = restarted;
        await RestartAsync(token);
        await ExpectSuspendedAsync("Charge");
        _version = 1 - restarted;
        await RestartAsync();
        await ExpectSuspendedAsync("Charge");
        await ExpectResumedAsync(101);
    }

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task An_alarm_stays_suspended_in_a_release_that_was_meant_to_fix_it(int replicas)
    {
        await StartAsync(replicas);
        _ = await First.ScheduleAsync();
        _ = await FaultAsync();
        (_version, _cluster.Settings["Groups:till:MaxApplicationVersion"]) = (1, "0");
        await RestartAsync();

        await RestartAsync(TokensIn(await FaultAsync())[0]);
        await ExpectSuspendedAsync("Charge");
        await ExpectResumedAsync(101);
    }

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_sound_alarm_that_is_due_with_a_bad_one_still_runs(int replicas)
    {
        await StartAsync(replicas);
        _ = await First.ScheduleBothAsync(isBillSound: true);
        await RestartAsync(TokensIn(await FaultAsync())[0]);
        await Ambient.Delay(5000);
        await ExpectAsync(1001);
    }

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task Each_bad_alarm_gets_a_token_and_a_suspension_of_its_own(int replicas)
    {
        await StartAsync(replicas);
        _ = await First.ScheduleBothAsync(isBillSound: false);
        await RestartAsync(TokensIn(await FaultAsync())[0]);
        await RestartAsync(TokensIn(await FaultAsync())[0]);
        await ExpectSuspendedAsync("Charge", "Bill");
        await ExpectResumedAsync(1101);
    }

    [SimulatedFact]
    public async Task An_alarm_of_an_outbox_is_suspended_too()
    {
        _add = static engine => engine.AddGroup<Reminders>("till");
        await CreateAsync(1);
        _ = await _cluster.Group<Reminders>().ScheduleAsync();
        await RestartAsync(TokensIn((await _cluster.Group<Reminders>().Group.Stopped)!.Reason)[0]);
        await UntilAsync(() => _cluster.Group<Reminders>().Group.Problems.Any(IsSuspension));
    }

    private static bool IsSuspension(string problem) =>
        problem.Contains("'Charge'", StringComparison.Ordinal)
        && problem.Contains("suspended", StringComparison.Ordinal);

    private static string[] TokensIn(string text) => [.. Token().Matches(text).Select(static it => it.Value)];

    private static string MarkerIn(string directory) => Directory.GetFiles(directory, "command-*.mark").Single();

    private static byte[] ReadMarker(string directory) => File.ReadAllBytes(MarkerIn(directory));

    private static void WriteMarker(string directory, byte[] bytes) => File.WriteAllBytes(MarkerIn(directory), bytes);

    [GeneratedRegex(@"\b\d+-[0-9a-f]{8}\b")]
    private static partial Regex Token();

    private Task CreateAsync(int replicas)
    {
        _replicas = replicas;
        _cluster = new(replicas, engine =>
        {
            engine.Services.AddSingleton(services => new Rules(
                _version, _bad, () => _fail(services.GetRequiredService<EngineOptions>().Directory)));
            _add(engine);
        });
        return _cluster.StartAllAsync();
    }

    private async Task StartAsync(int replicas)
    {
        await CreateAsync(replicas);
        _ = await HostCluster.CommitAsync(key => First.AddAsync(1, key));
    }

    private async Task RestartAsync(string? token = null)
    {
        await Task.WhenAll(All.Select(_cluster.StopAsync));
        _cluster.Settings["Groups:till:SkipCommands:0"] = token;
        await Task.WhenAll(All.Select(_cluster.StartAsync));
    }

    private async Task<string> FaultAsync() =>
        (await await Task.WhenAny(All.Select(it => _cluster.Group<Till>(it).Group.Stopped)))!.Reason;

    private async Task ExpectAsync(long total)
    {
        foreach (IGroup<Till> till in All.Select(_cluster.Group<Till>))
        {
            await UntilAsync(async () => till.Group.Fault is not null || (await till.TotalAsync()).IsGranted);
            Assert.Null(till.Group.Fault?.Reason);
            Assert.Equal(total, (await till.TotalAsync()).Value);
        }
    }

    private async Task ExpectSuspendedAsync(params string[] alarms)
    {
        await Ambient.Delay(30_000);
        await ExpectAsync(1);
        string problems = string.Join('\n', All.SelectMany(it => _cluster.Group<Till>(it).Group.Problems));
        Assert.All(alarms, alarm => Assert.Matches($"'{alarm}'[^;]*suspended", problems));
    }

    private async Task ExpectResumedAsync(long total)
    {
        (_version, _fail) = (2, static _ => { });
        await RestartAsync();
        await Ambient.Delay(60_000);
        await ExpectAsync(total);
    }

    internal sealed record Rules(int Version, long Bad, Action Fail);

    [Replicated(Deterministic = true)]
    internal sealed partial class Till([NotStored] Rules rules)
    {
        private long _total;
        private DateTimeOffset? _due;
        private DateTimeOffset? _billDue;
        private bool _isBillSound;

        protected override int ApplicationVersion => rules.Version;

        [Command]
        public void Add(long amount)
        {
            _total += amount;
            if (amount == rules.Bad)
            {
                rules.Fail();
            }
        }

        [Command]
        public void Schedule(CommandContext context) => _due = context.Time.AddSeconds(1);

        [Command]
        public void ScheduleBoth(bool isBillSound, CommandContext context) =>
            (_due, _billDue, _isBillSound) = (context.Time.AddSeconds(1), context.Time.AddSeconds(1), isBillSound);

        [Query]
        public long Total() => _total;

        protected override void OnVersionRaised(int previousVersion, CommandContext context) => rules.Fail();

        [Alarm(nameof(_due))]
        private void Charge()
        {
            (_total, _due) = (_total + 100, null);
            rules.Fail();
        }

        [Alarm(nameof(_billDue))]
        private void Bill()
        {
            (_total, _billDue) = (_total + 1000, null);
            if (!_isBillSound)
            {
                rules.Fail();
            }
        }
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Reminders : ReplicatedOutbox
    {
        private DateTimeOffset? _due;

        [Command]
        public void Schedule(CommandContext context) => _due = context.Time.AddSeconds(1);

        [Alarm(nameof(_due))]
        private void Charge() => throw new InvalidOperationException($"poison at {_due}");
    }
}
