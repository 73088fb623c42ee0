using System.Text;
using System.Text.Json;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Transactions;

/// <summary>Accounts in four ranges of a store, and the record of each transfer in a fifth.</summary>
static class Bank
{
    public static ShardedStoreOptions Options { get; } = new()
    {
        InitialRanges =
        [
            new(new("", "account/b")), new(new("account/b", "account/c")), new(new("account/c", "account/d")),
            new(new("account/d", "transfer/")), new(new("transfer/", null)),
        ],
    };

    public static async Task<IResult> OpenAsync(Dictionary<string, long> balances, ShardedStore store) =>
        Reply(await store.RunTransactionAsync(async transaction =>
        {
            foreach ((string account, long balance) in balances)
            {
                if (await transaction.GetAsync($"account/{account}") is null)
                {
                    transaction.Put($"account/{account}", JsonSerializer.SerializeToUtf8Bytes(balance));
                }
            }
        }));

    public static async Task<IResult> TransferAsync(string id, Transfer transfer, ShardedStore store) =>
        Reply(await store.RunTransactionAsync(async transaction =>
        {
            if (await transaction.GetAsync($"transfer/{id}") is null)
            {
                await AddAsync(transaction, transfer.From, -transfer.Amount);
                await AddAsync(transaction, transfer.To, transfer.Amount);
                transaction.Put($"transfer/{id}", JsonSerializer.SerializeToUtf8Bytes(transfer));
            }
        }));

    public static async Task<Dictionary<string, JsonElement>> ReadAsync(ShardedStore store)
    {
        Dictionary<string, JsonElement> all = [];
        await using StoreSnapshot snapshot = store.OpenSnapshot();
        await foreach ((StoreKey key, byte[] value) in snapshot.ScanAsync(KeyRange.All))
        {
            all.Add(Encoding.UTF8.GetString(key.Span), JsonElement.Parse(value));
        }

        return all;
    }

    private static async Task AddAsync(Transaction transaction, string account, long amount)
    {
        long balance = JsonSerializer.Deserialize<long>(await transaction.GetAsync($"account/{account}"));
        transaction.Put($"account/{account}", JsonSerializer.SerializeToUtf8Bytes(balance + amount));
    }

    private static IResult Reply(TransactionResult result) =>
        result.IsCommitted ? Results.Ok() : Results.Problem($"{result}", statusCode: 503);
}

sealed record Transfer(string From, string To, long Amount);
