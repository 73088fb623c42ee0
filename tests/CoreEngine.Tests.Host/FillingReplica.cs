using System;
using System.Globalization;
using System.Linq;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Transactions;

namespace CoreEngine.Tests.Host;

/// <summary>A replica with a store and a document: <c>Host fill DIRECTORY REPLICA VALUE_BYTES ADDRESS...</c>. It
/// answers each line of its input with one line.</summary>
internal sealed class FillingReplica(Engine engine, ShardedStore store, Document document, byte[] value)
{
    /// <summary>The values of one write.</summary>
    private readonly int _batch = int.Min(2048, (128 << 10) / value.Length);

    /// <summary>The application's own objects.</summary>
    private byte[][] _own = [];
    private Group? _ownGroup;

    internal static async Task RunAsync(string directory, string replica, string valueBytes, string[] addresses)
    {
        Peer[] all = [.. addresses.Select(static (address, i) => Peer.Parse((uint)i + 1, address))];
        Peer self = all[Parse(replica) - 1];
        await using Engine engine = await Engine.OpenAsync(new EngineOptions
        {
            Replica = self.Replica,
            Directory = directory,
            Listen = (IPEndPoint)self.EndPoint,
            Peers = [.. all.Except([self])],
            ProposalTimeout = TimeSpan.FromMinutes(1),
            SegmentBytes = 1024 * 1024,
            Log = Console.Error.WriteLine,
        });
        await using ShardedStore store =
            await ShardedStore.OpenAsync(engine, "store", new() { Timeout = TimeSpan.FromMinutes(1) });
        Document document = await engine.OpenDocumentAsync("document", new() { Number = 1 });
        var host = new FillingReplica(engine, store, document, new byte[Parse(valueBytes)]);
        while (Console.ReadLine()?.Split(' ') is [string command, string number])
        {
            Console.WriteLine(await host.ExecuteAsync(command, Parse(number)));
        }
    }

    private static int Parse(string number) => int.Parse(number, CultureInfo.InvariantCulture);

    private async Task<string> ExecuteAsync(string command, int batch)
    {
        string[] keys = [.. Enumerable.Range(batch * _batch, _batch).Select(static key => $"{key}")];
        DocumentFields fields = document.Fields("fields");
        return command switch
        {
            "put" => await WriteAsync(keys, (transaction, key) => transaction.Put(key, value)),
            "delete" => await WriteAsync(keys, static (transaction, key) => transaction.Delete(key)),
            "get" => $"{(await store.GetAsync(keys[0]))?.Length}",
            "set" => await ChangeAsync(keys, (change, key) => change.Set(fields, key, value)),
            "remove" => await ChangeAsync(keys, (change, key) => change.Remove(fields, key)),
            "read" => $"{(await fields.ReadAsync(keys[0])).Value?.Length}",
            "export" => $"{(await document.ExportAsync([])).Refusal.Code}",
            "scan" => $"{(await fields.ReadAsync()).Refusal.Code}",
            "append" => await ChangeAsync(
                keys, (change, _) => change.Insert(document.List("list"), ItemId.New(), ItemPosition.Last(), value)),
            "list" => $"{(await document.List("list").ReadAsync()).Refusal.Code}",
            "type" => await TypeAsync(batch),
            "text" => $"{(await document.Text("text").ReadAsync()).Refusal.Code}",
            "edit" => $"{(await document.Text("text").OpenAsync()).Refusal.Code}",
            "compact" => $"{(await document.Text("text").CompactAsync()).Refusal.Code}",
            "hold" => Hold(batch),
            "drop" => Drop(),
            "collections" => $"{GC.CollectionCount(2)}",
            "blocking" => $"{GC.GetGCMemoryInfo(GCKind.FullBlocking).Index}",
            "live" => $"{GC.GetTotalMemory(forceFullCollection: true) >> 20}",
            "check" => await CheckOwnMachineAsync(),
            _ => await SnapshotAsync(),
        };
    }

    private async Task<string> TypeAsync(int mebibytes)
    {
        TextEditor editor = (await document.Text("text").OpenAsync()).Value!;
        editor.Text.Insert(0, new string('x', mebibytes << 20));
        return $"{(await editor.FlushAsync()).Refusal.Code}";
    }

    private string Hold(int mebibytes)
    {
        _own = [.. _own, .. Enumerable.Range(0, 64 * mebibytes).Select(static _ => new byte[16 << 10])];
        return "ok";
    }

    private string Drop()
    {
        Array.Clear(_own);
        return "ok";
    }

    private async Task<string> CheckOwnMachineAsync()
    {
        _ownGroup ??= await engine.OpenGroupAsync("own", new Program.CountingMachine(), new GroupOptions { Group = 7 });
        return $"{_ownGroup.CheckMemory(1 << 20).Code}";
    }

    private async Task<string> SnapshotAsync()
    {
        _ = await engine.BackupAsync(System.IO.Stream.Null);
        SnapshotResult[] all = await Task.WhenAll(engine.Groups.Select(static it => it.SnapshotAsync().AsTask()));
        return all.All(static it => it.IsTaken) ? "ok" : string.Join("; ", all);
    }

    private async Task<string> WriteAsync(string[] keys, Action<Transaction, string> write)
    {
        TransactionResult result = await store.RunTransactionAsync(transaction =>
        {
            Array.ForEach(keys, key => write(transaction, key));
            return default;
        });
        return result.IsCommitted ? "ok" : result.Refusal.Code == StoreRefusalCode.StoreFull ? "full" : $"{result}";
    }

    private async Task<string> ChangeAsync(string[] keys, Func<DocumentChange, string, DocumentChange> write)
    {
        DocumentReceipt receipt = await document.CommitAsync(keys.Aggregate(new DocumentChange(), write));
        return receipt.Outcome == Outcome.Acknowledged ? "ok"
            : receipt.Refusal.Code == RefusalCode.MemoryFull ? "full"
            : $"{receipt} {document.Fault}".ReplaceLineEndings(" ");
    }
}
