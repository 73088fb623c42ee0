using System;
using System.Buffers;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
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

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => _cluster.DisposeAsync().AsTask();

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_replay_that_differs_is_reported_until_the_setting_is_restored(int replicas)
    {
        await BookAsync(replicas);
        for (int restart = 0; restart < 2; restart++)
        {
            await RestartAllAsync(replicas, _rules with { Places = 2 });
            await UntilAsync(async () => await _cluster.CheckAsync(1, "ready") is { Status: HealthStatus.Degraded } it
                && it.Description!.Contains("gave another state at index", StringComparison.Ordinal));
            await Ambient.Delay(3000);
        }

        await RestartAllAsync(replicas, _rules with { Places = 4 });
        await ExpectHealthyAsync(4);
    }

    [SimulatedFact]
    public async Task A_group_that_is_never_idle_records_its_hash_after_a_minute()
    {
        await StartAsync(1);
        for (int second = 0; second < 62; second++)
        {
            _ = await HostCluster.CommitAsync(_cluster.Group<Course>(), $"{second}");
            await Ambient.Delay(1000);
        }

        await RestartAllAsync(1, _rules with { Places = 2 });
        await _cluster.UntilAsync(1, "ready", HealthStatus.Degraded);
    }

    /// <summary>Runs in real time, because it blocks the worker that hashes an immutable state.</summary>
    [Fact]
    public async Task A_stop_during_the_check_does_not_make_a_differing_replay_final()
    {
        _add = static engine => engine.AddGroup<Hall>("hall");
        await StartAsync(1);
        _ = await HostCluster.CommitAsync(_cluster.Group<Hall>(), "open");
        await UntilAsync(() => Directory.GetFiles(_cluster.DirectoryOf(1), "state-*.hash") is not []);

        _cluster.Settings["CloseTimeout"] = "20s";
        await RestartAllAsync(1, _rules with { Places = Seats.Blocking });
        Task stop = _cluster.StopAsync(1);
        await Ambient.Delay(500);
        Seats.Released.Set();
        await stop;

        await _cluster.StartAsync(1);
        await _cluster.UntilAsync(1, "ready", HealthStatus.Degraded);
    }

    [SimulatedFact]
    public async Task A_snapshot_accepts_a_replay_that_differed()
    {
        await BookAsync(1);
        await RestartAllAsync(1, _rules with { Places = 2 });
        await _cluster.UntilAsync(1, "ready", HealthStatus.Degraded);
        Assert.True((await _cluster.Group<Course>().Group.SnapshotAsync()).IsTaken);

        await RestartAllAsync(1, _rules);
        await ExpectHealthyAsync(2);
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
        _ = await HostCluster.CommitAsync(_cluster.Group<MigratedCourse>(), "eve");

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
            _ = await HostCluster.CommitAsync(_cluster.Group<Course>(), new string('x', 400_000));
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
        await _cluster.UntilAsync(1, "ready", HealthStatus.Degraded);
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
        _add = static engine => engine.AddGroup<Order<Status>>("order");
        await StartAsync(1);
        _ = await HostCluster.CommitAsync(_cluster.Group<Order<Status>>(), Status.Shipped);
        Assert.True(!hasSnapshot || (await _cluster.Group<Order<Status>>().Group.SnapshotAsync()).IsTaken);

        await ExpectRefusedAsync<Renumbered>();
        await ExpectRefusedAsync<Named>();

        _add = static engine => engine.AddGroup<Order<Extended>>("order");
        await RestartAllAsync(1, _rules);
        IGroup<Order<Extended>> order = _cluster.Group<Order<Extended>>();
        Assert.Equal(Extended.Shipped, (await order.QueryAsync(static it => it.State)).Value);
    }

    [SimulatedFact]
    public async Task Raw_bytes_are_refused_if_a_member_would_be_lost_here_or_at_a_peer()
    {
        _add = static engine => engine.AddGroup<Tally>("tally");
        await StartAsync(3);
        _ = await HostCluster.CommitAsync(_cluster.Group<Tally>(), new Add("a"));
        Receipt unknown = await _cluster.Group<Tally>().Group.ProposeAsync("""{"Name":"a","Note":"x"}"""u8.ToArray());
        Assert.Equal(RefusalCode.NotSerializable, unknown.Refusal.Code);

        await _cluster.DisposeAsync();
        _add = static engine => engine.AddGroup<Order<Status>>("order");
        await StartAsync(3);
        _ = await HostCluster.CommitAsync(_cluster.Group<Order<Status>>(), Status.Placed);
        _add = static engine => engine.AddGroup<Order<Extended>>("order");
        await _cluster.StopAsync(1);
        await _cluster.StartAllAsync();
        _ = await HostCluster.CommitAsync(_cluster.Group<Order<Extended>>(), Extended.Shipped);
        Group upgraded = _cluster.Group<Order<Extended>>().Group;
        Assert.Equal(RefusalCode.NotDeployed, (await upgraded.ProposeAsync("2"u8.ToArray())).Refusal.Code);
        Assert.Equal(Outcome.Committed, (await upgraded.ProposeAsync("0"u8.ToArray())).Outcome);
    }

    private async Task StartAsync(int replicas, string closeTimeout = "0")
    {
        _cluster = new HostCluster(replicas, engine =>
        {
            _ = engine.Services.AddSingleton(_rules);
            _add(engine);
        });
        _cluster.Settings["CloseTimeout"] = closeTimeout;
        await _cluster.StartAllAsync();
    }

    /// <summary>Waits until the group has compared its state, which an idle one does after five seconds.</summary>
    private async Task BookAsync(int replicas, string closeTimeout = "0")
    {
        await StartAsync(replicas, closeTimeout);
        foreach (string name in (string[])["ann", "bob", "cy", "dee"])
        {
            Assert.Equal("booked", (await HostCluster.CommitAsync(_cluster.Group<Course>(), name)).Reply);
        }

        await Ambient.Delay(closeTimeout == "0" ? 6000 : 500);
    }

    private async Task RestartAllAsync(int replicas, Rules rules)
    {
        await Task.WhenAll(Enumerable.Range(1, replicas).Select(_cluster.StopAsync));
        _rules = rules;
        await Task.WhenAll(Enumerable.Range(1, replicas).Select(_cluster.StartAsync));
        await UntilAsync(async () => (await _cluster.CheckAsync(1, "ready")).Status != HealthStatus.Unhealthy);
    }

    private async Task ExpectHealthyAsync(int bookings)
    {
        await Ambient.Delay(3000);
        Assert.Equal(bookings, (await _cluster.Group<Course>().QueryAsync(static it => it.State.Count)).Value);
        Assert.Equal(HealthStatus.Healthy, (await _cluster.CheckAsync(1, "ready")).Status);
    }

    private async Task ExpectRefusedAsync<T>()
        where T : struct, Enum
    {
        _add = static engine => engine.AddGroup<Order<T>>("order");
        await _cluster.StopAsync(1);
        await _cluster.StartAsync(1);
        await UntilAsync(async () => await _cluster.CheckAsync(1, "ready") is { Status: HealthStatus.Unhealthy } it
            && it.Description!.Contains("'Shipped = 1'", StringComparison.Ordinal));
    }

    private int CountLogged(string text) => _cluster.Log.Count(line => line.Contains(text, StringComparison.Ordinal));

    private sealed record Rules(int Places);

    private class Course(Rules rules) : StateMachine<List<string>, string, string>([], ReplayJson.Default)
    {
        protected override string Apply(string command, CommandContext context)
        {
            State.AddRange(State.Count < rules.Places ? [command] : []);
            return State.Contains(command) ? "booked" : "full";
        }
    }

    private sealed record Seats(int Count)
    {
        internal const int Blocking = 99;

        internal static ManualResetEventSlim Released { get; } = new();

        public bool IsWritten => Count != Blocking || Released.Wait(30_000);
    }

    private sealed class Hall(Rules rules) : StateMachine<Seats, string, string>(new(0), ReplayJson.Default)
    {
        protected override string Apply(string command, CommandContext context)
        {
            State = new(rules.Places);
            return "done";
        }
    }

    private sealed class MigratedCourse(Rules rules) : Course(rules)
    {
        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations => [static state => state];
    }

    private sealed class OwnCourse() : StateMachine<List<string>, string, string>(
        [], new Own<List<string>>(), new Own<string>(), new Own<string>())
    {
        protected override string Apply(string command, CommandContext context)
        {
            State.Add(command);
            return "booked";
        }
    }

    private sealed class Own<T> : ISerializer<T>
    {
        public void Serialize(T value, IBufferWriter<byte> writer) =>
            writer.Write(JsonSerializer.SerializeToUtf8Bytes(value));

        public T Deserialize(ReadOnlySpan<byte> bytes) => JsonSerializer.Deserialize<T>(bytes)!;
    }

    private sealed class Order<T>() : StateMachine<T, T, string>(default, ReplayJson.Default)
        where T : struct, Enum
    {
        /// <summary>One release also brings a migration that converts no number.</summary>
        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations =>
            typeof(T) == typeof(Named) ? [static old => old] : [];

        protected override string Apply(T command, CommandContext context)
        {
            State = command;
            return "done";
        }
    }

    [JsonSerializable(typeof(List<string>))]
    [JsonSerializable(typeof(Seats))]
    [JsonSerializable(typeof(Status))]
    [JsonSerializable(typeof(Renumbered))]
    [JsonSerializable(typeof(Named))]
    [JsonSerializable(typeof(Extended))]
    private sealed partial class ReplayJson : JsonSerializerContext;
}
