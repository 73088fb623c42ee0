using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Threading.Tasks;
using CoreEngine.Model;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Hosting.Tests.Replicated;

/// <summary>Goal: a replicated class takes over plain JSON, and changes from release to release.</summary>
public sealed partial class ReleaseTests
{
    internal enum Size
    {
        Small,
        Large,
    }

    internal enum Resized
    {
        Tiny,
        [StoredAs("Large")]
        Big = 5,
        Small,
    }

    /// <param name="closeTimeout">With zero, a stop takes no snapshot, so each class replays the other's log.</param>
    [SimulatedTheory]
    [InlineData("0")]
    [InlineData("5s")]
    public async Task A_json_group_moves_to_a_class_under_load_and_back(string closeTimeout)
    {
        (bool isClass, bool isDone, int down, long sent) = (false, false, 0, 0);
        await using var cluster =
            new HostCluster(3, it => _ = isClass ? it.AddGroup<Shop>("shop") : it.AddGroup<JsonShop>("shop"));
        (cluster.Settings["CloseTimeout"], cluster.Settings["Groups:shop:DigestEvery"]) = (closeTimeout, "20");
        await cluster.StartAllAsync();
        Task load = LoadAsync();
        foreach (int step in Enumerable.Range(0, 6))
        {
            (isClass, down) = (step < 3, (step % 3) + 1);
            await cluster.StopAsync(down);
            await cluster.StartAllAsync();
            down = 0;
            Assert.True(step != 1 || (await cluster[1].GetRequiredService<Group>().SnapshotAsync()).IsTaken);
            await Ambient.Delay(2000);
        }

        isDone = true;
        await load;
        await cluster.StartAllAsync();
        Assert.InRange(sent, 100, long.MaxValue);
        foreach (int replica in Enumerable.Range(1, 3))
        {
            var (_, lines) = await cluster.Group<JsonShop>(replica).QueryAsync(static it => it.State.Lines.ToArray());
            Assert.Equal(Enumerable.Range(1, (int)sent).Select(static it => LineOf(it)), lines);
        }

        // Each write is repeated at another replica, so both classes must make the same bytes and read the reply.
        async Task LoadAsync()
        {
            while (!isDone)
            {
                var key = new IdempotencyKey(1, (ulong)++sent, TimeSpan.FromHours(1));
                for (long at = sent, done = 0; done < 2; at++, await Ambient.Delay(10))
                {
                    var result = (at % 3) + 1 == down ? default : await BuyAsync(cluster[(int)(at % 3) + 1], key);
                    Assert.True(
                        result.Error is null
                            ? result.Reply == sent
                            : result.Status == CommandStatus.Unknown
                                || result.Receipt.Refusal.Code == RefusalCode.Closing,
                        $"{result}");
                    done += result.Error is null ? 1 : 0;
                }
            }
        }

        ValueTask<CommandResult<long>> BuyAsync(IServiceProvider host, IdempotencyKey key) =>
            host.GetService<IGroup<Shop>>()?.BuyAsync(LineOf(sent), null, key)
            ?? host.GetRequiredService<IGroup<JsonShop>>().ProposeAsync(new Buy(LineOf(sent), null), key);

        static Line LineOf(long number) => new($"é<{number}", (Size)(number % 2), number / 4m);
    }

    [SimulatedFact]
    public async Task A_class_takes_over_a_state_and_a_command_that_are_single_values()
    {
        bool isClass = false;
        await using var cluster =
            new HostCluster(1, it => _ = isClass ? it.AddGroup<Visits>("v") : it.AddGroup<JsonVisits>("v"));
        await cluster.StartAllAsync();
        _ = await cluster.Group<JsonVisits>().ProposeAsync(1L);
        _ = await cluster.Group<JsonVisits>().Group.SnapshotAsync();
        _ = await cluster.Group<JsonVisits>().ProposeAsync(2L);
        await cluster.StopAsync(1);
        isClass = true;
        await cluster.StartAllAsync();

        Assert.Equal(7, (await cluster.Group<Visits>().AddAsync(4)).Reply);
    }

