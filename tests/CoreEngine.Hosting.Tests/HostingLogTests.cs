using System.Threading.Tasks;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Xunit;

namespace CoreEngine.Hosting.Tests;

public class HostingLogTests
{
    [SimulatedFact]
    public async Task RestoreFrom_on_a_formatted_directory_logs_a_warning()
    {
        using var log = new WarningLog();
        await using var cluster = new HostCluster(
            1, engine => engine.AddGroup<Tally>("tally").Services.AddSingleton<ILoggerProvider>(log));
        await cluster.StartAllAsync();
        await cluster.StopAsync(1);
        Assert.DoesNotContain("RestoreSkipped", log.Events);
        cluster.Settings["RestoreFrom"] = "backup";
        await cluster.StartAllAsync();
        Assert.Contains("RestoreSkipped", log.Events);
    }
}
