using System;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.DocumentSteps;

namespace CoreEngine.Tests.Documents;

/// <summary>A deleted document's contents leave every file, without further writes and without loss to others.
/// </summary>
public sealed class DocumentErasureTests
{
    private const string Secret = "first-private-note";
    private const string Other = "second-private-note";

    [SimulatedFact]
    public async Task Deleted_contents_leave_all_replicas_and_a_group_keeps_its_log()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, SnapshotsAfter(TimeSpan.FromMilliseconds(300)));
        _ = await cluster.CommitAsync(7);
        await WriteAsync(cluster, "kept", Other);
        await WriteAsync(cluster, "private", Secret);
        await UntilAsync(() => cluster.Replicas.All(id => Holds(cluster, id, Secret)));

        await DeleteAsync(cluster, "private");

        await UntilAsync(() => cluster.Replicas.All(id => !Holds(cluster, id, Secret)));
        Assert.All(cluster.Replicas, id => Assert.Equal(0, cluster.Runtime(id).Snapshots.Taken));
        await cluster.StopAsync(1, 2, 3);
        await Task.WhenAll(cluster.Replicas.Select(id => cluster.StartAsync(id)));
        await UntilAsync(() => cluster.Replicas.All(id => cluster.Machine(id).Heads.ContainsValue(7)));
        Assert.All(cluster.Replicas, id => Assert.True(Holds(cluster, id, Other)));
        Assert.True(await cluster.Engine(2).Documents.IsDeletedAsync("private"));
    }

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Ordered_changes_leave_the_control_groups_log(int shards)
    {
        await using Cluster cluster = await Cluster.OpenAsync(
            3, it => SnapshotsAfter(TimeSpan.FromMilliseconds(300))(it) with { Shards = shards });
        string[] names = ["a", "b", "c", "d"];
        foreach (string name in names)
        {
            await WriteAsync(cluster, name, "public");
            Document document = await cluster.Engine(1).Documents.OpenAsync(name);
            DocumentChange change = new DocumentChange().Add(document.Set("names"), Secret);
            await UntilAsync(async () => (await document.CommitInOrderAsync(change)).Outcome == Outcome.Committed);
        }

        await Task.WhenAll(names.Select(name => DeleteAsync(cluster, name)));

        await UntilAsync(() => cluster.Replicas.All(id => !Holds(cluster, id, Secret)));
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_replica_that_was_retired_with_an_unshared_deletion_still_erases()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, SnapshotsAfter(TimeSpan.FromMilliseconds(300)));
        await WriteAsync(cluster, "kept", Other);
        Document alone = await cluster.Engine(3).Documents.OpenAsync("alone");
        Assert.Equal(3, (await alone.Counter("n").AddAsync(1, copies: 3)).Copies);
        await cluster.StopAsync(1, 2);
        Assert.Equal(Outcome.LocalOnly, (await alone.Register("note").SetAsync(Secret)).Outcome);
        Assert.Equal(Outcome.LocalOnly, (await cluster.Engine(3).Documents.DeleteAsync("alone")).Outcome);
        await cluster.StopAsync(3);

        await Task.WhenAll(cluster.StartAsync(1), cluster.StartAsync(2));
        _ = await Task.WhenAll(cluster.Running.Select(id => cluster.Engine(id).Documents.OpenAsync("kept").AsTask()));
        await ChangeReplicasAsync(cluster, [], [3]);
        await cluster.StartAsync(3);
        await ChangeReplicasAsync(cluster, [new Peer(3, cluster.Address(3))], []);

        await UntilAsync(async () => await cluster.Engine(1).Documents.IsDeletedAsync("alone"));
        await UntilAsync(() => cluster.Replicas.All(id => !Holds(cluster, id, Secret)));
    }

    [Fact]
    public async Task Deleted_contents_leave_recycled_files_too()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1, SnapshotsAfter(TimeSpan.FromMilliseconds(300)));
        SegmentedLog log = cluster.Runtime(1).Context.Shard.Log;
        while (log.SegmentsRecycled < 4)
        {
            await WriteAsync(cluster, "private", Secret + RandomNumberGenerator.GetHexString(40_000));
        }

        await DeleteAsync(cluster, "private");

        await UntilAsync(() => !Holds(cluster, 1, Secret));
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_second_erasure_waits_and_is_not_forgotten_at_a_restart()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1, SnapshotsAfter(TimeSpan.Zero));
        SegmentedLog log = cluster.Runtime(1).Context.Shard.Log;
        await WriteAsync(cluster, "first", Secret);
        await DeleteAsync(cluster, "first");
        await UntilAsync(async () => await SnapshotAsync(cluster) && !Holds(cluster, 1, Secret));
        ulong segment = log.Segments.Newest.Sequence;

        await WriteAsync(cluster, "second", Other);
        await DeleteAsync(cluster, "second");
        await UntilAsync(async () => await SnapshotAsync(cluster) && !Holds(cluster, 1, Other, "*snap*"));
        await cluster.StopAsync(1);
        Assert.Equal(segment, log.Segments.Newest.Sequence);
        Assert.True(Holds(cluster, 1, Other));

        await cluster.StartAsync(1);
        await UntilAsync(async () => await SnapshotAsync(cluster) && !Holds(cluster, 1, Other));
    }

    private static Func<EngineOptions, EngineOptions> SnapshotsAfter(TimeSpan age) => it => QuickClose(it) with
    {
        NamedDocuments = new()
        {
            ReportEvery = TimeSpan.FromMilliseconds(50),
            OpenTimeout = Cluster.Patience,
            Snapshots = new() { Age = age, Compression = SnapshotCompression.None },
        },
    };

    private static async Task WriteAsync(Cluster cluster, string name, string text)
    {
        Document[] copies = await Task.WhenAll(
            cluster.Replicas.Select(id => cluster.Engine(id).Documents.OpenAsync(name).AsTask()));
        Assert.Equal(Outcome.Acknowledged, (await copies[0].Register("note").SetAsync(text)).Outcome);
    }

    private static async Task DeleteAsync(Cluster cluster, string name) =>
        Assert.Equal(Outcome.Acknowledged, (await cluster.Engine(1).Documents.DeleteAsync(name)).Outcome);

    private static Task ChangeReplicasAsync(Cluster cluster, Peer[] add, uint[] remove) => UntilAsync(
        async () => (await cluster.Engine(1).ChangeReplicasAsync(add, remove)).Outcome == Outcome.Committed);

    private static async Task<bool> SnapshotAsync(Cluster cluster)
    {
        Document any = await cluster.Engine(1).Documents.OpenAsync("any");
        return (await new Group(any.Replication.Log).SnapshotAsync()).IsTaken;
    }

    /// <summary>Searches again if a file is renamed meanwhile, because the search could miss it.</summary>
    private static bool Holds(Cluster cluster, uint replica, string text, string pattern = "*")
    {
        while (true)
        {
            string[] files = Directory.GetFiles(cluster.Directory(replica), pattern);
            bool holds = files.Any(file => Contains(file, text));
            if (holds || files.Order().SequenceEqual(Directory.GetFiles(cluster.Directory(replica), pattern).Order()))
            {
                return holds;
            }
        }
    }

    private static bool Contains(string path, string text)
    {
        try
        {
            // The lock file is empty, and cannot be opened.
            return new FileInfo(path).Length > 0
                && File.ReadAllBytes(path).AsSpan().IndexOf(Encoding.UTF8.GetBytes(text)) >= 0;
        }
        catch (FileNotFoundException)
        {
            return false;
        }
    }
}
