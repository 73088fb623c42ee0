using System;
using System.Collections.Generic;
using System.Text.Json.Serialization;
using System.Threading.Tasks;
using Microsoft.Extensions.Caching.Hybrid;
using Xunit;

namespace CoreEngine.Hosting.Tests.WebFarm;

/// <summary>Goal: a caller gets the value that its factory made. Method: values that plain JSON would change.</summary>
public sealed class HybridValueTests
{
    [SimulatedFact]
    public async Task Members_without_a_public_setter_come_back()
    {
        await using Instances farm = await Instances.StartAsync(1);
        await farm.Cache(1).SetAsync("k", new Basket().Fill());

        Basket copy = await farm.Cache(1).GetOrCreateAsync<Basket>("k", static _ => throw new TimeoutException());

        Assert.Equal((7, 3, 1), (copy.Total, copy.Weight.Grams, copy.Count));
        Assert.Equal(["tea"], copy.Items);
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

    private record Price(int Cents);

    private sealed record Discount(int Cents, int Off) : Price(Cents);

    [JsonDerivedType(typeof(Card), "card")]
    private abstract record Payment;

    private sealed record Card(string Digits) : Payment;

    private readonly struct Weight(int grams)
    {
        public int Grams { get; } = grams;
    }

    private sealed class Basket
    {
        public int Total { get; private set; }

        public Weight Weight { get; private set; }

        public List<string> Items { get; } = [];

        public int Count => Items.Count;

        internal Basket Fill()
        {
            (Total, Weight) = (7, new(3));
            Items.Add("tea");
            return this;
        }
    }
}
