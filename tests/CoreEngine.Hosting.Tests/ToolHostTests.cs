using System;
using System.IO;
using System.Linq;
using System.Reflection;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Configuration;
using CoreEngine.Recipes.Outbox;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace CoreEngine.Hosting.Tests;

/// <summary>A tool that loads the application has no effect outside its process.</summary>
public sealed class ToolHostTests
{
    [Theory]
    [InlineData("GetDocument.Insider", true)]
    [InlineData("dotnet-swagger", true)]
    [InlineData("efbundle", true)]
    [InlineData("ef, PublicKeyToken=adb9793829ddae60", true)]
    [InlineData("ef", false)]
    [InlineData("testhost", false)]
    public void Only_the_entry_assemblies_of_tools_count(string entry, bool isTool) =>
        Assert.Equal(isTool, TestReplica.ToolOf(new AssemblyName(entry)) is not null);

    [Fact]
    public async Task A_tool_runs_no_job_and_writes_to_no_directory_database_or_sink()
    {
        await using var cluster = new HostCluster(3, static engine => engine
            .AddOutbox<Invoices>("shop", static _ => throw new InvalidOperationException("the sink was created"))
            .AddGroup<SqlRunner>("sql")
            .AddLeaderService<Job>()
            .Services.AddSingleton(static _ => TestReplica.ForTool("ef", NullLoggerFactory.Instance)));
        cluster.Settings["Backups:Interval"] = "1s";
        cluster.Settings["ProposalTimeout"] = "2s";
        await cluster.StartAsync(1);

        // The services have ended while the host runs.
        await UntilAsync(() => cluster[1].GetServices<IHostedService>().OfType<BackgroundService>()
            .All(static service => service.ExecuteTask!.IsCompletedSuccessfully));
        Assert.Equal("shop", Assert.Single(cluster[1].GetRequiredService<Engine>().Groups).Name);
        var invoice = await HostCluster.CommitAsync(cluster.Group<Invoices>(), new OutboxCommand<string>("alice"));
        Assert.Equal(1, invoice.Reply);
        Assert.Equal(CommandStatus.Refused, (await cluster.Group<SqlRunner>().ProposeAsync("SELECT 1")).Status);

        // The check of the schema connects to read it, which creates an empty file.
        var directory = new DirectoryInfo(cluster[1].GetRequiredService<EngineOptions>().Directory);
        Assert.Equal(0, Assert.Single(directory.GetFiles()).Length);
        await cluster.StopAsync(1);
        Assert.Empty(Directory.GetFileSystemEntries(cluster.Root));
    }

    private sealed class Job : ILeaderService
    {
        public Task RunAsync(Leadership leadership, CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
