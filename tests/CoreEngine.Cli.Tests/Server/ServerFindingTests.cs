using System;
using System.Linq;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Demo;
using CoreEngine.Cli.Resp;
using Xunit;

namespace CoreEngine.Cli.Tests.Server;

/// <summary>The server's status and INFO print the engine's findings.</summary>
public sealed class ServerFindingTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_server_is_ready_only_while_its_histories_serve_and_both_reports_say_why()
    {
        using var directory = new ScratchDirectory(AppContext.BaseDirectory);
        using ServerCluster cluster = DemoCluster.Format(directory.Path);
        await cluster.StartAsync();
        ServerProcess[] servers = [.. cluster.Replicas];
        using RespConnection client = await RespConnection.ConnectAsync(servers[0].Client, Timeout, default);
        await ExpectAsync(isReady: true, "none");

        await servers[2].KillAsync();
        await ExpectAsync(isReady: true, "replica 3 is unreachable");

        await servers[1].KillAsync();
        await ExpectAsync(isReady: false, "kv: no quorum");

        Task ExpectAsync(bool isReady, string cause) => UntilAsync(async () =>
        {
            JsonNode status = JsonNode.Parse((await client.CallAsync("CE.ADMIN", "STATUS")).String!)!;
            string info = RespReply.FieldsOf((await client.CallAsync("INFO", "replication")).String!)["problems"];
            return (bool)status["ready"]! == isReady
                && new[] { $"{status["problems"]}", info }.All(it => it.Contains(cause, StringComparison.Ordinal));
        });
    }
}
