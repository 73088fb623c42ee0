using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.IO;
using System.Linq;
using System.Text;
using System.Threading;
using System.Xml.Linq;
using CoreEngine.IO;
using Microsoft.AspNetCore.DataProtection.Infrastructure;
using Microsoft.AspNetCore.DataProtection.Repositories;
using Microsoft.AspNetCore.DataProtection.XmlEncryption;

namespace CoreEngine.Hosting.DataProtection;

/// <summary>The framework's repository on an <see cref="IKeyStore"/>.</summary>
/// <param name="store">The group.</param>
/// <param name="encryptor">Returns the application's, or null if it needs none. Otherwise it throws.</param>
internal sealed class KeyRepository(IKeyStore store, Func<IXmlEncryptor?>? encryptor = null)
    : IDeletableXmlRepository, IApplicationDiscriminator
{
    internal const int MaxElementBytes = 32 * 1024;

    /// <summary>ASP.NET Core's own provider takes as long to notice a revocation. A shorter limit would sign everyone
    /// out in an outage, which an instance cannot tell from being cut off.</summary>
    private const long UnconfirmedMsMax = 24 * 60 * 60 * 1000;
    private const long ConfirmEveryMs = 10 * 60 * 1000;

    /// <summary>When a quorum last confirmed the elements, or else when this instance started.</summary>
    private long _confirmedAt = Ambient.TickCount;
    private long _askedAt = Ambient.TickCount;

    /// <summary>When a confirmation first failed since then. An instance that was idle for a day has asked for none,
    /// and must not fail its first requests because they meet an election.</summary>
    private long _failedAt = long.MaxValue;

    /// <summary>Replaces the default, the content root, which can differ between instances.</summary>
    public string Discriminator => store.Name;

    /// <summary>The application has no encryptor, as the Development environment allows.</summary>
    internal bool LacksEncryptor { get; set; }

    internal ImmutableList<string> Elements => store.Elements;

    internal bool HasKeys => store.HasLoaded && !Elements.IsEmpty;

    /// <summary>The <see cref="Ambient.TickCount"/> at which this instance last tried to store a key.</summary>
    internal long? KeyOfferedAt { get; private set; }

    public IReadOnlyCollection<XElement> GetAllElements() =>
        [.. ImportedKeys.WithoutRepeats(CatchUp().Select(XElement.Parse))];

    public void StoreElement(XElement element, string friendlyName)
    {
        if (ImportedKeys.PlainSecretsOf(element).Any() && encryptor?.Invoke() is { } own and not NullXmlEncryptor)
        {
            if (ImportedKeys.IdOf(element) is { } id && TryCatchUp() is null
                && Elements.Any(it => ImportedKeys.IdOf(XElement.Parse(it)) == id))
            {
                return;
            }

            element = ImportedKeys.Encrypt(element, own);
        }

        string xml = element.ToString(SaveOptions.DisableFormatting);
        if (Encoding.UTF8.GetByteCount(xml) > MaxElementBytes)
        {
            throw new ArgumentException(
                $"'{friendlyName}' exceeds the limit of {MaxElementBytes} bytes for a key or revocation.",
                nameof(element));
        }

        if (element.Name == "key")
        {
            RequireNotRevoked(element);
            RequireEqualProtection();
            KeyOfferedAt = Ambient.TickCount;
            if (store.OutageCause is { } cause)
            {
                throw new IOException($"A new key needs a quorum of group '{store.Name}'. {cause}");
            }
        }

        store.Commit(new(xml, IsRemoval: false));
    }

    public bool DeleteElements(Action<IReadOnlyCollection<IDeletableElement>> chooseElements)
    {
        Candidate[] candidates = [.. CatchUp().GroupBy(static xml => ImportedKeys.IdOf(XElement.Parse(xml)) ?? xml)
            .Select(static copies => new Candidate([.. copies]))];
        chooseElements(candidates);
        foreach (Candidate chosen in candidates.Where(it => it.DeletionOrder.HasValue).OrderBy(it => it.DeletionOrder))
        {
            Array.ForEach(chosen.Copies, xml => store.Commit(new(xml, IsRemoval: true)));
        }

        return true;
    }

    /// <summary>Returns the latest elements, or without a quorum this instance's copy, if it has one.</summary>
    /// <remarks>Concurrent callers share a round trip, because the group batches their reads.</remarks>
    internal ImmutableList<string> CatchUp() => TryCatchUp() is not { } cause || HasKeys
        ? Elements
        : throw new IOException(
            $"This instance has no keys yet, and needs a quorum of group '{store.Name}'. {cause}");

    /// <summary>Returns the elements for protecting and unprotecting. Now and then, one caller confirms them.</summary>
    /// <exception cref="IOException">There are none, or they may have lacked a revocation for too long.</exception>
    internal ImmutableList<string> Current()
    {
        if (!HasKeys)
        {
            return CatchUp();
        }

        (long now, long askedAt) = (Ambient.TickCount, Volatile.Read(ref _askedAt));
        bool isOverdue = now - Volatile.Read(ref _confirmedAt) > UnconfirmedMsMax;
        bool asks = isOverdue
            || (now - askedAt > ConfirmEveryMs && Interlocked.CompareExchange(ref _askedAt, now, askedAt) == askedAt);
        return asks && TryCatchUp() is { } cause && isOverdue && now - Volatile.Read(ref _failedAt) > ConfirmEveryMs
            ? throw new IOException(
                $"No quorum of group '{store.Name}' has confirmed the keys for a day, so they may lack a revocation. "
                + $"Restore the quorum, or restart this replica to use its keys for another day. {cause}")
            : Elements;
    }

    /// <inheritdoc cref="IKeyStore.TryCatchUp"/>
    internal string? TryCatchUp()
    {
        string? cause = store.TryCatchUp();
        if (cause is null)
        {
            Volatile.Write(ref _confirmedAt, Ambient.TickCount);
            Volatile.Write(ref _failedAt, long.MaxValue);
        }
        else
        {
            _ = Interlocked.CompareExchange(ref _failedAt, Ambient.TickCount, long.MaxValue);
        }

        return cause;
    }

    /// <summary>Otherwise each request would store another useless key until the revocation's date.</summary>
    private void RequireNotRevoked(XElement key)
    {
        DateTimeOffset? revokedUntil = Elements.Select(XElement.Parse)
            .Where(static element => (string?)element.Element("key")?.Attribute("id") == "*")
            .Max(static revocation => (DateTimeOffset?)revocation.Element("revocationDate"));
        if ((DateTimeOffset?)key.Element("creationDate") < revokedUntil)
        {
            throw new InvalidOperationException(
                $"RevokeAllKeys has revoked all keys created before {revokedUntil:O}. Retry after that time.");
        }
    }

    /// <summary>An instance that cannot read the ring's keys would add a plain one, which all others would use.
    /// </summary>
    private void RequireEqualProtection()
    {
        if (LacksEncryptor && Elements.SelectMany(static xml => XElement.Parse(xml).Descendants())
            .Any(static it => it.Name.LocalName == "encryptedSecret" && it.Element("unencryptedKey") is null))
        {
            throw new InvalidOperationException(
                $"The keys of group '{store.Name}' are encrypted, so this instance may not add an unencrypted one. "
                + "Give it the certificate that the other instances pass to ProtectKeysWithCertificate.");
        }
    }

    private sealed record Candidate(string[] Copies) : IDeletableElement
    {
        public XElement Element { get; } = XElement.Parse(Copies[0]);

        public int? DeletionOrder { get; set; }
    }
}
