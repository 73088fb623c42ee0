using System;
using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Threading.Tasks;
using CoreEngine.Hosting.DataProtection;
using CoreEngine.Simulation.Engines;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests;

/// <summary>Goal: a cut-off instance does not accept a revoked key for good. Method: a store without an engine, so that
/// days of virtual time are quick.</summary>
public sealed class KeyRingAgeTests
{
    [Fact]
    public Task Keys_are_used_for_a_day_after_a_quorum_has_confirmed_them() =>
        new VirtualEnvironment(1).RunAsync(UseKeysAsync, TimeSpan.FromDays(5));

    private static async Task UseKeysAsync()
    {
        var store = new Store();
        var services = new ServiceCollection();
        services.AddLogging().AddCoreEngine(new ConfigurationBuilder().Build()).AddDataProtectionKeys();
        await using ServiceProvider all = services.AddSingleton(new KeyRepository(store)).BuildServiceProvider();
        IDataProtector protector = all.GetRequiredService<IDataProtectionProvider>().CreateProtector("cookies");
        string cookie = protector.Protect("ada");
        await UseAfterAsync(hours: 20);
        store.OutageCause = "no leader";
        await UseAfterAsync(hours: 23);
        var error = await Assert.ThrowsAsync<CryptographicException>(() => UseAfterAsync(hours: 2));
        Assert.Matches("revocation.*no leader", error.InnerException!.Message);

        store.OutageCause = null;
        await UseAfterAsync(hours: 0);

        // An idle instance has asked for no confirmation, so a short outage does not count against it.
        await Ambient.Delay(TimeSpan.FromHours(30));
        store.OutageCause = "an election";
        await UseAfterAsync(hours: 0);
        _ = await Assert.ThrowsAsync<CryptographicException>(() => UseAfterAsync(hours: 1));

        async Task UseAfterAsync(int hours)
        {
            await Ambient.Delay(TimeSpan.FromHours(hours));
            Assert.Equal("ada", protector.Unprotect(cookie));
        }
    }

    private sealed class Store : IKeyStore
    {
        public string Name => "keys";

        public ImmutableList<string> Elements { get; private set; } = [];

        public bool HasLoaded => true;

        public string? OutageCause { get; set; }

        public string? TryCatchUp() => OutageCause;

        public void Commit(KeyRingChange change) => Elements = Elements.Add(change.Xml);
    }
}
