using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.Linq;
using System.Numerics;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Threading.Tasks;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace CoreEngine.Hosting.Tests.WebFarm;

/// <summary>Goal: a caller gets the value that its factory made. Method: values that plain JSON would change.</summary>
public sealed class HybridValueTests
{
    [SimulatedFact]
    public async Task A_value_is_cached_only_if_its_members_come_back()
    {
        await using Instances farm = await Instances.StartAsync(1);
        HybridCache cache = farm.Cache(1);

        await AssertUncachedAsync(cache, new Basket().Pay(), "$.Total");
        await AssertUncachedAsync(cache, new Basket { Items = { "tea" } }, "$.Items");
        await AssertUncachedAsync(cache, new Basket().Note(), "$.Notes");
        await AssertUncachedAsync(cache, new Stack<int>([1, 2]), "another value");
        await AssertUncachedAsync<Shape>(cache, new Circle(), "[JsonDerivedType]");

        await cache.SetAsync("k", new Invoice(5));
        Invoice copy = await cache.GetOrCreateAsync<Invoice>("k", static _ => throw new TimeoutException());
        Assert.Equal([10], copy.Sums);
        Assert.Contains("EUR", copy.Currencies);
    }

    [SimulatedFact]
    public async Task A_value_is_cached_only_if_its_private_fields_and_comparers_come_back()
    {
        await using Instances farm = await Instances.StartAsync(1);
        HybridCache cache = farm.Cache(1);
        Dictionary<string, int> loose = new(StringComparer.OrdinalIgnoreCase) { ["tea"] = 1 };

        await AssertUncachedAsync(cache, new Wallet().Pay(), "_spent");
        await AssertUncachedAsync(cache, new[] { new Wallet().Block() }, "_blocked");
        await AssertUncachedAsync(cache, new Wallet().Limit(), "_rules");
        await AssertUncachedAsync(cache, loose, "$.Comparer");
        await AssertUncachedAsync<IReadOnlyDictionary<string, int>>(cache, loose.AsReadOnly(), "$.Comparer");
        await AssertUncachedAsync(cache, new Wallet { Prices = loose }, "$.Prices.Comparer");

        var wallet = new Wallet { Owner = "ann", Prices = new(StringComparer.Ordinal) { ["tea"] = 1 }, Seen = 1 };
        wallet.Changed += static (_, _) => { };
        await cache.SetAsync("k", wallet.Visit());
        Wallet copy = await cache.GetOrCreateAsync<Wallet>("k", static _ => throw new TimeoutException());
        Assert.Equal(("ANN", 1, 0), (copy.Title, copy.Prices["tea"], copy.Seen));
    }

    [SimulatedFact]
    public async Task Data_is_found_in_any_kind_of_field()
    {
        await using Instances farm = await Instances.StartAsync(1);
        HybridCache cache = farm.Cache(1);

        await AssertUncachedAsync(cache, new Box<BigInteger>(12345), "$.Value");
        await AssertUncachedAsync(cache, new Box<StringBuilder>(new("abc")), "$.Value");
        await AssertUncachedAsync(cache, new Page { Total = 99 }, "$.Total");
        await AssertUncachedAsync(cache, new Secret<long>().Set(-1), "$._value");
        await AssertUncachedAsync(cache, new Secret<IEnumerable<int>>().Set([1]), "$._value");
        await AssertUncachedAsync(cache, new Secret<IEquatable<Price>>().Set(new Price(1)), "$._value");
        await AssertUncachedAsync(cache, new Secret<ReadOnlyMemory<byte>>().Set(new byte[1]), "$._value");
        await AssertUncachedAsync(cache, new Secret<DateTimeOffset>().Set(DateTimeOffset.UnixEpoch), "$._value");
    }

    [SimulatedFact]
    public async Task A_loss_is_found_in_a_cycle_and_in_an_object_that_is_held_twice()
    {
        await using Instances farm = await Instances.StartAsync(1);
        HybridCache cache = farm.Cache(1);
        var (plain, marked) = (new Node { Name = "a" }, new Node { Name = "b" });

        await AssertUncachedAsync(cache, new Node { Children = [plain, marked.Mark(marked)] }, "_mark");
        await AssertUncachedAsync(cache, new Node { Children = [plain] }.Mark(plain), "$._mark");
    }

    [SimulatedFact]
    public async Task Ordinary_values_are_cached()
    {
        await using Instances farm = await Instances.StartAsync(1);
        HybridCache cache = farm.Cache(1);
        int[] numbers = [.. Enumerable.Range(0, 100).Select(static it => it * 7919)];

        await AssertCachedAsync(cache, new Secret<ImmutableArray<int>>());
        await AssertCachedAsync(cache, new Secret<Lazy<int>>().Set(new(1)));
        await AssertCachedAsync(cache, new Secret<ILogger>().Set(NullLogger.Instance));
        await AssertCachedAsync(cache, new Box<List<object>>([1, "a"]));
        await AssertCachedAsync(cache, new Box<IEnumerable<Guid>>(numbers.Where(int.IsEvenInteger).Select(NewGuid)));
        await AssertCachedAsync(cache, new Box<ISet<Price>>(new HashSet<Price>(ReferenceEqualityComparer.Instance)));
        await AssertCachedAsync(cache, new Box<ReadOnlyMemory<float>>(new float[] { 1, 2 }));
        await AssertCachedAsync(cache, new Box<(Uri, JsonElement)>((new("http://a/#b"), JsonElement.Parse("[1]"))));
        await AssertCachedAsync(cache, new ConcurrentDictionary<int, int>(1, numbers.ToDictionary(it => it), null));
        await AssertCachedAsync(cache, numbers.Select(it => new Wallet { Owner = $"{it}" }).ToImmutableHashSet());

        static Guid NewGuid(int seed) => Guid.NewGuid();
    }

