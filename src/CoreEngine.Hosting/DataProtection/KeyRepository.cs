using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.IO;
using System.Linq;
using System.Text;
using System.Xml.Linq;
using CoreEngine.IO;
using Microsoft.AspNetCore.DataProtection.Infrastructure;
using Microsoft.AspNetCore.DataProtection.Repositories;

namespace CoreEngine.Hosting.DataProtection;

/// <summary>The framework's repository on an <see cref="IKeyStore"/>.</summary>
internal sealed class KeyRepository(IKeyStore store) : IDeletableXmlRepository, IApplicationDiscriminator
{
    internal const int MaxElementBytes = 32 * 1024;

    /// <summary>Replaces the default, the content root, which can differ between instances.</summary>
    public string Discriminator => store.Name;

    internal ImmutableList<string> Elements => store.Elements;

    internal bool HasKeys => store.HasLoaded && !Elements.IsEmpty;

    /// <summary>The <see cref="Ambient.TickCount"/> at which this instance last tried to store a key.</summary>
    internal long? KeyOfferedAt { get; private set; }

    public IReadOnlyCollection<XElement> GetAllElements() => [.. CatchUp().Select(XElement.Parse)];

    public void StoreElement(XElement element, string friendlyName)
    {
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
        Candidate[] candidates = [.. CatchUp().Select(static xml => new Candidate(xml))];
        chooseElements(candidates);
        foreach (Candidate chosen in candidates.Where(it => it.DeletionOrder.HasValue).OrderBy(it => it.DeletionOrder))
        {
            store.Commit(new(chosen.Xml, IsRemoval: true));
        }

        return true;
    }

    /// <summary>Returns the latest elements, or without a quorum this instance's copy, if it has one.</summary>
    /// <remarks>Concurrent callers share a round trip, because the group batches their reads.</remarks>
    internal ImmutableList<string> CatchUp() => TryCatchUp() is not { } cause || HasKeys
        ? Elements
        : throw new IOException(
            $"This instance has no keys yet, and needs a quorum of group '{store.Name}'. {cause}");

    /// <inheritdoc cref="IKeyStore.TryCatchUp"/>
    internal string? TryCatchUp() => store.TryCatchUp();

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

    private sealed record Candidate(string Xml) : IDeletableElement
    {
        public XElement Element { get; } = XElement.Parse(Xml);

        public int? DeletionOrder { get; set; }
    }
}
