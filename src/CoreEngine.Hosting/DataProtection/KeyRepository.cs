using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.IO;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using System.Xml.Linq;
using Microsoft.AspNetCore.DataProtection.Infrastructure;
using Microsoft.AspNetCore.DataProtection.Repositories;

namespace CoreEngine.Hosting.DataProtection;

/// <summary>Stores keys in a group. The interface is synchronous, so calls block, for a bounded time.</summary>
internal sealed class KeyRepository(IGroup<KeyRingMachine> group) : IDeletableXmlRepository, IApplicationDiscriminator
{
    private const int MaxElementBytes = 32 * 1024;
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(50);
    private static readonly Read Latest = Read.Linearizable.Within(TimeSpan.FromSeconds(1));
    private static readonly Read Replayed = Read.Local.Within(RetryDelay);

    /// <summary>Until a read has been granted, the copy may lack a revocation that it had before a restart.</summary>
    private volatile bool _hasReplayed;

    /// <summary>Replaces the default, the content root, which can differ between instances.</summary>
    public string Discriminator => group.Group.Name;

    /// <summary>This replica's copy. It is immutable, so it needs no query, and each change is a new object.</summary>
    internal ImmutableList<string> Elements => group.Machine.State;

    /// <summary>Whether <see cref="Elements"/> may be used without a quorum.</summary>
    internal bool HasKeys => _hasReplayed && !Elements.IsEmpty;

    /// <summary>The <see cref="Environment.TickCount64"/> at which this instance last tried to store a key.</summary>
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
            KeyOfferedAt = Environment.TickCount64;
        }

        Task.Run(() => CommitAsync(new(xml, IsRemoval: false))).GetAwaiter().GetResult();
    }

    public bool DeleteElements(Action<IReadOnlyCollection<IDeletableElement>> chooseElements)
    {
        Candidate[] candidates = [.. CatchUp().Select(static xml => new Candidate(xml))];
        chooseElements(candidates);
        foreach (Candidate chosen in candidates.Where(it => it.DeletionOrder.HasValue).OrderBy(it => it.DeletionOrder))
        {
            Task.Run(() => CommitAsync(new(chosen.Xml, IsRemoval: true))).GetAwaiter().GetResult();
        }

        return true;
    }

    /// <summary>Returns the latest elements, or without a quorum this replica's copy, if it has one.</summary>
    internal ImmutableList<string> CatchUp()
    {
        ReadResult read = group.Group.ReadAsync(Latest).AsTask().GetAwaiter().GetResult();
        if (!_hasReplayed
            && (read.IsGranted || group.Group.ReadAsync(Replayed).AsTask().GetAwaiter().GetResult().IsGranted))
        {
            _hasReplayed = true;
        }

        return read.IsGranted || HasKeys ? Elements : throw new IOException(
            $"This replica has no keys yet, and needs a quorum of group '{group.Group.Name}'. {read.Refusal}");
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

    private async Task CommitAsync(KeyRingChange change)
    {
        string cause = "It may still take effect.";
        using var timeout = new CancellationTokenSource(WriteTimeout);
        try
        {
            while (await group.ProposeAsync(change, timeout.Token).ConfigureAwait(false)
                is { Status: not CommandStatus.Applied } result)
            {
                if (result.Status != CommandStatus.Unknown && !result.Receipt.Refusal.IsTransient)
                {
                    throw new IOException(result.Error);
                }

                cause = $"It may still take effect. The last attempt ended with: {result.Error}";
                await Task.Delay(RetryDelay, timeout.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            throw new IOException($"No quorum of group '{group.Group.Name}' confirmed the key ring's change. {cause}");
        }
    }

    private sealed record Candidate(string Xml) : IDeletableElement
    {
        public XElement Element { get; } = XElement.Parse(Xml);

        public int? DeletionOrder { get; set; }
    }
}
