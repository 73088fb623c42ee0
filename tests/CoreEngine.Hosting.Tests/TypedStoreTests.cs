using System;
using System.Collections.Generic;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Threading.Tasks;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Storage;
using Xunit;

namespace CoreEngine.Hosting.Tests;

/// <summary>Stores values that plain System.Text.Json would change silently.</summary>
public sealed partial class TypedStoreTests
{
    [SimulatedFact]
    public async Task A_value_is_carried_whole_or_refused()
    {
        await using var cluster = await InMemoryCluster.StartAsync(1);
        await using var store = await ShardedStore.OpenAsync(
            cluster[1], "store", new() { Timeout = TimeSpan.FromMinutes(1) });
        ISerializer<Account> json = Account.Serializer;
        Assert.True((await store.PutAsync("a", new Account().Add(100), json)).IsCommitted);
        Assert.True((await store.RunTransactionAsync(
            async it => it.Put("a", (await it.GetAsync("a", json))!.Add(1), json))).IsCommitted);
        var tagged = new Account { Tags = new(EqualityComparer<string>.Create(string.Equals, it => it.Length)) };
        _ = await Assert.ThrowsAsync<ArgumentException>(async () => await store.PutAsync("a", tagged, json));
        Account stored = Assert.Single((await store.ScanAsync(KeyRange.All, json, limit: 9)).Items).Value;
        Assert.Equal(101, stored.Balance);
        Assert.Equal([100, 1], stored.Amounts);
        Assert.True((await store.PutAsync("savings", new Savings { Rate = 4 }, json)).IsCommitted);
        Assert.Equal(4, Assert.IsType<Savings>(await store.GetAsync("savings", json)).Rate);

        Assert.True((await store.PutAsync("older", "{}"u8)).IsCommitted);
        Assert.Equal("EUR", (await store.GetAsync("older", json))!.Currency);
        Assert.True((await store.PutAsync("newer", """{"Limit":5}"""u8)).IsCommitted);
        _ = await Assert.ThrowsAsync<JsonException>(async () => await store.GetAsync("newer", json));

        ISerializer<OpenAccount> open = OpenAccount.Serializer;
        OpenAccount newer = (await store.GetAsync("newer", open))!;
        Assert.True((await store.PutAsync("newer", newer with { Balance = 2 }, open)).IsCommitted);
        Assert.Equal("""{"Balance":2,"Limit":5}"""u8.ToArray(), await store.GetAsync("newer"));
    }

    [Replicated]
    internal partial class Account
    {
        public int Balance { get; private set; }

        public List<int> Amounts { get; } = [];

        public string Currency { get; init; } = "EUR";

        public HashSet<string> Tags { get; init; } = [];

        public Account Add(int amount)
        {
            Balance += amount;
            Amounts.Add(amount);
            return this;
        }
    }

    internal sealed class Savings : Account
    {
        public int Rate { get; set; } = 3;
    }

    [Replicated]
    internal sealed partial record OpenAccount(int Balance)
    {
        [JsonExtensionData]
        public Dictionary<string, JsonElement>? Others { get; set; }
    }
}
