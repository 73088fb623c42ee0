using System;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Threading;
using System.Threading.Tasks;
using System.Xml.Linq;
using CoreEngine.Hosting.DataProtection;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.KeyManagement.Internal;
using Microsoft.AspNetCore.DataProtection.Repositories;
using Microsoft.AspNetCore.DataProtection.XmlEncryption;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Xunit;

namespace CoreEngine.Hosting.Tests;

public class KeyRingTests
{
    [Fact]
    [Trait("Category", "Slow")]
    public async Task Instances_share_new_keys_revocations_and_deletions()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddDataProtectionKeys());
        await Task.WhenAll(Enumerable.Range(1, 3).Select(cluster.StartAsync));
        await cluster.StartAllAsync();
        string[] cookies = await Task.WhenAll(
            Enumerable.Range(1, 3).Select(id => Task.Run(() => Protect(cluster[id]))));
        AllRead(cluster, cookies);

        Keys(cluster[1]).RevokeAllKeys(Ambient.UtcNow);
        Assert.Throws<CryptographicException>(() => Unprotect(cluster[1], cookies[0]));
        string fresh = Protect(cluster[1]);
        AllRead(cluster, fresh);
        Assert.All(cookies, cookie => Assert.Throws<CryptographicException>(() => Unprotect(cluster[2], cookie)));

        Assert.True(((XmlKeyManager)Keys(cluster[2])).DeleteKeys(static key => key.IsRevoked));
        Assert.All(Keys(cluster[2]).GetAllKeys(), static key => Assert.False(key.IsRevoked));
        AllRead(cluster, fresh);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_revocation_after_the_last_snapshot_holds_when_the_instance_restarts_alone()
    {
        await using var cluster = new HostCluster(2, static engine => engine.AddDataProtectionKeys(
            configure: static group => group with { Snapshots = new() }));
        await cluster.StartAllAsync();
        string revoked = Protect(cluster[1]);
        Assert.True((await cluster.Group<KeyRingMachine>().Group.SnapshotAsync()).IsTaken);
        Keys(cluster[1]).RevokeAllKeys(Ambient.UtcNow);
        string fresh = Protect(cluster[1]);

        await cluster.StopAsync(1);
        await cluster.StopAsync(2);
        await cluster.StartAsync(1);

        Assert.Throws<CryptographicException>(() => Unprotect(cluster[1], revoked));
        Assert.Equal("ada", Unprotect(cluster[1], fresh));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_instance_starts_without_a_quorum_and_reads_cookies_alone_when_a_rotation_is_due()
    {
        bool rotates = false;
        await using var cluster = new HostCluster(3, engine => engine.AddDataProtectionKeys().Services
            .Configure<KeyManagementOptions>(options => options.AutoGenerateKeys = rotates));
        cluster.Settings["Groups:keys:Snapshots:KeptLogBytes"] = "0";
        await cluster.StartAsync(1);
        Exception early = Assert.Throws<CryptographicException>(() => Protect(cluster[1]));
        Assert.Contains("needs a quorum of group 'keys'", early.InnerException!.Message, StringComparison.Ordinal);

        await cluster.StartAllAsync();
        IKey old = Keys(cluster[2]).CreateNewKey(Ambient.UtcNow, Ambient.UtcNow.AddDays(1));
        string revoked = Protect(cluster[2]);
        Keys(cluster[2]).RevokeKey(old.KeyId);
        _ = Keys(cluster[2]).CreateNewKey(Ambient.UtcNow, Ambient.UtcNow.AddDays(1));
        string cookie = Protect(cluster[2]);
        AllRead(cluster, cookie);
        Group group = cluster[1].GetRequiredService<Group>();
        await UntilAsync(() => group.Status.Frontiers.Trimmed >= group.Status.Frontiers.Applied);
        await cluster.StopAsync(2);
        await cluster.StopAsync(3);
        Assert.Equal("ada", Unprotect(cluster[1], cookie));

        await cluster.StopAsync(1);
        rotates = true;
        await cluster.StartAsync(1);
        Assert.NotNull(cluster[1].GetRequiredService<KeyRepository>().KeyOfferedAt);
        Assert.Equal("ada", Unprotect(cluster[1], cookie));
        Assert.Throws<CryptographicException>(() => Unprotect(cluster[1], revoked));
        string alone = Protect(cluster[1]);
        Exception late = Assert.Throws<IOException>(() => Keys(cluster[1]).RevokeKey(Guid.NewGuid()));
        Assert.Contains("may still take effect", late.Message, StringComparison.Ordinal);

        await cluster.StartAllAsync();
        AllRead(cluster, cookie, alone);
        Assert.Contains(Keys(cluster[2]).GetAllKeys(), static key => key.ActivationDate > Ambient.UtcNow);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Instances_with_different_certificates_do_not_fill_the_ring()
    {
        await using var cluster = new HostCluster(2, static engine =>
            engine.AddDataProtectionKeys().Services.AddDataProtection().ProtectKeysWithCertificate(Certificate()));
        await cluster.StartAllAsync();
        for (int i = 0; i < 20; i++)
        {
            IServiceProvider instance = cluster[1 + (i % 2)];
            Assert.Equal("ada", Unprotect(instance, Protect(instance)));
        }

        Assert.InRange(Keys(cluster[1]).GetAllKeys().Count, 2, 4);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Keys_protected_by_a_certificate_are_shared_through_HotStuff()
    {
        using X509Certificate2 certificate = Certificate();
        await using var cluster = new HostCluster(4, engine =>
            engine.AddDataProtectionKeys().Services.AddDataProtection().ProtectKeysWithCertificate(certificate));
        await cluster.PrepareHotStuffAsync("keys");
        await cluster.StartAllAsync();
        string cookie = Protect(cluster[4]);
        AllRead(cluster, cookie);
        Assert.All(cluster[1].GetRequiredService<KeyRepository>().Elements, static xml =>
        {
            Assert.Contains("encryptedSecret", xml, StringComparison.Ordinal);
            Assert.DoesNotContain("masterKey", xml, StringComparison.Ordinal);
        });

        // The frequent snapshots must not cause entries that cause further snapshots.
        Group group = cluster[1].GetRequiredService<Group>();
        await UntilAsync(async () =>
        {
            ulong before = group.Status.Frontiers.Applied;
            await Ambient.Delay(TimeSpan.FromSeconds(4));
            return group.Status.Frontiers.Applied == before;
        });

        await Task.WhenAll(Enumerable.Range(1, 4).Select(cluster.StopAsync));
        await cluster.StartAsync(1);
        await UntilAsync(() => !cluster[1].GetRequiredService<KeyRepository>().Elements.IsEmpty);
        Assert.Equal("ada", Unprotect(cluster[1], cookie));
    }

    [SimulatedFact]
    public async Task Limits_are_named_and_a_repeated_or_revoked_key_is_not_stored()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddDataProtectionKeys());
        await cluster.StartAllAsync();
        string cookie = Protect(cluster[1]);
        KeyRepository repository = cluster[1].GetRequiredService<KeyRepository>();
        repository.StoreElement(repository.GetAllElements().Single(), "again");
        Exception large = Assert.Throws<ArgumentException>(
            () => repository.StoreElement(new XElement("note", new string('x', 32768)), "large"));
        Assert.Contains("limit of 32768 bytes", large.Message, StringComparison.Ordinal);
        Assert.Single(repository.Elements);

        await Task.WhenAll(Enumerable.Range(2, KeyRingMachine.MaxElements - 1).Select(i => UntilAsync(async () =>
            (await cluster.Group<KeyRingMachine>().ChangeAsync($"<n{i}/>", false)).Status == CommandStatus.Applied)));
        Exception full = Assert.Throws<IOException>(() => repository.StoreElement(new XElement("note"), "more"));
        Assert.Contains("limit of 4096 keys", full.Message, StringComparison.Ordinal);
        Assert.Equal("ada", Unprotect(cluster[1], cookie));

        Assert.True(repository.DeleteElements(static all => all.Last().DeletionOrder = all.First().DeletionOrder = 0));
        Keys(cluster[1]).RevokeAllKeys(Ambient.UtcNow.AddDays(1));
        Exception revoked = Assert.Throws<CryptographicException>(() => Protect(cluster[1]));
        Assert.Contains("Retry after", revoked.InnerException!.Message, StringComparison.Ordinal);
        Assert.Empty(Keys(cluster[1]).GetAllKeys());
    }

    [SimulatedTheory]
    [InlineData(null)]
    [InlineData("shop")]
    public async Task The_application_name_is_the_groups_unless_it_is_set(string? name)
    {
        await using var cluster = new HostCluster(1, engine =>
        {
            _ = name is null ? null : engine.Services.AddDataProtection().SetApplicationName(name);
            engine.AddDataProtectionKeys().Services.AddDataProtection();
            Assert.Throws<InvalidOperationException>(() => engine.AddDataProtectionKeys("second"));
        });
        await cluster.StartAllAsync();
        DataProtectionOptions options = cluster[1].GetRequiredService<IOptions<DataProtectionOptions>>().Value;
        Assert.Equal(name ?? "keys", options.ApplicationDiscriminator);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_application_keeps_its_old_repository_until_the_group_forms_and_then_imports_it()
    {
        using var old = new ScratchDirectory();
        bool usesFiles = true;
        await using var cluster = new HostCluster(3, engine =>
        {
            IDataProtectionBuilder protection = engine.AddDataProtectionKeys().Services.AddDataProtection();
            _ = usesFiles ? protection.PersistKeysToFileSystem(new DirectoryInfo(old.Path)) : null;
        });
        await cluster.StartAsync(1);
        string cookie = Protect(cluster[1]);
        await cluster.StartAllAsync();
        string file = Assert.Single(Directory.GetFiles(old.Path));
        cluster[1].GetRequiredKeyedService<IXmlRepository>("keys").StoreElement(XElement.Load(file), file);

        usesFiles = false;
        await cluster.StopAsync(2);
        await cluster.StartAllAsync();
        AllRead(cluster, cookie, Protect(cluster[2]));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_imported_key_is_encrypted_and_stored_once(bool isWrapped)
    {
        using var old = new ScratchDirectory();
        using X509Certificate2 certificate = Certificate();
        var services = new ServiceCollection();
        services.AddDataProtection().SetApplicationName("keys").PersistKeysToFileSystem(new(old.Path))
            .AddKeyManagementOptions(it => it.XmlEncryptor = isWrapped ? new NullXmlEncryptor() : null);
        await using ServiceProvider former = services.BuildServiceProvider();
        string cookie = Protect(former);
        XElement key = XElement.Load(Assert.Single(Directory.GetFiles(old.Path)));
        string secret = key.Descendants().Single(static it => it.Name.LocalName == "value").Value;
        await using var cluster = new HostCluster(1, engine =>
            engine.AddDataProtectionKeys().Services.AddDataProtection().ProtectKeysWithCertificate(certificate));
        await cluster.StartAllAsync();

        var ring = (KeyRepository)cluster[1].GetRequiredKeyedService<IXmlRepository>("keys");
        ring.StoreElement(key, "first");
        ring.StoreElement(key, "again");

        Assert.DoesNotContain(ring.Elements, it => it.Contains(secret, StringComparison.Ordinal));
        Assert.Single(ring.Elements, it => it.Contains((string)key.Attribute("id")!, StringComparison.Ordinal));
        Assert.Equal(Unprotect(former, cookie), Unprotect(cluster[1], cookie));

        // As if another instance had imported it at the same time.
        var encryptor = new CertificateXmlEncryptor(certificate, cluster[1].GetRequiredService<ILoggerFactory>());
        ring.StoreElement(ImportedKeys.Encrypt(key, encryptor), "raced");
        Assert.Equal(Unprotect(former, cookie), Unprotect(cluster[1], cookie));
        Assert.True(((XmlKeyManager)Keys(cluster[1])).DeleteKeys(static _ => true));
        Assert.Empty(ring.Elements);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_revoked_key_is_replaced_by_a_new_one_without_a_warning(bool hasExpiredKey)
    {
        using var log = new WarningLog("Microsoft.AspNetCore.DataProtection.KeyManagement.KeyRingProvider");
        await using var cluster = new HostCluster(
            1, engine => engine.AddDataProtectionKeys().Services.AddSingleton<ILoggerProvider>(log));
        await cluster.StartAllAsync();
        _ = Protect(cluster[1]);
        (IKeyManager keys, DateTimeOffset now) = (Keys(cluster[1]), Ambient.UtcNow);
        keys.RevokeKey(keys.GetAllKeys().Single().KeyId);
        _ = hasExpiredKey ? keys.CreateNewKey(now.AddYears(-2), now.AddYears(-1)) : null;

        _ = Protect(cluster[1]);

        Assert.Single(keys.GetAllKeys(), key => !key.IsRevoked && key.ExpirationDate > now);
        Assert.Empty(log.Lines);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Every_caller_with_a_new_key_waits_for_a_lagging_replica()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddDataProtectionKeys());
        await cluster.StartAllAsync();
        AllRead(cluster, Protect(cluster[1]));
        int leader = 0;
        await UntilAsync(() => (leader = (int)cluster.Group<KeyRingMachine>().Group.Status.Leader) != 0);
        int follower = 1 + (leader % 3);
        using SemaphoreSlim released = await HoldAsync(cluster, follower);
        Keys(cluster[leader]).RevokeAllKeys(Ambient.UtcNow);
        string cookie = Protect(cluster[leader]);

        var errors = new Exception?[24];
        Thread[] callers = [.. errors.Select((_, i) =>
            new Thread(() => errors[i] = Record.Exception(() => Unprotect(cluster[follower], cookie))))];
        Array.ForEach(callers, static caller => caller.Start());
        await UntilAsync(() => callers.All(static it => it.ThreadState != ThreadState.Running));
        released.Release();

        await UntilAsync(() => callers.All(static it => !it.IsAlive));
        Assert.All(errors, Assert.Null);
    }

    [Theory]
    [Trait("Category", "Slow")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Without_a_key_or_a_quorum_only_the_first_call_waits(bool hadKey)
    {
        await using var cluster = new HostCluster(2, static engine => engine.AddDataProtectionKeys());
        await (hadKey ? cluster.StartAllAsync() : cluster.StartAsync(1));
        if (hadKey)
        {
            _ = Protect(cluster[1]);
            Keys(cluster[1]).RevokeAllKeys(Ambient.UtcNow);
            await cluster.StopAsync(2);
        }

        // If each waited for a read, these calls would take longer than the poll allows.
        int failures = 0;
        await UntilAsync(() =>
        {
            Exception error = Assert.Throws<CryptographicException>(() => Protect(cluster[1]));
            Assert.Contains("quorum of group 'keys'", error.InnerException!.Message, StringComparison.Ordinal);
            return ++failures == 70;
        });

        await cluster.StartAllAsync();
        Assert.Equal("ada", Unprotect(cluster[1], Protect(cluster[2])));
    }

    [Fact]
    public async Task Two_unknown_keys_wait_at_a_time_and_each_only_once()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddDataProtectionKeys());
        await cluster.StartAllAsync();
        _ = Protect(cluster[1]);
        var group = new GatedGroup(cluster.Group<KeyRingMachine>());
        IKeyRingProvider hosted = cluster[1].GetRequiredService<IKeyRingProvider>();
        var repository = new KeyRepository(new GroupKeyStore(group));
        await UntilAsync(() => repository.TryCatchUp() is null);
        IKeyRing ring = new LiveKeyRing(repository, Keys(cluster[1]), new(), _ => hosted).GetCurrentKeyRing();
        bool Waits(Guid key)
        {
            int before = group.Calls;
            Assert.Null(ring.GetAuthenticatedEncryptorByKeyId(key, out _));
            return group.Calls > before;
        }

        var released = new TaskCompletionSource();
        (group.Gate, int calls) = (released.Task, group.Calls);
        Task<bool>[] waiting = [Task.Run(() => Waits(Guid.NewGuid())), Task.Run(() => Waits(Guid.NewGuid()))];
        await UntilAsync(() => group.Calls >= calls + 2);
        group.Gate = Task.CompletedTask;
        var third = Guid.NewGuid();
        bool hasThirdWaited = Waits(third);
        released.SetResult();
        await Task.WhenAll(waiting);

        Assert.False(hasThirdWaited);
        Assert.True(Waits(third));
        await UntilAsync(() => !Waits(third));
    }

    /// <summary>The replica applies nothing until the result is released.</summary>
    private static async Task<SemaphoreSlim> HoldAsync(HostCluster cluster, int replica)
    {
        using var entered = new SemaphoreSlim(0);
        var released = new SemaphoreSlim(0);
        _ = cluster.Group<KeyRingMachine>(replica)
            .QueryAsync(_ => entered.Release() == 0 && released.Wait(TimeSpan.FromMinutes(1)), Read.Local).AsTask();
        await entered.WaitAsync();
        return released;
    }

    private static void AllRead(HostCluster cluster, params string[] cookies) =>
        Assert.All(Enumerable.Range(1, 3), id =>
            Assert.All(cookies, cookie => Assert.Equal("ada", Unprotect(cluster[id], cookie))));

    private static IKeyManager Keys(IServiceProvider instance) => instance.GetRequiredService<IKeyManager>();

    private static string Protect(IServiceProvider instance) => instance.GetDataProtector("login").Protect("ada");

    private static string Unprotect(IServiceProvider instance, string cookie) =>
        instance.GetDataProtector("login").Unprotect(cookie);

    internal static X509Certificate2 Certificate()
    {
        using var key = RSA.Create(2048);
        return new CertificateRequest("CN=keys", key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1)
            .CreateSelfSigned(Ambient.UtcNow.AddDays(-1), Ambient.UtcNow.AddDays(1));
    }

    /// <summary>Counts and holds the callers that need more than the local keys.</summary>
    private sealed class GatedGroup(IGroup<KeyRingMachine> inner) : IGroup<KeyRingMachine>
    {
        private int _calls;

        public KeyRingMachine Machine => inner.Machine;

        public Group Group
        {
            get
            {
                Task gate = Gate;
                Interlocked.Increment(ref _calls);
                gate.Wait();
                return inner.Group;
            }
        }

        internal int Calls => Volatile.Read(ref _calls);

        internal Task Gate { get; set; } = Task.CompletedTask;
    }
}
