using System;
using System.Collections.Generic;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients;
using CoreEngine.Clients.Serving;
using CoreEngine.Hosting.Configuration;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Xunit;
using static CoreEngine.Hosting.Tests.Clients.ClientSite;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>Goal: what a client cannot do, or must not, stops its start with the reason and the remedy.</summary>
public sealed class SettingsTests
{
    [SimulatedFact]
    public async Task One_error_lists_all_that_a_client_cannot_use()
    {
        await using var site = new ClientSite(1, static it => it.AddGroup<StatelessMachine>("raw").AddDocument("doc")
            .AddShardedStore().AddSignalRBackplane().AddGroup<Notes>("signed")
            .ConfigureHotStuff("signed", static it => it));

        var error = await Assert.ThrowsAnyAsync<OptionsValidationException>(() => site.LaunchClientAsync(A));

        Assert.All(
            ["'raw'", "'doc'", "'store'", "SignalR", "HotStuff group 'signed'", "Add these only if"],
            text => Assert.Contains(text, error.Message, StringComparison.Ordinal));
    }

    [SimulatedTheory]
    [InlineData("none", "ClientAddress", "", "ClientAddress is required on a client")]
    [InlineData("none", "ClientAddress", "0.0.0.0:7102", "where to reach the replicas")]
    [InlineData("none", "ClientAddress", "node{id}.invalid:7102", "TransportSecurity is required")]
    [InlineData("none", "TransportSecurity:CertificateFile", "replica-{id}.pem", "certificates --client")]
    [InlineData("none", "Cluster", "", "Cluster is required")]
    [InlineData("none", "ClientAdress", "x", "did you mean ClientAddress")]
    [InlineData("none", "Groups:notes:Forwad", "true", "did you mean Forward")]
    [InlineData("none", "Backups:ProposalTimeout", "1s", "Backups:ProposalTimeout is not known")]
    [InlineData("none", "Replicas", "300", "but is 300")]
    [InlineData("1", "ClientAddress", "0.0.0.0:7102", "even with TrustedNetwork")]
    [InlineData("none", "FeatureLevel", "3", "FeatureLevel is no longer a setting; remove it")]
    [InlineData("1", "FeatureLevel", "3", "FeatureLevel is no longer a setting; remove it")]
    [InlineData("1", "ClientAddress", "7102", "expected a host and port")]
    public async Task A_mistake_is_named(string replica, string key, string value, string expected)
    {
        await using var site = new ClientSite(1, static it => it.AddGroup<Notes>("notes"));
        Dictionary<string, string?> settings =
            new() { ["Replica"] = replica, [key] = value, ["TrustedNetwork"] = "true" };

        Task start = Task.Run(() => site.Hosts.StartWithAsync(1, settings));

        var error = await Assert.ThrowsAnyAsync<OptionsValidationException>(() => start);
        Assert.Contains(expected, error.Message, StringComparison.Ordinal);
    }

    [SimulatedTheory]
    [InlineData("Replica", "none")]
    [InlineData("ClientAddress", "localhost:7102")]
    public async Task A_setting_without_the_package_names_it(string key, string value)
    {
        await using var cluster = new HostCluster(1, static it => it.AddGroup<Notes>("notes"));

        Task start = Task.Run(() => cluster.StartWithAsync(1, new() { [key] = value }));

        var error = await Assert.ThrowsAnyAsync<OptionsValidationException>(() => start);
        Assert.Contains("AllowClients()", error.Message, StringComparison.Ordinal);
    }

    [SimulatedFact]
    public async Task A_replica_opens_no_port_unasked_and_does_not_start_as_a_client()
    {
        await using var site = new ClientSite(1, static it => it.AddGroup<Notes>("notes"));
        await site.Hosts.StartWithAsync(1, new() { ["ClientAddress"] = null });
        Assert.Null(site.Get<ClientPort>(1).Server);
        await site.Hosts.StopAsync(1);

        var error = await Assert.ThrowsAnyAsync<OptionsValidationException>(() => site.LaunchClientAsync(1));

        Assert.Contains("is a replica's data directory", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("shop-1", true)]
    [InlineData("shop-web-7d9f", false)]
    public void A_client_must_not_have_a_replicas_host_name(string host, bool isRefused)
    {
        CoreEngineBuilder builder = new ServiceCollection().AddCoreEngine(ConfigurationOfClient());

        Exception? error = Record.Exception(() => ClientSettings.Read(new SettingsBinder(null), builder, host));

        Assert.Equal(isRefused, error?.Message.Contains("is the host of replica 2", StringComparison.Ordinal) ?? false);
        Assert.Equal(isRefused, error is not null);
    }

    [Fact]
    public async Task A_test_of_a_clients_settings_gets_the_in_memory_engine()
    {
        var services = new ServiceCollection();
        _ = services.UseInMemoryCoreEngine().AddCoreEngine(ConfigurationOfClient()).AllowClients().AddGroup<Notes>("n");
        await using ServiceProvider provider = services.BuildServiceProvider();

        Assert.Equal("x", (await provider.GetRequiredService<IGroup<Notes>>().AppendAsync("k", "x")).Reply);
    }

    [SimulatedFact]
    public async Task Leader_services_and_backups_run_only_on_replicas()
    {
        List<string> runs = [];
        await using var site = new ClientSite(1, it => it.AddLeaderService<Job>().Services.AddSingleton(runs));
        await site.Hosts.StartAllAsync();
        await site.StartClientAsync(A, new() { ["Backups:Directory"] = "backups", ["Backups:Interval"] = "1s" });
        await Ambient.Delay(5000);

        Assert.Equal(["job"], runs);
        Assert.False(Directory.Exists(Path.Combine(site.Hosts.Root, "backups")));
    }

    private static IConfigurationRoot ConfigurationOfClient() => new ConfigurationBuilder().AddInMemoryCollection(
        new Dictionary<string, string?>
        {
            ["CoreEngine:Replica"] = "None",
            ["CoreEngine:Cluster"] = "shop",
            ["CoreEngine:Replicas"] = "3",
            ["CoreEngine:Address"] = "shop-{n}.invalid:7101",
            ["CoreEngine:ClientAddress"] = "localhost:720{id}",
        }).Build();

    private sealed class Job(List<string> runs) : ILeaderService
    {
        public Task RunAsync(Leadership leadership, CancellationToken cancellationToken)
        {
            runs.Add("job");
            return Task.Delay(-1, cancellationToken);
        }
    }
}
