using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Generated;
using CoreEngine.Model;
using CoreEngine.Typed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Hosting.Tests.Releases;

/// <summary>Goal: a restart or a deployment does not silently change what was acknowledged. Method: restart hosts with
/// another setting, enum or serializer. A close timeout of zero leaves the log to be replayed, as a crash does.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "xunit calls DisposeAsync")]
public sealed partial class ReplayTests : IAsyncLifetime
{
    private const string LogBytes = "Groups:course:Snapshots:LogBytes";

    private HostCluster _cluster = null!;
    private Action<CoreEngineBuilder> _add = static engine => engine.AddGroup<Course>("course");
    private Rules _rules = new(Places: 4);

    public enum Status
    {
        Placed,
        Shipped,
    }

    public enum Renumbered
    {
        Placed,
        Cancelled,
        Shipped,
    }

    [JsonConverter(typeof(JsonStringEnumConverter<Named>))]
    public enum Named
    {
        Placed,
        Cancelled,
        Shipped,
    }

    public enum Extended
    {
        Ordered = 0,
        Cancelled = 2,
        Shipped = 1,
    }

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_replay_that_differs_serves_nothing_until_the_setting_is_restored(int replicas)
    {
        await BookAsync(replicas);
        for (int restart = 0; restart < 2; restart++)
        {
            await RestartAllAsync(replicas, _rules with { Places = 2 });
            await ExpectPausedAsync();
            await Ambient.Delay(3000);
            IGroup<Course> course = _cluster.Group<Course>();
            Assert.False((await course.QueryAsync(static it => it.State.Count, Read.Local)).IsGranted);
            Assert.Equal(RefusalCode.ReplicaPaused, (await course.EnrolAsync("x")).Receipt.Refusal.Code);
        }

        await RestartAllAsync(replicas, _rules with { Places = 4 });
        await ExpectHealthyAsync(4);
    }

    [SimulatedFact]
    public async Task Two_replicas_whose_replay_differs_take_the_state_of_the_third()
    {
        await BookAsync(3);
        await Task.WhenAll(_cluster.StopAsync(1), _cluster.StopAsync(2));
        _rules = _rules with { Places = 2 };
        await _cluster.StartAllAsync();
        await ExpectHealthyAsync(4);
        Assert.Equal((2, 0), (CountLogged("was rebuilt"), CountLogged("diverged")));
    }

    [SimulatedFact]
    public async Task A_replica_that_was_healed_acknowledges_nothing_else_with_its_wrong_setting()
    {
        _rules = new(Places: 5);
        await BookAsync(3);
        await _cluster.StopAsync(1);
        _rules = new(Places: 2);
        await _cluster.StartAllAsync();
        Assert.NotEqual(CommandStatus.Applied, (await _cluster.Group<Course>().EnrolAsync("eve")).Status);
        await ExpectPausedAsync(1, "another result here than on replica");
        Assert.Equal(5, (await _cluster.Group<Course>(2).QueryAsync(static it => it.State.Count)).Value);
    }

    [SimulatedFact]
    public async Task A_replica_that_had_not_run_a_command_does_not_pass_for_a_sound_source()
    {
        await StartAsync(3);
        await _cluster.StopAsync(3);
        await EnrolFourAsync();
        await Task.WhenAll(_cluster.StopAsync(1), _cluster.StopAsync(2));
        _rules = _rules with { Places = 2 };
        await Task.WhenAll(_cluster.StartAsync(1), _cluster.StartAsync(3));
        await ExpectPausedAsync(3, "another result here than on replica 1");

        await Task.WhenAll(_cluster.StopAsync(1), _cluster.StopAsync(3));
        _rules = _rules with { Places = 4 };
        await _cluster.StartAllAsync();
        await ExpectHealthyAsync(4);
    }

    [SimulatedFact]
    public async Task The_last_comparison_covers_commands_that_have_left_the_window()
    {
        await StartAsync(1);
        await EnrolFourAsync();
        await Task.WhenAll(Enumerable.Range(0, 3000).Select(_ => _cluster.Group<Course>().EnrolAsync("ann").AsTask()));
        await Ambient.Delay(6000);
        await RestartAllAsync(1, _rules with { Places = 2 });
        await ExpectPausedAsync();
    }

