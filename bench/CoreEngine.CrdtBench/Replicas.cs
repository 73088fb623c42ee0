using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Load.Cluster;
using CoreEngine.Model;

namespace CoreEngine.CrdtBench;

/// <summary>The replicas of one document in this process, on loopback and the disk, with default options.</summary>
internal sealed class Replicas(Engine[] engines, Document[] documents) : IAsyncDisposable
{
    /// <summary>The replica that takes the calls.</summary>
    internal Document Document => documents[0];

    internal Engine Engine => engines[0];

    internal static async Task<Replicas> OpenAsync(string home, int count)
    {
        Engine[] engines = await Task.WhenAll(
            LocalCluster.Format(home, count).Select(static async settings => await Engine.OpenAsync(settings)));
        var options = new DocumentOptions { Number = 7, OpenTimeout = TimeSpan.FromMinutes(1) };
        return new Replicas(
            engines, await Task.WhenAll(engines.Select(engine => engine.OpenDocumentAsync("bench", options).AsTask())));
    }

    internal static bool IsDone(DocumentReceipt receipt) => receipt.Outcome == Outcome.Acknowledged;

    internal static string[] Elements(int count) => [.. Enumerable.Range(0, count).Select(static i => $"element-{i}")];

    internal async Task<DocumentSet> FillAsync(string name, string[] elements)
    {
        DocumentSet set = Document.Set(name);
        var change = new DocumentChange();
        foreach (string[] chunk in elements.Chunk(2000))
        {
            Array.ForEach(chunk, element => change.Add(set, element));
            DocumentReceipt receipt = await Document.CommitAsync(change);
            _ = IsDone(receipt) ? change.Clear() : throw new InvalidOperationException($"Filling failed: {receipt}");
        }

        await SettleAsync();
        return set;
    }

    /// <summary>Waits until every replica has all writes, so that the next row does not pay for them.</summary>
    internal async Task SettleAsync()
    {
        DocumentRead written = DocumentRead.AtLeast((await Document.Flag("any").ReadAsync()).Token);
        foreach (Document document in documents)
        {
            Refusal refusal = await document.WaitAsync(written);
            if (refusal.Code != RefusalCode.None)
            {
                throw new InvalidOperationException($"A replica did not catch up: {refusal}");
            }
        }
    }

    internal ValueTask StopLastAsync() => engines[^1].DisposeAsync();

    public async ValueTask DisposeAsync() =>
        await Task.WhenAll(engines.Select(static engine => engine.DisposeAsync().AsTask()));
}
