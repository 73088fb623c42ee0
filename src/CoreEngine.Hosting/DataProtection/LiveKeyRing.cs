using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.IO;
using System.Linq;
using System.Threading;
using CoreEngine.IO;
using Microsoft.AspNetCore.DataProtection.AuthenticatedEncryption;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.KeyManagement.Internal;

namespace CoreEngine.Hosting.DataProtection;

/// <summary>Replaces ASP.NET Core's provider, which caches keys for a day, whenever the group's keys change.</summary>
internal sealed class LiveKeyRing(
    KeyRepository repository,
    IKeyManager manager,
    KeyManagementOptions options,
    Func<KeyManagementOptions, IKeyRingProvider> create) : IKeyRingProvider
{
    private const long KeyPauseMs = 60 * 60 * 1000;
    private const long FailurePauseMs = 1000;
    private const int WaitingKeysMax = 2;
    private const int UnknownKeysMax = 256;

    private readonly Lock _gate = new();

    /// <summary>By unknown key, whether a quorum has answered since a cookie first named it.</summary>
    private Dictionary<Guid, Lazy<bool>> _lookups = [];
    private volatile Providers? _providers;

    public IKeyRing GetCurrentKeyRing() => new Ring(this, Load());

    private IKeyRing Load()
    {
        // Waits here, because the standard provider would make callers wait one after another.
        Providers providers = ProvidersOf(repository.Current());
        try
        {
            return (IsPaused(providers) ? ExistingKeys(providers) : null) ?? providers.Standard.GetCurrentKeyRing();
        }
        catch (IOException error)
        {
            // A rotation failed, which the provider has logged. The old keys still work.
            providers.RetryAt = Ambient.TickCount + FailurePauseMs;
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

    /// <summary>Whether to avoid creating a key. Instances that cannot decrypt each other's keys would otherwise
    /// answer each new key with another, and a cut-off instance would try in every request.</summary>
    private bool IsPaused(Providers providers)
    {
        long now = Ambient.TickCount;
        return now < providers.RetryAt || (now - repository.KeyOfferedAt < KeyPauseMs
            && KeysOf(providers).Find(static key => key.ActivationDate <= Ambient.UtcNow)
                is { IsRevoked: false } current
            && current.ExpirationDate > Ambient.UtcNow);
    }

    /// <summary>In the order in which ASP.NET Core prefers them.</summary>
    private List<IKey> KeysOf(Providers providers) => providers.Keys ??=
        [.. manager.GetAllKeys().OrderByDescending(static key => key.ActivationDate).ThenBy(static key => key.KeyId)];

    /// <summary>Null if no existing key can be the default.</summary>
    private IKeyRing? ExistingKeys(Providers providers)
    {
        try
        {
            // Without a candidate, the provider would log that key generation is disabled.
            bool hasCandidate = KeysOf(providers).Exists(static key => !key.IsRevoked);
            return hasCandidate ? providers.ReadOnly.GetCurrentKeyRing() : null;
        }
        catch (InvalidOperationException)
        {
            return null;
        }
    }

    /// <summary>This replica may lag behind the one that made the key.</summary>
    /// <remarks>Anyone can send a cookie with an unknown key, so few such keys wait at a time, and each only once.
    /// </remarks>
    private IAuthenticatedEncryptor? FindNewKey(Guid keyId, out bool isRevoked)
    {
        Lazy<bool>? lookup;
        lock (_gate)
        {
            if (!_lookups.TryGetValue(keyId, out lookup)
                && _lookups.Values.Count(static it => !it.IsValueCreated) < WaitingKeysMax)
            {
                _lookups = _lookups.Count < UnknownKeysMax
                    ? _lookups
                    : _lookups.Where(static it => !it.Value.IsValueCreated).ToDictionary();
                _lookups[keyId] = lookup = new(() => repository.TryCatchUp() is null);
            }
        }

        if (lookup is { Value: false })
        {
            lock (_gate)
            {
                _ = _lookups.Remove(keyId);
            }
        }

        return Load().GetAuthenticatedEncryptorByKeyId(keyId, out isRevoked);
    }

    private sealed record Providers(
        ImmutableList<string> Elements, IKeyRingProvider Standard, IKeyRingProvider ReadOnly)
    {
        internal List<IKey>? Keys { get; set; }

        internal long RetryAt { get; set; }
    }

    private sealed class Ring(LiveKeyRing owner, IKeyRing keys) : IKeyRing
    {
        public IAuthenticatedEncryptor? DefaultAuthenticatedEncryptor => keys.DefaultAuthenticatedEncryptor;

        public Guid DefaultKeyId => keys.DefaultKeyId;

        public IAuthenticatedEncryptor? GetAuthenticatedEncryptorByKeyId(Guid keyId, out bool isRevoked) =>
            keys.GetAuthenticatedEncryptorByKeyId(keyId, out isRevoked) ?? owner.FindNewKey(keyId, out isRevoked);
    }
}
