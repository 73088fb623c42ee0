using System;
using CoreEngine.IO.Fabric;
using CoreEngine.IO.Tests.Transport;
using CoreEngine.IO.Transport;
using Xunit;

namespace CoreEngine.IO.Tests.Fabric;

/// <summary>Tests of fabrics run one after the other: they share what libfabric keeps for the process, and the
/// machine's few cores.</summary>
[CollectionDefinition(Name)]
public sealed class FabricCollection
{
    internal const string Name = "Fabric";
}

/// <summary>The suite over memory that the processes of one machine share.</summary>
[NeedsFabric("shm")]
[Collection(FabricCollection.Name)]
public sealed class SharedMemoryFabricConformanceTests : TransportConformance
{
    private protected override MadeTransport Make(TransportOptions options) => FabricMaker.Make(options, "shm");
}

/// <summary>The suite over TCP, through libfabric's reliable datagrams.</summary>
[NeedsFabric("tcp;ofi_rxm")]
[Collection(FabricCollection.Name)]
public sealed class TcpFabricConformanceTests : TransportConformance
{
    private protected override MadeTransport Make(TransportOptions options) =>
        FabricMaker.Make(options, "tcp;ofi_rxm");
}

/// <summary>The suite as over a network provider that has no descriptor to wait on, such as efa.</summary>
[NeedsFabric("tcp;ofi_rxm")]
[Collection(FabricCollection.Name)]
[Trait("Category", "Long")]
public sealed class PolledFabricConformanceTests : TransportConformance
{
    private protected override MadeTransport Make(TransportOptions options) =>
        FabricMaker.Make(options, "tcp;ofi_rxm", polls: true);
}

/// <summary>Makes started transports.</summary>
internal static class FabricMaker
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);

    internal static MadeTransport Make(
        TransportOptions options, string provider, int lossSeconds = 20, bool polls = false)
    {
        var transport = new FabricTransport(options, new FabricOptions(provider)
        {
            ForcesPolling = polls,
            ConnectTimeout = Patience,
            LossTimeout = TimeSpan.FromSeconds(lossSeconds),
        });
        transport.Start();
        return new MadeTransport(transport, transport.BoundEndpoint, () => transport.Counters);
    }
}