    /// <summary>Runs in real time, because it blocks the worker that hashes the state.</summary>
    [Fact]
    public async Task Nothing_is_served_or_made_final_during_the_check_of_a_replay()
    {
        _add = static engine => engine.AddGroup<Hall>("course");
        await StartAsync(1);
        Receipt opened = (await HostCluster.CommitAsync(key => _cluster.Group<Hall>().OpenAsync(key))).Receipt;
        string record = Directory.GetFiles(_cluster.DirectoryOf(1), "state-*.hash").Single();
        await UntilAsync(() => ComparedAt(record) > opened.Coordinate.Index);

        _cluster.Settings["CloseTimeout"] = "20s";
        _cluster.Settings.Remove(LogBytes);
        await _cluster.StopAsync(1);
        _rules = _rules with { Places = Hall.Blocking };
        await _cluster.StartAsync(1);
        Assert.Equal(HealthStatus.Unhealthy, (await _cluster.CheckAsync(1, "ready")).Status);
        Task stop = _cluster.StopAsync(1);
        await Ambient.Delay(500);
        Hall.Released.Set();
        await stop;

        await _cluster.StartAsync(1);
        await ExpectPausedAsync();

        static ulong ComparedAt(string path)
        {
            using var file = new BinaryReader(File.Open(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite));
            return file.ReadUInt64();
        }
    }

    [SimulatedFact]
    public async Task Deleting_the_record_accepts_a_replay_that_differed()
    {
        await BookAsync(1);
        await RestartAllAsync(1, _rules with { Places = 2 });
        string record = Directory.GetFiles(_cluster.DirectoryOf(1), "state-*.hash").Single();
        await ExpectPausedAsync(1, $"delete {record} and restart");
        await _cluster.StopAsync(1);
        File.Delete(record);
        await _cluster.StartAsync(1);
        await ExpectHealthyAsync(2);

        await RestartAllAsync(1, _rules);
        await ExpectHealthyAsync(2);
    }

    [SimulatedFact]
    public async Task An_idle_group_with_a_small_state_has_nothing_to_replay_after_a_crash()
    {
        await StartAsync(1, takesSnapshots: true);
        await EnrolFourAsync();
        await Ambient.Delay(6000);
        await RestartAllAsync(1, _rules with { Places = 2 });
        await ExpectHealthyAsync(4);
    }

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task An_orderly_stop_leaves_nothing_to_replay(int replicas)
    {
        await BookAsync(replicas, closeTimeout: "5s");
        await RestartAllAsync(replicas, _rules with { Places = 2 });
        await ExpectHealthyAsync(4);
    }

    [SimulatedFact]
    public async Task An_orderly_stop_takes_no_snapshot_that_the_previous_release_would_refuse()
    {
        await BookAsync(1, closeTimeout: "5s");
        _add = static engine => engine.AddGroup<MigratedCourse>("course");
        await RestartAllAsync(1, _rules with { Places = 5 });
        _ = await HostCluster.CommitAsync(key => _cluster.Group<MigratedCourse>().EnrolAsync("eve", key));

        _add = static engine => engine.AddGroup<Course>("course");
        await RestartAllAsync(1, _rules);
        await ExpectHealthyAsync(5);
        Assert.Equal(1, CountLogged("without a snapshot, because the previous release"));
    }

    [SimulatedFact]
    public async Task A_small_state_gets_its_snapshot_after_many_bytes_of_commands()
    {
        await BookAsync(1, closeTimeout: "500ms");
        for (int count = 0; count < 14; count++)
        {
            _ = await EnrolAsync(new string('x', 400_000));
        }

        await Ambient.Delay(6000);
        await RestartAllAsync(1, _rules with { Places = 2 });
        await ExpectHealthyAsync(4);
        Assert.Equal(0, CountLogged("without a snapshot"));
    }

    [SimulatedFact]
    public async Task A_stop_that_times_out_before_its_snapshot_says_so()
    {
        await BookAsync(1, closeTimeout: "00:00:00.0001");
        await _cluster.StopAsync(1);
        Assert.Equal(1, CountLogged("without a snapshot, because CloseTimeout has passed"));
    }

    [SimulatedTheory]
    [InlineData(0)]
    [InlineData(44)]
    [InlineData(100)]
    public async Task A_corrupt_record_is_logged_and_replaced(int length)
    {
        await BookAsync(1);
        await _cluster.StopAsync(1);
        Overwrite(Directory.GetFiles(_cluster.DirectoryOf(1), "state-*.hash").Single());
        await _cluster.StartAllAsync();
        await ExpectHealthyAsync(4);

        await RestartAllAsync(1, _rules with { Places = 2 });
        await ExpectPausedAsync();
        Assert.Equal(1, CountLogged(".hash is corrupt"));

        void Overwrite(string path) => File.WriteAllBytes(path, new byte[length]);
    }

    [SimulatedFact]
    public async Task A_replay_whose_hash_has_another_format_is_logged_as_unchecked()
    {
        await BookAsync(1);
        await RestartAllAsync(1, _rules);
        await ExpectHealthyAsync(4);
        Assert.Equal(0, CountLogged("is not checked"));

        _add = static engine => engine.AddGroup<MigratedCourse>("course");
        await RestartAllAsync(1, _rules);
        await Ambient.Delay(3000);
        Assert.Equal(1, CountLogged("is not checked"));
    }

