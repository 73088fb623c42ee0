using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Documents;

/// <summary>A cluster's first document, when the request for it reaches only one replica.</summary>
public sealed class FirstDocumentTests
{
    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task The_first_named_document_reaches_replicas_that_never_asked_for_one(int shards)
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, options => options with { Shards = shards });
        _ = await cluster.LeaderAsync();
        await Ambient.Delay(5000);
        Assert.DoesNotContain(cluster.Replicas, id => HasControlGroup(cluster, id));

        Document cart = await cluster.Engine(2).Documents.OpenAsync("cart");
        Assert.Equal(3, (await cart.Set("items").AddAsync("milk", 3)).Copies);
    }

    [SimulatedFact]
    public async Task The_first_named_document_needs_no_group()
    {
        await using var cluster = new DiskCluster(3);
        _ = await Task.WhenAll(cluster.Replicas.Select(cluster.StartEngineAsync));
        await Ambient.Delay(30_000);
        Document cart = await cluster.Engine(3).Documents.OpenAsync("cart");
        Assert.Equal(3, (await cart.Set("items").AddAsync("milk", 3)).Copies);
    }

    [SimulatedFact]
    public async Task A_release_that_adds_a_numbered_document_leaves_the_other_replicas_alone()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3);
        _ = await Assert.ThrowsAsync<EngineOpenException>(
            () => cluster.Engine(1).OpenDocumentAsync("carts", new() { Number = 9 }).AsTask());
        Assert.Equal([true, false, false], cluster.Replicas.Select(id => HasControlGroup(cluster, id)));
    }

    [SimulatedFact]
    public async Task A_majority_forms_the_control_group_and_the_last_replica_enters_it_when_it_returns()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3);
        _ = await cluster.LeaderAsync();

        // The members tell each other which groups they store.
        await Ambient.Delay(2000);
        await cluster.StopAsync(2);
        await cluster.StopAsync(3);
        EngineOpenException error = await Assert.ThrowsAsync<EngineOpenException>(
            () => cluster.Engine(1).Documents.OpenAsync("cart").AsTask());
        Assert.Matches("Unreachable: replica.*3", error.Message);

        await cluster.StartAsync(2);
        Document cart = await cluster.Engine(1).Documents.OpenAsync("cart");
        Assert.Equal(2, (await cart.Set("items").AddAsync("tea")).Copies);

        await cluster.StartAsync(3);
        Assert.Equal(3, (await cart.Set("items").AddAsync("milk", 3)).Copies);
    }

    private static bool HasControlGroup(Cluster cluster, uint replica) =>
        cluster.Engine(replica).Host.Documents.IsStored(ControlGroup.Id);
}
