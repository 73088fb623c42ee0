using System;
using System.Collections.Immutable;
using System.IO;
using System.Threading;
using Microsoft.AspNetCore.DataProtection.AuthenticatedEncryption;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.KeyManagement.Internal;

namespace CoreEngine.Hosting.DataProtection;

/// <summary>Replaces ASP.NET Core's provider, which caches keys for a day, whenever the group's keys change.</summary>
internal sealed class LiveKeyRing(
    KeyRepository repository, KeyManagementOptions options, Func<KeyManagementOptions, IKeyRingProvider> create)
    : IKeyRingProvider
{
    private const long KeyPauseMs = 60 * 60 * 1000;
    private const int MaxWaiters = 8;

    private readonly Lock _gate = new();
    private volatile Providers? _providers;
    private int _waiters;

    /// <summary>Whether to avoid creating a key. Instances that cannot decrypt each other's keys would otherwise
    /// answer each new key with another, and a cut-off instance would wait for a quorum in every request.</summary>
    private bool IsPaused => Environment.TickCount64 - repository.KeyOfferedAt < KeyPauseMs;

    /// <summary>Returns the standard provider if the application has chosen another repository.</summary>
    internal static IKeyRingProvider For(
        KeyRepository repository, KeyManagementOptions options, Func<KeyManagementOptions, IKeyRingProvider> create) =>
        options.XmlRepository == repository ? new LiveKeyRing(repository, options, create) : create(options);

    public IKeyRing GetCurrentKeyRing() => new Ring(this, Load());

    private IKeyRing Load()
    {
        // Waits here, because the standard provider would make callers wait one after another.
        Providers providers = ProvidersOf(repository.HasKeys ? repository.Elements : repository.CatchUp());
        try
        {
            return (IsPaused ? ExistingKeys(providers) : null) ?? providers.Standard.GetCurrentKeyRing();
        }
        catch (IOException error)
        {
            // A rotation failed, which the provider has logged. The old keys still work.
            return ExistingKeys(providers) ?? throw new IOException($"No key is usable. {error.Message}", error);
        }
    }

    private Providers ProvidersOf(ImmutableList<string> elements)
    {
        if (_providers is { } cached && cached.Elements == elements)
        {
            return cached;
        }

        lock (_gate)
        {
            return _providers = _providers?.Elements == elements
                ? _providers
                : new(elements, create(options), create(new KeyManagementOptions { AutoGenerateKeys = false }));
        }
    }

    /// <summary>Null if no existing key can be the default.</summary>
    private static IKeyRing? ExistingKeys(Providers providers)
    {
        try
        {
            return providers.ReadOnly.GetCurrentKeyRing();
        }
        catch (InvalidOperationException)
        {
            return null;
        }
    }

    /// <summary>This replica may lag. Any client can send an unknown ID, so only a few threads wait.</summary>
    private IAuthenticatedEncryptor? FindNewKey(Guid keyId, out bool isRevoked)
    {
        try
        {
            if (Interlocked.Increment(ref _waiters) <= MaxWaiters)
            {
                _ = repository.CatchUp();
            }
        }
        finally
        {
            _ = Interlocked.Decrement(ref _waiters);
        }

        return Load().GetAuthenticatedEncryptorByKeyId(keyId, out isRevoked);
    }

    private sealed record Providers(
        ImmutableList<string> Elements, IKeyRingProvider Standard, IKeyRingProvider ReadOnly);

    private sealed class Ring(LiveKeyRing owner, IKeyRing keys) : IKeyRing
    {
        public IAuthenticatedEncryptor? DefaultAuthenticatedEncryptor => keys.DefaultAuthenticatedEncryptor;

        public Guid DefaultKeyId => keys.DefaultKeyId;

        public IAuthenticatedEncryptor? GetAuthenticatedEncryptorByKeyId(Guid keyId, out bool isRevoked) =>
            keys.GetAuthenticatedEncryptorByKeyId(keyId, out isRevoked) ?? owner.FindNewKey(keyId, out isRevoked);
    }
}