    [SimulatedFact]
    public async Task A_release_renames_and_adds_and_holds_back_only_what_a_member_cannot_read()
    {
        bool isSecond = false;
        await using var cluster =
            new HostCluster(3, it => _ = isSecond ? it.AddGroup<Second>("box") : it.AddGroup<First>("box"));
        var key = IdempotencyKey.Of("a", TimeSpan.FromHours(1));
        await cluster.StartAllAsync();
        _ = await cluster.Group<First>().PutAsync(Size.Small, key);
        _ = await cluster.Group<First>().Group.SnapshotAsync();
        _ = await cluster.Group<First>().PutAsync(Size.Large);
        isSecond = true;
        await RestartAsync(cluster, 1);

        IGroup<Second> box = cluster.Group<Second>();
        Assert.Equal(1, (await box.StoreAsync(Resized.Small, idempotencyKey: key)).Reply);
        Assert.Equal(3, (await box.StoreAsync(Resized.Big)).Reply);
        Assert.All(
            [await box.StoreAsync(Resized.Tiny), await box.StoreAsync(Resized.Big, 2), await box.GrowAsync()],
            static it => Assert.Equal(RefusalCode.NotDeployed, it.Receipt.Refusal.Code));

        await RestartAsync(cluster, 2);
        await RestartAsync(cluster, 3);
        await UntilAsync(async () => (await box.GrowAsync()).Error is null);
        Assert.Equal("101: Small 1 new 0, Big 1 new 0, Big 1 new 0", (await box.ShowAsync()).Value);
        Assert.Equal((await box.ShowAsync()).Value, (await cluster.Group<Second>(3).ShowAsync()).Value);
    }

    [SimulatedFact]
    public async Task A_replay_gives_a_left_out_argument_the_default_that_it_had()
    {
        Action<CoreEngineBuilder> add = static it => it.AddGroup<First>("box");
        await using var cluster = new HostCluster(1, it => add(it));
        cluster.Settings["CloseTimeout"] = "0";
        await cluster.StartAllAsync();
        add = static it => it.AddGroup<Second>("box");
        await RestartAsync(cluster, 1);
        Assert.Equal(1, (await cluster.Group<Second>().StoreAsync(Resized.Small)).Reply);
        add = static it => it.AddGroup<Third>("box");
        await RestartAsync(cluster, 1);

        Assert.Equal(3, (await cluster.Group<Third>().PutAsync(Size.Small)).Reply);
    }

    [Fact]
    public async Task A_field_that_is_gone_refuses_the_snapshot_unless_a_migration_moves_it()
    {
        var first = new First();
        ((Typed.IReleasedMachine)first).VerifyRelease();
        _ = first.Put(Size.Large);
        var migrated = new Counted(new(Migrates: true));
        await RoundTripTests.RestoreAsync(first, migrated);

        Assert.Equal(2, migrated.Add());
        var error = await Assert.ThrowsAsync<InvalidDataException>(
            () => RoundTripTests.RestoreAsync(first, new Counted(new())));
        Assert.Matches(@"\$\.Items.*StoredAs", error.Message);
    }

    [SimulatedFact]
    public async Task A_replica_whose_private_field_differs_is_stopped()
    {
        int started = 0;
        await using var cluster = new HostCluster(
            3, it => it.AddGroup<Counted>("count").Services.AddSingleton(new Setting(Start: ++started == 3 ? 5 : 4)));
        cluster.Settings["Groups:count:DigestEvery"] = "5";
        await Task.WhenAll(cluster.StartAsync(1), cluster.StartAsync(2), cluster.StartAsync(3));

        await UntilAsync(async () => (await cluster.Group<Counted>().AddAsync()).Error is null
            && cluster.Group<Counted>(3).Group.Fault is not null);
        Assert.Equal(HealthStatus.Unhealthy, (await cluster.CheckAsync(3, "ready")).Status);
    }

    [Fact]
    public async Task A_new_member_gets_the_value_that_its_constructor_gives_or_is_required()
    {
        static Load Read(string type) => Depot.Methods.Put.Arguments
            .Deserialize(System.Text.Encoding.UTF8.GetBytes($$$"""{"$type":"Put","Load":{"$type":"{{{type}}}"}}"""))
            .Load;
        var crate = (Crate)Read("Crate");

        Assert.Equal((5, 0, 300), (crate.Weight, crate.Photo.Length, crate.Life.TotalSeconds));
        Assert.Same(StringComparer.OrdinalIgnoreCase, crate.Labels.ByName.Comparer);
        Assert.Matches("Discount is missing", Assert.ThrowsAny<Exception>(() => Read("Sack")).Message);

        // The states are equal, but their JSON is not.
        (First first, Second second) = (new(), new());
        await RoundTripTests.RestoreAsync(first, second);
        Assert.Distinct(new Typed.IReleasedMachine[] { first, second }
            .Select(static it => it.CaptureComparable()!.Hash(default).Format));
    }

