using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Transactions;

namespace CoreEngine.Load.Width;

/// <summary>Scans of a sharded store, against a copy of the same keys and values.</summary>
internal static class StoreRows
{
    private const int ValueBytes = 100;
    private const int KeysPerTransaction = 500;

    internal static IEnumerable<WidthRow> All =>
    [
        new("scan/embedded/10-keys", Figure.Cpu, stage => ScanAsync(stage, 10)),
        new("scan/embedded/400-keys", Figure.Cpu, stage => ScanAsync(stage, 400), 5),
    ];

    internal static StoreKey KeyOf(int number) => $"note/{number:D8}";

    internal static async Task FillAsync(ShardedStore store, int keys)
    {
        foreach (int[] numbers in Enumerable.Range(0, keys).Chunk(KeysPerTransaction))
        {
            TransactionResult result = await store.RunTransactionAsync(transaction =>
            {
                Array.ForEach(numbers, number => transaction.Put(KeyOf(number), ValueOf(number)));
                return default;
            });
            Stage.Require(result.IsCommitted, result);
        }
    }

    internal static byte[] ValueOf(int number) =>
        System.Text.Encoding.UTF8.GetBytes(Note.Of(number).Text.PadRight(ValueBytes));

    private static async Task<Side[]> ScanAsync(Stage stage, int keys)
    {
        ShardedStore store = await stage.OnceAsync("store", async () =>
        {
            ShardedStore[] all = await Task.WhenAll(
                (await stage.TrioAsync()).Engines.Select(it => ShardedStore.OpenAsync(it, "store", null, stage.Stop)));
            await FillAsync(all.Select(stage.Own).ToArray()[0], Note.UsualCount);
            return all[0];
        });
        (StoreKey Key, byte[] Value)[] plain = [.. Enumerable.Range(0, keys).Select(it => (KeyOf(it), ValueOf(it)))];
        return
        [
            stage.Calls(Side.Ours, 16, _ => store.ScanAsync(KeyRange.All, keys), page => page.Items.Count == keys),
            stage.Plain("plain copy", Copy, page => page.Length == keys),
        ];

        KeyValuePair<StoreKey, byte[]>[] Copy() =>
            Array.ConvertAll(plain, static it => KeyValuePair.Create(new StoreKey(it.Key.Span), it.Value.ToArray()));
    }
}
