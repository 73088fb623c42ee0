// Goal: a fabric transport that is disposed under load never takes its process with it, nor does the end of its peer.
// Method: a process of its own opens, loads and disposes two hundred pairs, each in one of four ways.
using System;
using System.Globalization;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.IO.Tests.Transport;
using Xunit;

namespace CoreEngine.IO.Tests.Fabric;

/// <summary>What libfabric makes of an end in the middle of its work.</summary>
[Collection(FabricCollection.Name)]
[Trait("Category", "Long")]
public sealed class FabricTurnoverTests
{
    private const int Rounds = 200;
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(20);

    [FabricFact("shm")]
    public Task Io_Fabric_SharedMemoryEndsUnderLoadWithoutACrash() => RunAsync("shm");

    [FabricFact("tcp;ofi_rxm")]
    public Task Io_Fabric_TcpEndsUnderLoadWithoutACrash() => RunAsync("tcp;ofi_rxm");

    private static async Task RunAsync(string provider)
    {
        string[] arguments =
        [
            typeof(FabricTurnoverTests).Assembly.Location,
            Program.Turnover,
            provider,
            Rounds.ToString(CultureInfo.InvariantCulture),
        ];
        ChildResult result = await ChildProcess.RunAsync(["dotnet", .. arguments], timeout: Patience);
        Assert.True(result.ExitCode == 0, $"{provider}: {result}");
    }
}