    private static async Task RestartAsync(HostCluster cluster, int replica)
    {
        await cluster.StopAsync(replica);
        await cluster.StartAllAsync();
    }

    internal sealed record Line(string Item, Size Size, decimal Price)
    {
        public decimal Gross => Price * 2;
    }

    internal sealed record Basket(List<Line> Lines);

    [JsonDerivedType(typeof(Buy), "buy")]
    internal abstract record Change;

    internal sealed record Buy(Line Line, string? Note) : Change;

    /// <summary>It writes what a JSON context wrote: computed properties in commands, and none in the state.</summary>
    internal sealed class JsonShop() : StateMachine<Basket, Change, long>(
        new([]), new PlainJson<Basket>(new() { IgnoreReadOnlyProperties = true }), new PlainJson<Change>(),
        new PlainJson<long>())
    {
        protected override long Apply(Change command, CommandContext context)
        {
            State.Lines.Add(((Buy)command).Line);
            return State.Lines.Count;
        }
    }

    internal sealed class JsonVisits() : PlainMachine<long, long, long>(0)
    {
        protected override long Apply(long command, CommandContext context) => State += command;
    }

    [Replicated(Deterministic = true, KeepsJsonFormat = true)]
    internal sealed partial class Shop
    {
        private readonly List<Line> _lines = [];

        [Command, StoredAs("buy")]
        public long Buy(Line line, string? note)
        {
            _lines.Add(line);
            return _lines.Count;
        }
    }

    [Replicated(Deterministic = true, KeepsJsonFormat = true)]
    internal sealed partial class Visits
    {
        [StoredAs("")]
        private long _count;

        [Command, StoredAs("")]
        public long Add([StoredAs("")] long amount) => _count += amount;
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class First
    {
        private readonly List<Item> _items = [];

        [Command]
        public int Put(Size size)
        {
            _items.Add(new(size));
            return _items.Count;
        }

        private sealed record Item(Size Size);
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Second
    {
        [StoredAs("Items")]
        private readonly List<Parcel> _parcels = [];
        private int _capacity = 100;

        [Command, StoredAs("Put")]
        public int Store([StoredAs("Size")] Resized kind, int count = 1)
        {
            _parcels.Add(new(kind, count));
            return _parcels.Count;
        }

        [Command]
        public int Grow() => ++_capacity;

        [Query]
        public string Show() => $"{_capacity}: "
            + string.Join(", ", _parcels.Select(it => $"{it.Kind} {it.Count} {it.Label} {it.Tags.Count}"));

        private sealed record Parcel([StoredAs("Size")] Resized Kind, int Count = 1)
        {
            public string Label { get; init; } = "new";

            public Dictionary<string, int> Tags { get; } = [];
        }
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Third
    {
        private int _total;

        [Command]
        public int Put(Size size, int count = 2) => _total += count;
    }

    internal abstract record Load(int Weight);

    internal sealed record Crate(int Weight = 5) : Load(Weight)
    {
        public byte[] Photo { get; } = [];

        public TimeSpan Life { get; } = TimeSpan.FromMinutes(5);

        public Labels<int> Labels { get; } = new();
    }

    internal sealed record Sack : Load
    {
        public Sack(bool isTorn)
            : base(1)
        {
            if (isTorn)
            {
                Discount = 20;
            }
        }

        public int Discount { get; }
    }

    internal sealed class Labels<T>
    {
        public Dictionary<string, T> ByName { get; } = new(StringComparer.OrdinalIgnoreCase);
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Depot
    {
        [Command]
        public int Put(Load load) => load.Weight;
    }

    internal sealed record Setting(bool Migrates = false, int Start = 0);

    [Replicated(Deterministic = true)]
    internal sealed partial class Counted(Setting setting)
    {
        [NotStored]
        private readonly bool _migrates = setting.Migrates;
        private int _count = setting.Start;

        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations =>
            _migrates ? [static old => new JsonObject { ["Count"] = old!["Items"]!.AsArray().Count }] : [];

        [Command]
        public int Add() => ++_count;
    }
}
