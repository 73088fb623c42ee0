using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Hosting.Tests.Clients;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace CoreEngine.Hosting.Tests;

/// <summary>Goal: no instance stores cookie keys in the clear unless its application has chosen that. Method: undo the
/// choice that <see cref="HostCluster"/> makes.</summary>
public sealed class KeyEncryptionTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(ClientSite.A)]
    public async Task A_replica_or_client_without_an_encryptor_does_not_start(int id)
    {
        await using var site = new ClientSite(1, AddKeys);
        var error = await Assert.ThrowsAsync<InvalidOperationException>(
            () => id == 1 ? site.Hosts.StartAsync(id) : site.LaunchClientAsync(id));
        Assert.Matches("forge.*ProtectKeysWithCertificate.*NullXmlEncryptor", error.Message);
    }

    [Fact]
    public async Task Development_needs_no_encryptor()
    {
        await using var cluster = new HostCluster(1, static engine =>
        {
            AddKeys(engine);
            var environment = (IHostEnvironment)engine.Services
                .Single(static it => it.ServiceType == typeof(IHostEnvironment)).ImplementationInstance!;
            environment.EnvironmentName = Environments.Development;
        });
        await cluster.StartAllAsync();
        IDataProtector protector = cluster[1].GetDataProtector("login");
        Assert.Equal("ada", protector.Unprotect(protector.Protect("ada")));
    }

    private static void AddKeys(CoreEngineBuilder engine) =>
        engine.AddDataProtectionKeys().Services.Configure<KeyManagementOptions>(static it => it.XmlEncryptor = null);
}
