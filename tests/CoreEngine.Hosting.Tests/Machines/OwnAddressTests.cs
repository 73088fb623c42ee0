using System;
using System.IO;
using System.Net;
using System.Net.Sockets;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Hosting.Tests.Machines;

/// <summary>An empty replica first checks whether another process answers at its address.</summary>
[Trait("Category", "Slow")]
public sealed class OwnAddressTests
{
    [Fact]
    public async Task A_proxy_that_hangs_up_late_is_not_taken_for_a_replica()
    {
        await using HostCluster cluster = Create();
        using var proxy = new TcpListener((IPEndPoint)cluster.PeerOf(1).EndPoint);
        proxy.Start();

        Task starting = Task.Run(() => cluster.StartAsync(1));
        using (await proxy.AcceptSocketAsync())
        {
            proxy.Stop();
            await Task.Delay(TimeSpan.FromSeconds(1));
        }

        await starting;
        Assert.Equal(1, await cluster.CountAsync(1, "a"));
    }

    [Fact]
    public async Task A_running_replica_stops_the_start_before_anything_is_written()
    {
        await using HostCluster cluster = Create();
        await cluster.StartAsync(1);

        EngineOpenException error = await Assert.ThrowsAsync<EngineOpenException>(
            () => cluster.StartWithAsync(2, new() { ["Replica"] = "1" }));

        Assert.Contains("Another process already answers", error.Message, StringComparison.Ordinal);
        Assert.False(Directory.Exists(cluster.DirectoryOf(2)));
    }

    private static HostCluster Create()
    {
        var cluster = new HostCluster(1, static engine => engine.AddGroup<Tally>("a")) { Peers = [] };
        cluster.Settings["Replicas"] = "1";
        cluster.Settings["Address"] = $"127.0.0.{{id}}:{((IPEndPoint)cluster.PeerOf(1).EndPoint).Port}";
        cluster.Settings["FormatIfEmpty"] = null;
        return cluster;
    }
}
