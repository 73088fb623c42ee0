using System;
using System.IO;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using Xunit;

namespace CoreEngine.Hosting.Tests;

public sealed class BankSampleTests
{
    [Fact]
    public async Task The_client_detects_the_lying_replica_as_the_readme_shows()
    {
        string readme = await File.ReadAllTextAsync(Path.Combine(SourceTree.Root, "src/samples/Bank/README.md"));

        ChildResult run = await ChildProcess.RunAsync(
            ["dotnet", Path.Combine(AppContext.BaseDirectory, "Bank.dll")], timeout: TimeSpan.FromMinutes(3));

        Assert.Contains($"```text\n{run.Output.Trim()}\n```", readme, StringComparison.Ordinal);
        Assert.Equal(0, run.ExitCode);
    }
}