    [SimulatedFact]
    public async Task A_subclass_is_cached_only_if_its_base_lists_it()
    {
        await using Instances farm = await Instances.StartAsync(1);
        HybridCache cache = farm.Cache(1);
        Price[] prices = [new(5), new Discount(5, 1)];
        int runs = 0;

        for (int i = 0; i < 2; i++)
        {
            Assert.Equal(prices, await cache.GetOrCreateAsync<Price[]>("p", _ => new(runs++ < 2 ? prices : [])));
            Assert.Equal(new Card("1"), await cache.GetOrCreateAsync<Payment>("c", _ => new(new Card($"{runs}"))));
        }

        Assert.Equal(2, runs);
        Exception refused = await Assert.ThrowsAnyAsync<Exception>(() => cache.SetAsync("s", prices[1]).AsTask());
        Assert.Contains("[JsonDerivedType]", refused.Message, StringComparison.Ordinal);
    }

    private static async Task AssertUncachedAsync<T>(HybridCache cache, T value, string cause)
        where T : class
    {
        Assert.Same(value, await cache.GetOrCreateAsync<T>("k", _ => new(value)));
        var refused = await Assert.ThrowsAsync<NotSupportedException>(() => cache.SetAsync("k", value).AsTask());
        Assert.Contains(cause, refused.Message, StringComparison.Ordinal);
    }

    private static async Task AssertCachedAsync<T>(HybridCache cache, T value)
        where T : class
    {
        await cache.SetAsync("k", value);
        Assert.NotSame(value, await cache.GetOrCreateAsync<T>("k", _ => new(value)));
    }

    private sealed record Box<T>(T Value);

    private sealed class Node
    {
        private Node? _parent;
        private Node? _mark;

        public string Name { get; set; } = "";

        public HashSet<Node> Children
        {
            get;
            set
            {
                field = value;
                value.ToList().ForEach(it => it._parent = this);
            }
        } = [];

        public override string ToString() => $"{Name} in {_parent?.Name}, marking {_mark?.Name}";

        internal Node Mark(Node other)
        {
            _mark = other;
            return this;
        }
    }

    private sealed class Page : List<int>
    {
        public int Total { get; set; }
    }

    private sealed class Secret<T>
    {
        private T? _value;

        public override string ToString() => $"{_value}";

        internal Secret<T> Set(T value)
        {
            _value = value;
            return this;
        }
    }

    private record Price(int Cents);

    private sealed record Discount(int Cents, int Off) : Price(Cents);

    [JsonDerivedType(typeof(Card), "card")]
    private abstract record Payment;

    private sealed record Card(string Digits) : Payment;

    [JsonDerivedType(typeof(Circle))]
    private record Shape;

    private sealed record Circle : Shape;

    private sealed record Invoice(int Net)
    {
        public ReadOnlyCollection<int> Sums { get; } = new([Net * 2]);

        public HashSet<string> Currencies { get; } = new(StringComparer.OrdinalIgnoreCase) { "eur" };

        public string Reference => $"{Net}-{Guid.NewGuid()}";
    }

    private sealed class Wallet
    {
        private readonly HashSet<int> _blocked = [];
        private readonly Rules _rules = new();
        private decimal _spent;
        private string? _title;
        private int _seen;

        [JsonIgnore]
        private int _visits;

        internal event EventHandler? Changed;

        public string Owner { get => field ?? ""; set; }

        public string Title => _title ??= Owner.ToUpperInvariant();

        public Dictionary<string, int> Prices { get; set; } = [];

        [JsonIgnore]
        public int Seen { get => _seen; set => _seen = int.Abs(value); }

        internal Wallet Pay() => After(() => _spent += 7);

        internal Wallet Block() => After(() => _blocked.Add(0));

        internal Wallet Limit() => After(() => _rules.Limit++);

        internal Wallet Visit() => After(() => _visits++);

        private Wallet After(Action change)
        {
            change();
            Changed?.Invoke(this, EventArgs.Empty);
            return this;
        }

        private sealed class Rules
        {
            public int Limit { get; set; }
        }
    }

    private sealed class Basket
    {
        private readonly List<string> _notes = [];

        public int Total { get; private set; }

        public List<string> Items { get; } = [];

        public IReadOnlyList<string> Notes => _notes;

        internal Basket Pay()
        {
            Total = 7;
            return this;
        }

        internal Basket Note()
        {
            _notes.Add("ring twice");
            return this;
        }
    }
}
