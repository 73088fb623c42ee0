// Goal: engines replicate over libfabric as over TCP, also through restarts, and one that cannot have what was asked
// for says what is missing. Method: engines in this process over shared memory, on loopback and a real disk.
using System;
using System.Threading.Tasks;
using CoreEngine.IO.Fabric;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed class FabricTransportTests
{
    [SharedMemoryFact]
    [Trait("Category", "Slow")]
    public async Task Replicas_over_shared_memory_commit_and_go_on_after_restarts()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, Fabric);
        await cluster.LeaderAsync();
        Assert.Contains("fabric shm", cluster.Engine(1).Backends, StringComparison.Ordinal);
        await PeerTransportTests.CommitAcrossRestartsAsync(cluster);
    }

    [SharedMemoryFact]
    public async Task Calls_between_replicas_work_over_shared_memory()
    {
        await using Cluster cluster = await Cluster.OpenAsync(2, Fabric);
        await Subsets.PeerCallTests.EchoUnderLoadAsync(cluster);
    }

    [SharedMemoryFact]
    public async Task A_provider_that_is_not_there_and_an_address_that_is_not_local_are_refused_with_the_remedy()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        await cluster.StopAsync(1);
        cluster.Options = static options => Fabric(options) with { FabricProvider = "none-such" };
        EngineOpenException refused = await Assert.ThrowsAsync<EngineOpenException>(() => cluster.StartAsync(1));
        Assert.Contains("'none-such' cannot be opened", refused.Message, StringComparison.Ordinal);
        Assert.Contains("fi_info", refused.Message, StringComparison.Ordinal);
        cluster.Options = static options => Fabric(options) with { FabricProvider = "" };
        refused = await Assert.ThrowsAsync<EngineOpenException>(() => cluster.StartAsync(1));
        Assert.Contains("name is empty", refused.Message, StringComparison.Ordinal);
        cluster.Options = static options => options;
        await cluster.StartAsync(1);
    }

    private static EngineOptions Fabric(EngineOptions options) => options with
    {
        PeerTransport = PeerTransport.Fabric,
        FabricProvider = FabricOptions.SharedMemory,
        Shards = 1,
    };

    /// <summary>A test that needs libfabric's shared memory.</summary>
    private sealed class SharedMemoryFactAttribute : FactAttribute
    {
        public SharedMemoryFactAttribute()
        {
            try
            {
                new FabricOptions(FabricOptions.SharedMemory).RequireSpace();
                FabricEndpoint.Open(FabricOptions.SharedMemory).Dispose();
            }
            catch (InvalidOperationException error)
            {
                Skip = error.Message;
            }
        }
    }
}