    [SimulatedFact]
    public async Task A_serializer_of_the_application_is_rolled_in_without_stopping_a_replica()
    {
        await BookAsync(3);
        _add = static engine => engine.AddGroup<OwnCourse>("course");
        await _cluster.StopAsync(1);
        await _cluster.StartAsync(1);
        await Ambient.Delay(10_000);
        Assert.Equal(4, (await _cluster.Group<OwnCourse>().QueryAsync(static it => it.State.Count)).Value);
        Assert.Equal(HealthStatus.Healthy, (await _cluster.CheckAsync(1, "ready")).Status);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_renumbered_enum_is_refused_and_explicit_numbers_are_read(bool hasSnapshot)
    {
        _add = static engine => engine.AddGroup<StatusOrder>("course");
        await StartAsync(1);
        _ = await HostCluster.CommitAsync(key => _cluster.Group<StatusOrder>().SetAsync(Status.Shipped, key));
        Assert.True(!hasSnapshot || (await _cluster.Group<StatusOrder>().Group.SnapshotAsync()).IsTaken);

        await ExpectRefusedAsync<RenumberedOrder>("'Shipped = 1'");
        await ExpectRefusedAsync<NamedOrder>(hasSnapshot ? "'Shipped = 1'" : "stored as a number");

        _add = static engine => engine.AddGroup<ExtendedOrder>("course");
        await RestartAllAsync(1, _rules);
        IGroup<ExtendedOrder> order = _cluster.Group<ExtendedOrder>();
        Assert.Equal(Extended.Shipped, (await order.QueryAsync(static it => it.State)).Value);
    }

    [SimulatedFact]
    public async Task Raw_bytes_are_refused_if_a_member_would_be_lost_here_or_at_a_peer()
    {
        _add = static engine => engine.AddGroup<Guests>("course");
        await StartAsync(3);
        _ = await HostCluster.CommitAsync(key => _cluster.Group<Guests>().GreetAsync("a", key));
        Receipt unknown = await _cluster.Group<Guests>().Group.ProposeAsync("""{"Name":"a","Note":"x"}"""u8.ToArray());
        Assert.Equal(RefusalCode.NotSerializable, unknown.Refusal.Code);

        await _cluster.DisposeAsync();
        _add = static engine => engine.AddGroup<StatusOrder>("course");
        await StartAsync(3);
        _ = await HostCluster.CommitAsync(key => _cluster.Group<StatusOrder>().SetAsync(Status.Placed, key));
        _add = static engine => engine.AddGroup<ExtendedOrder>("course");
        await _cluster.StopAsync(1);
        await _cluster.StartAllAsync();
        _ = await HostCluster.CommitAsync(key => _cluster.Group<ExtendedOrder>().SetAsync(Extended.Shipped, key));
        Group upgraded = _cluster.Group<ExtendedOrder>().Group;
        Assert.Equal(RefusalCode.NotDeployed, (await upgraded.ProposeAsync("2"u8.ToArray())).Refusal.Code);
        Assert.Equal(Outcome.Committed, (await upgraded.ProposeAsync("0"u8.ToArray())).Outcome);
    }

    private async Task StartAsync(int replicas, string closeTimeout = "0", bool takesSnapshots = false)
    {
        _cluster = new HostCluster(replicas, engine =>
        {
            _ = engine.Services.AddSingleton(_rules);
            _add(engine);
        });
        _cluster.Settings["CloseTimeout"] = closeTimeout;
        _cluster.Settings[LogBytes] = takesSnapshots || closeTimeout != "0" ? null : "0";
        await _cluster.StartAllAsync();
    }

    /// <summary>Waits until the group has compared its state, which an idle one does after five seconds.</summary>
    private async Task BookAsync(int replicas, string closeTimeout = "0")
    {
        await StartAsync(replicas, closeTimeout);
        await EnrolFourAsync();
        await Ambient.Delay(closeTimeout == "0" ? 6000 : 500);
    }

    private async Task EnrolFourAsync()
    {
        foreach (string name in (string[])["ann", "bob", "cy", "dee"])
        {
            Assert.Equal("booked", (await EnrolAsync(name)).Reply);
        }
    }

    private Task ExpectPausedAsync(int replica = 1, string reason = "gave another result at index") =>
        UntilAsync(async () => await _cluster.CheckAsync(replica, "ready") is { Status: HealthStatus.Unhealthy } it
            && it.Description!.Contains(reason, StringComparison.Ordinal));

    private Task<CommandResult<string>> EnrolAsync(string name) =>
        HostCluster.CommitAsync(key => _cluster.Group<Course>().EnrolAsync(name, key));

    private async Task RestartAllAsync(int replicas, Rules rules)
    {
        await Task.WhenAll(Enumerable.Range(1, replicas).Select(_cluster.StopAsync));
        _rules = rules;
        await Task.WhenAll(Enumerable.Range(1, replicas).Select(_cluster.StartAsync));
        await UntilAsync(async () => await _cluster.CheckAsync(1, "ready") is var it
            && (it.Status != HealthStatus.Unhealthy || it.Description!.Contains("paused", StringComparison.Ordinal)));
    }

    private async Task ExpectHealthyAsync(int bookings)
    {
        await _cluster.UntilAsync(1, "ready", HealthStatus.Healthy);
        await Ambient.Delay(3000);
        Assert.Equal(bookings, (await _cluster.Group<Course>().QueryAsync(static it => it.State.Count)).Value);
        Assert.Equal(HealthStatus.Healthy, (await _cluster.CheckAsync(1, "ready")).Status);
    }

    private async Task ExpectRefusedAsync<T>(string remedy)
        where T : class, IStateMachine
    {
        _add = static engine => engine.AddGroup<T>("course");
        await _cluster.StopAsync(1);
        await _cluster.StartAsync(1);
        await UntilAsync(async () => await _cluster.CheckAsync(1, "ready") is { Status: HealthStatus.Unhealthy } it
            && it.Description!.Contains(remedy, StringComparison.Ordinal));
    }

    private int CountLogged(string text) => _cluster.Log.Count(line => line.Contains(text, StringComparison.Ordinal));

    internal sealed record Rules(int Places);

    /// <summary>It stores bare values, which <see cref="OwnCourse"/> reads too.</summary>
    internal abstract class Enrolment([NotStored] Rules rules) : ReplicatedClass
    {
        [StoredAs("")]
        public List<string> State { get; } = [];

        [Command, StoredAs("")]
        public string Enrol([StoredAs("")] string name)
        {
            State.AddRange(State.Count < rules.Places ? [name] : []);
            return State.Contains(name) ? "booked" : "full";
        }
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Course(Rules rules) : Enrolment(rules);

    [Replicated(Deterministic = true)]
    internal sealed partial class MigratedCourse(Rules rules) : Enrolment(rules)
    {
        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations => [static state => state];
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Hall([NotStored] Rules rules)
    {
        internal const int Blocking = 99;

        internal static ManualResetEventSlim Released { get; } = new();

        public string Plan { get; private set; } = "";

        /// <summary>The field is too large to be hashed after each command.</summary>
        [Command]
        public void Open() => Plan = new('.', 150_000 + rules.Places);

        private protected override IComparableState? CaptureComparable() =>
            rules.Places == Blocking ? new Blocked(base.CaptureComparable()!) : base.CaptureComparable();

        private sealed class Blocked(IComparableState state) : IComparableState
        {
            public ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken) =>
                state.WriteAsync(writer, cancellationToken);

            public StateSummary Hash(CancellationToken cancellationToken)
            {
                _ = Released.Wait(30_000, CancellationToken.None);
                return state.Hash(cancellationToken);
            }
        }
    }

    [Replicated(Deterministic = true, KeepsJsonFormat = true)]
    internal sealed partial class StatusOrder
    {
        public Status State { get; private set; }

        [Command, StoredAs("")]
        public void Set([StoredAs("")] Status status) => State = status;
    }

    [Replicated(Deterministic = true, KeepsJsonFormat = true)]
    internal sealed partial class RenumberedOrder
    {
        public Renumbered State { get; private set; }

        [Command, StoredAs("")]
        public void Set([StoredAs("")] Renumbered status) => State = status;
    }

    [Replicated(Deterministic = true, KeepsJsonFormat = true)]
    internal sealed partial class NamedOrder
    {
        public Named State { get; private set; }

        /// <summary>This release also brings a migration that converts no number.</summary>
        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations => [static old => old];

        [Command, StoredAs("")]
        public void Set([StoredAs("")] Named status) => State = status;
    }

    [Replicated(Deterministic = true, KeepsJsonFormat = true)]
    internal sealed partial class ExtendedOrder
    {
        public Extended State { get; private set; }

        [Command, StoredAs("")]
        public void Set([StoredAs("")] Extended status) => State = status;
    }

    [Replicated(Deterministic = true, KeepsJsonFormat = true)]
    internal sealed partial class Guests
    {
        [Command, StoredAs("")]
        public string Greet(string name) => name;
    }

    private sealed class OwnCourse() : PlainMachine<List<string>, string, string>([])
    {
        protected override string Apply(string command, CommandContext context)
        {
            State.Add(command);
            return "booked";
        }
    }
}
