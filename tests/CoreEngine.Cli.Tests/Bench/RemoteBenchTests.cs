// Goal: 'coreengine-lab bench --peers' measures replicas that run, tells what it saw, and what is wrong with its input.
// Method: the tool's own entry against a replica of this process on loopback, with short rows.
using System;
using System.IO;
using System.Linq;
using System.Net;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Cli.Commands;
using CoreEngine.Cli.Tests.Commands;
using CoreEngine.Cli.Tests.Server;
using Xunit;

namespace CoreEngine.Cli.Tests.Bench;

[Collection(nameof(ConsoleOwners))]
public sealed class RemoteBenchTests
{
    [Fact]
    [Trait("Category", "Slow")]
    public async Task Rows_and_page_of_a_running_replica_are_written()
    {
        using var directory = new ScratchDirectory();
        await using ServedReplica replica = await ServedReplica.StartAsync();

        (int code, string output, string notes) = await ShowTests.Run(
            "bench", "--peers", $"{replica.Endpoint}", "--seconds", "0.15", "--repetitions", "1",
            "--payloads", "16", "--outstanding", "1", "32", "--cores", "0", "--bind", "127.0.0.1",
            "--json", directory.Sub("rows.json"), "--report", directory.Sub("page.html"));

        Assert.True(code == ExitCode.Ok, output + notes);
        Assert.Contains("remote-resp", output, StringComparison.Ordinal);
        Assert.Contains("the replicas agree", output, StringComparison.Ordinal);
        using var rows = JsonDocument.Parse(await File.ReadAllTextAsync(directory.Sub("rows.json")));
        int[] outstanding = [.. rows.RootElement.EnumerateArray()
            .Where(static row => row.GetProperty("layer").GetString() == "remote-resp")
            .Select(static row => row.GetProperty("outstanding").GetInt32())];
        Assert.Equal([1, 32], outstanding);
        double[] rates = [.. rows.RootElement.EnumerateArray()
            .Select(static row => row.GetProperty("rate").GetDouble())];
        Assert.All(rates, static rate => Assert.True(rate > 1));

        // Open loops are in it, and it needs nothing from elsewhere.
        string page = await File.ReadAllTextAsync(directory.Sub("page.html"));
        Assert.Contains("Latency against offered load", page, StringComparison.Ordinal);
        Assert.Contains("<svg", page, StringComparison.Ordinal);
        Assert.DoesNotContain("http", page, StringComparison.Ordinal);
        Assert.DoesNotContain("<script", page, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_replica_that_nobody_runs_is_named()
    {
        (int code, _, string notes) = await ShowTests.Run("bench", "--peers", "127.0.0.1:1");

        Assert.Equal(ExitCode.Fault, code);
        Assert.Contains("127.0.0.1:1 cannot be reached", notes, StringComparison.Ordinal);
        Assert.Contains("coreengine run", notes, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--peers", "nowhere", "expected a host and port")]
    [InlineData("--cores", "2-1", "--cores")]
    [InlineData("--cores", "x", "--cores")]
    [InlineData("--bind", "no-such-card", "lo")]
    [InlineData("--payloads", "8", "--payloads")]
    [InlineData("--outstanding", "0", "--outstanding")]
    public async Task What_makes_no_sense_is_refused_with_its_remedy(string option, string value, string expected)
    {
        string[] peers = option == "--peers" ? [] : ["--peers", "127.0.0.1:1"];

        (int code, _, string notes) = await ShowTests.Run(["bench", .. peers, option, value]);

        Assert.Equal(ExitCode.BadInput, code);
        Assert.Contains(expected, notes, StringComparison.Ordinal);
    }

    [Fact]
    public void Cores_are_read_as_lists_and_ranges()
    {
        Assert.Equal([0, 2, 3, 4], BenchCommand.ReadCores("2-4, 0"));
        Assert.Equal(IPAddress.Loopback, BenchCommand.ReadBind("127.0.0.1"));
        Assert.Equal(IPAddress.Loopback, BenchCommand.ReadBind("lo"));
    }
}
