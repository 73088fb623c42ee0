using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Documents;

/// <summary>
/// Goal: a cluster serves again after all its volumes were restored from snapshots of different moments. Method: the
/// directories are copied under writes, two seconds apart, and later put back together.
/// </summary>
[Trait("Category", "Slow")]
public sealed class RestoredVolumeTests
{
    [SimulatedTheory]
    [InlineData("123")]
    [InlineData("132")]
    [InlineData("213")]
    [InlineData("231")]
    [InlineData("312")]
    [InlineData("321")]
    public async Task Replicas_that_start_together_serve_all_that_the_oldest_copy_had(string order)
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, DocumentSteps.QuickClose);
        await CopyAsync(cluster, order);
        await RestoreAsync(cluster);
        await Task.WhenAll(cluster.Replicas.Select(id => cluster.StartAsync(id)));
        await VerifyAsync(cluster);
    }

    [SimulatedFact]
    public async Task If_the_newest_copy_starts_too_late_the_error_names_a_remedy_that_works()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, DocumentSteps.QuickClose);
        await CopyAsync(cluster, "123");
        await RestoreAsync(cluster);
        await Task.WhenAll(cluster.StartAsync(1), cluster.StartAsync(2));
        _ = await cluster.LeaderAsync().Within(TimeSpan.FromSeconds(5));
        await Ambient.Delay(10_000);
        await cluster.StartAsync(3);
        EngineOpenException error = await Assert.ThrowsAsync<EngineOpenException>(() => OpenAllAsync(cluster));
        Assert.Contains("restore them again and start the newest copy first", error.Message, StringComparison.Ordinal);

        await RestoreAsync(cluster);
        foreach (uint replica in new uint[] { 3, 1, 2 })
        {
            await cluster.StartAsync(replica);
            await Ambient.Delay(10_000);
        }

        await VerifyAsync(cluster);
    }

    private static async Task CopyAsync(Cluster cluster, string order)
    {
        _ = await cluster.LeaderAsync();
        Document[] documents = await OpenAllAsync(cluster);
        await WriteAsync(cluster, documents, "before");
        foreach (uint replica in order.Select(static digit => (uint)(digit - '0')))
        {
            for (int round = 0; round < 20; round++)
            {
                await WriteAsync(cluster, documents, $"{replica}.{round}");
                await Ambient.Delay(100);
            }

            Copy(cluster.Directory(replica), $"{cluster.Directory(replica)}.copy");
        }
    }

    private static async Task RestoreAsync(Cluster cluster)
    {
        await cluster.StopAsync([.. cluster.Replicas]);
        foreach (string directory in cluster.Replicas.Select(cluster.Directory))
        {
            Directory.Delete(directory, recursive: true);
            Copy($"{directory}.copy", directory);
        }
    }

    private static void Copy(string source, string target)
    {
        _ = Directory.CreateDirectory(target);
        foreach (FileInfo file in new DirectoryInfo(source).GetFiles().Where(static file => file.Name != "LOCK"))
        {
            _ = file.CopyTo(Path.Combine(target, file.Name));
        }
    }

    private static async Task VerifyAsync(Cluster cluster)
    {
        Document[] documents = await OpenAllAsync(cluster);
        await WriteAsync(cluster, documents, "after");
        foreach (Document document in documents)
        {
            DocumentSet items = document.Set("items");
            DocumentReceipt ordered = await document.CommitInOrderAsync(
                new DocumentChange().Add(items, "ordered"),
                view => view.Contains(items, "before") && view.Contains(items, "after"));
            Assert.True(ordered.Outcome == Outcome.Committed, ordered.ToString());
        }
    }

    /// <summary>A numbered and a named document at each replica.</summary>
    private static async Task<Document[]> OpenAllAsync(Cluster cluster) =>
    [
        .. await DocumentSteps.OpenAsync(cluster, 3, cluster.Timeout),
        .. await Task.WhenAll(cluster.Replicas.Select(id => cluster.Engine(id).Documents.OpenAsync("cart").AsTask())),
    ];

    private static async Task WriteAsync(Cluster cluster, Document[] documents, string item)
    {
        foreach (uint replica in cluster.Replicas)
        {
            _ = await cluster.RetryAsync(
                () => cluster.Group(replica).ProposeAsync(RecordingMachine.Command(1)),
                static receipt => receipt.Outcome == Outcome.Committed);
        }

        foreach (Document document in documents)
        {
            _ = await cluster.RetryAsync(
                () => document.Set("items").AddAsync(item, 3), static receipt => receipt.Copies == 3);
        }
    }
}
