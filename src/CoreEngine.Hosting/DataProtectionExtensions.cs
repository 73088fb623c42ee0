using System;
using System.Linq;
using CoreEngine.Hosting.Configuration;
using CoreEngine.Hosting.DataProtection;
using CoreEngine.IO;
using Microsoft.AspNetCore.DataProtection.Infrastructure;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.KeyManagement.Internal;
using Microsoft.AspNetCore.DataProtection.Repositories;
using Microsoft.AspNetCore.DataProtection.XmlEncryption;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace CoreEngine.Hosting;

// Registers a key ring for ASP.NET Core Data Protection.
public static partial class CoreEngineExtensions
{
    private static readonly TimeSpan SnapshotAge = TimeSpan.FromSeconds(1);

    /// <summary>Keeps the Data Protection keys in a group, so that every instance accepts the same cookies.</summary>
    /// <remarks>Outside the Development environment, the host starts only if the application encrypts the keys, as
    /// with <c>ProtectKeysWithCertificate</c>, or has chosen <c>NullXmlEncryptor</c>. To import keys, inject
    /// <see cref="IXmlRepository"/> with the name as the service key.</remarks>
    /// <param name="builder">The hosted engine.</param>
    /// <param name="name">The group's permanent name, equal on all replicas, and the default application name.</param>
    /// <param name="configure">Changes the group's options read from <c>Groups:name</c>, in which
    /// <see cref="GroupOptions.NotifyFollowersEagerly"/> is on and, with Raft, <see cref="SnapshotOptions.Age"/> is one
    /// second.</param>
    /// <exception cref="ArgumentException">The name is empty or taken.</exception>
    /// <exception cref="InvalidOperationException">A key ring was already added.</exception>
    public static CoreEngineBuilder AddDataProtectionKeys(
        this CoreEngineBuilder builder, string name = "keys", Func<GroupOptions, GroupOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        IServiceCollection services = builder.Services.AddDataProtection().Services;
        Type standard = services.Last(static it => it.ServiceType == typeof(IKeyRingProvider)).ImplementationType
            ?? throw new InvalidOperationException("An application has one key ring. Call AddDataProtectionKeys once.");

        configure ??= static group => group;
        builder.AddGroup<KeyRingMachine>(name, group => configure(Tune(group)), ServiceKind.Keys);
        services.AddSingleton(all => new KeyRepository(
                all.Client()?.Keys(name) ?? new GroupKeyStore(all.GetRequiredService<IGroup<KeyRingMachine>>()),
                () => EncryptorOf(all)))
            .AddSingleton<IApplicationDiscriminator>(static provider => provider.GetRequiredService<KeyRepository>())
            .AddKeyedSingleton<IXmlRepository>(name, static (it, _) => it.GetRequiredService<KeyRepository>())
            .AddSingleton(provider => CreateKeyRing(provider, options =>
                (IKeyRingProvider)ActivatorUtilities.CreateInstance(provider, standard, Options.Create(options))))
            .AddOptions<KeyManagementOptions>()
            .Configure<KeyRepository>(static (options, repository) => options.XmlRepository = repository);
        return builder;
    }

    /// <summary>After a crash, a Raft replica needs a leader unless a snapshot covers its log. HotStuff replays its
    /// whole log, and would never be idle, because its snapshots add entries.</summary>
    private static GroupOptions Tune(GroupOptions group) => group with
    {
        NotifyFollowersEagerly = true,
        Snapshots = group.Byzantine is null ? group.Snapshots with { Age = SnapshotAge } : group.Snapshots,
    };

    /// <summary>Returns the standard provider if the application has chosen another repository.</summary>
    private static IKeyRingProvider CreateKeyRing(
        IServiceProvider services, Func<KeyManagementOptions, IKeyRingProvider> create)
    {
        KeyManagementOptions options = services.GetRequiredService<IOptions<KeyManagementOptions>>().Value;
        if (options.XmlRepository is not KeyRepository repository)
        {
            return create(options);
        }

        repository.LacksEncryptor = EncryptorOf(services) is null;
        return new LiveKeyRing(repository, services.GetRequiredService<IKeyManager>(), options, create);
    }

    /// <returns>Null only if the keys need no encryption.</returns>
    private static IXmlEncryptor? EncryptorOf(IServiceProvider services) =>
        services.GetRequiredService<IOptions<KeyManagementOptions>>().Value.XmlEncryptor
        ?? (HasThrowawayKeys(services) ? null : throw new InvalidOperationException(
            "AddDataProtectionKeys would store the cookie keys unencrypted, so anyone with a backup or a replica's "
            + "files could forge a login. Call AddDataProtection().ProtectKeysWithCertificate(...) with the same "
            + "certificate on every instance. To accept the risk instead, set KeyManagementOptions.XmlEncryptor to "
            + "new NullXmlEncryptor()."));

    private static bool HasThrowawayKeys(IServiceProvider services) => Ambient.IsSimulated
        || services.GetService<TestReplica>() is not null
        || services.GetService<IHostEnvironment>()?.IsDevelopment() == true;
}
