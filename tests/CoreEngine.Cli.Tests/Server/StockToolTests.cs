// Goal: the stock tools work against the server as they are.
// Method: redis-cli and redis-benchmark as processes; without them the tests are skipped, with that reason.
using System;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using Xunit;

namespace CoreEngine.Cli.Tests.Server;

public sealed class StockToolTests
{
    [InstalledFact("redis-cli")]
    public async Task Redis_cli_reads_what_it_wrote()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();

        Assert.Equal("OK", await RunAsync(replica, "redis-cli", "SET", "greeting", "hello world"));
        Assert.Equal("hello world", await RunAsync(replica, "redis-cli", "GET", "greeting"));
        Assert.Contains(
            "role:leader", await RunAsync(replica, "redis-cli", "INFO", "replication"), StringComparison.Ordinal);
    }

    [InstalledFact("redis-cli")]
    public async Task Redis_cli_changes_and_reads_the_document()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();

        Assert.Equal("2", await RunAsync(replica, "redis-cli", "C.SADD", "cart", "bread", "green tea"));
        Assert.Equal("bread\ngreen tea", await RunAsync(replica, "redis-cli", "C.SMEMBERS", "cart"));
        Assert.Equal("5", await RunAsync(replica, "redis-cli", "C.INCRBY", "visits", "5"));
    }

    [InstalledFact("redis-benchmark")]
    public async Task Redis_benchmark_runs_pipelined()
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();

        string output = await RunAsync(
            replica, "redis-benchmark", "-n", "5000", "-P", "16", "-c", "20", "-t", "ping,set,get,incr", "--csv");

        Assert.All(["PING_MBULK", "SET", "GET", "INCR"], test =>
            Assert.Contains($"\"{test}\"", output, StringComparison.Ordinal));
        Assert.DoesNotContain("ERR", output, StringComparison.Ordinal);
    }

    private static async Task<string> RunAsync(ServedReplica replica, string tool, params string[] arguments)
    {
        ChildResult result = await ChildProcess.RunAsync([tool, "-p", $"{replica.Endpoint.Port}", .. arguments]);
        Assert.Equal((0, string.Empty), (result.ExitCode, result.Errors.Trim()));
        return result.Output.Trim();
    }
}
