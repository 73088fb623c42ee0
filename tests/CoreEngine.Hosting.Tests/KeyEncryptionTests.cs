using System;
using System.Linq;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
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
        await using var cluster = new HostCluster(1, AddKeysInDevelopment);
        await cluster.StartAllAsync();
        IDataProtector protector = cluster[1].GetDataProtector("login");
        Assert.Equal("ada", protector.Unprotect(protector.Protect("ada")));
    }

    [Fact]
    public async Task An_instance_in_development_adds_no_plain_key_to_an_encrypted_ring()
    {
        using X509Certificate2 certificate = KeyRingTests.Certificate();
        Action<CoreEngineBuilder> add = engine =>
            engine.AddDataProtectionKeys().Services.AddDataProtection().ProtectKeysWithCertificate(certificate);
        await using var cluster = new HostCluster(1, engine => add(engine));
        await cluster.StartAllAsync();
        _ = cluster[1].GetDataProtector("login").Protect("ada");
        await cluster.StopAsync(1);

        add = AddKeysInDevelopment;
        await cluster.StartAllAsync();
        var error = Assert.Throws<CryptographicException>(() => cluster[1].GetDataProtector("login").Protect("ada"));
        Assert.Contains("are encrypted", error.InnerException!.Message, StringComparison.Ordinal);
        Assert.Single(cluster[1].GetRequiredService<IKeyManager>().GetAllKeys());
    }

    private static void AddKeysInDevelopment(CoreEngineBuilder engine)
    {
        AddKeys(engine);
        var environment = (IHostEnvironment)engine.Services
            .Single(static it => it.ServiceType == typeof(IHostEnvironment)).ImplementationInstance!;
        environment.EnvironmentName = Environments.Development;
    }

    private static void AddKeys(CoreEngineBuilder engine) =>
        engine.AddDataProtectionKeys().Services.Configure<KeyManagementOptions>(static it => it.XmlEncryptor = null);
}
