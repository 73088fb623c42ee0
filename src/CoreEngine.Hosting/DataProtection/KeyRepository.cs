using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.IO;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using System.Xml.Linq;
using CoreEngine.IO;
using CoreEngine.Threading;
using Microsoft.AspNetCore.DataProtection.Infrastructure;
using Microsoft.AspNetCore.DataProtection.Repositories;

namespace CoreEngine.Hosting.DataProtection;

/// <summary>Stores keys in a group. The interface is synchronous, so calls block, for a bounded time.</summary>
/// <remarks>Once a call has found no quorum, requests stop waiting, or they would occupy the thread pool.</remarks>
internal sealed class KeyRepository(IGroup<KeyRingMachine> group) : IDeletableXmlRepository, IApplicationDiscriminator
{
    private const int MaxElementBytes = 32 * 1024;
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(50);
    private static readonly Read Latest = Read.Linearizable.Within(TimeSpan.FromSeconds(1));
    private static readonly Read Replayed = Read.Local.Within(RetryDelay);

    private readonly Lock _gate = new();
    private volatile Outage? _outage;

    /// <summary>Until a read has been granted, the copy may lack a revocation that it had before a restart.</summary>
    private volatile bool _hasReplayed;

    /// <summary>Replaces the default, the content root, which can differ between instances.</summary>
    public string Discriminator => group.Group.Name;

    /// <summary>This replica's copy. It is immutable, so it needs no query, and each change is a new object.</summary>
    internal ImmutableList<string> Elements => group.Machine.State;

    /// <summary>Whether <see cref="Elements"/> may be used without a quorum.</summary>
    internal bool HasKeys => _hasReplayed && !Elements.IsEmpty;

    /// <summary>The <see cref="Ambient.TickCount"/> at which this instance last tried to store a key.</summary>
    internal long? KeyOfferedAt { get; private set; }

    private ulong Applied => group.Group.Frontiers.Applied;

    /// <summary>Why the last call found no quorum, or null if there has been a sign of one since.</summary>
    private string? OutageCause => _outage is { Probe.IsCompleted: false } it && it.Index == Applied ? it.Cause : null;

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
            if (OutageCause is { } cause)
            {
                throw new IOException($"A new key needs a quorum of group '{group.Group.Name}'. {cause}");
            }
        }

        Commit(new(xml, IsRemoval: false));
    }

    public bool DeleteElements(Action<IReadOnlyCollection<IDeletableElement>> chooseElements)
    {
        Candidate[] candidates = [.. CatchUp().Select(static xml => new Candidate(xml))];
        chooseElements(candidates);
        foreach (Candidate chosen in candidates.Where(it => it.DeletionOrder.HasValue).OrderBy(it => it.DeletionOrder))
        {
            Commit(new(chosen.Xml, IsRemoval: true));
        }

        return true;
    }

    /// <summary>Returns the latest elements, or without a quorum this replica's copy, if it has one.</summary>
    /// <remarks>Concurrent callers share a round trip, because the group batches their reads.</remarks>
    internal ImmutableList<string> CatchUp() => TryCatchUp() is not { } cause || HasKeys
        ? Elements
        : throw new IOException(
            $"This replica has no keys yet, and needs a quorum of group '{group.Group.Name}'. {cause}");

    /// <returns>Why no quorum has answered, or null.</returns>
    internal string? TryCatchUp()
    {
        ulong index = Applied;
        string? cause = OutageCause;
        if (cause is null && ReadAt(Latest) is { IsGranted: false } read)
        {
            _ = ReadAt(Replayed);
            BeginOutage(index, cause = $"{read.Refusal}");
        }

        return cause;
    }

    private ReadResult ReadAt(Read level) =>
        Record(Ambient.Block(BlockingCall.Start(level, it => group.Group.ReadAsync(it))));

    private ReadResult Record(ReadResult read)
    {
        if (read.IsGranted)
        {
            _hasReplayed = true;
        }

        return read;
    }

    private void BeginOutage(ulong index, string cause)
    {
        lock (_gate)
        {
            _outage = new(index, cause, _outage is { Probe.IsCompleted: false } last ? last.Probe : ProbeAsync());
        }
    }

    /// <summary>Ends once a quorum answers or the group stops.</summary>
    private async Task ProbeAsync()
    {
        while ((await group.Group.ReadAsync(Latest).ConfigureAwait(false)).Refusal.IsTransient)
        {
            _ = Record(await group.Group.ReadAsync(Replayed).ConfigureAwait(false));
            await Ambient.Delay(RetryDelay).ConfigureAwait(false);
        }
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

    private void Commit(KeyRingChange change)
    {
        string cause = "";
        long start = Ambient.Time.GetTimestamp();
        TimeProvider time = Ambient.Time;
        for (TimeSpan left = WriteTimeout; left > TimeSpan.Zero; left = WriteTimeout - time.GetElapsedTime(start))
        {
            Task<CommandResult<bool>> proposal = BlockingCall.Start(change, it => group.ProposeAsync(it));
            if (!Ambient.Wait(proposal, left))
            {
                break;
            }

            CommandResult<bool> result = proposal.Result;
            if (result.Status == CommandStatus.Applied)
            {
                return;
            }

            cause = result.Status == CommandStatus.Unknown || result.Receipt.Refusal.IsTransient
                ? $" The last attempt ended with: {result.Error}"
                : throw new IOException(result.Error);
            _ = Ambient.Wait(new TaskCompletionSource().Task, RetryDelay);
        }

        BeginOutage(Applied, $"The last change timed out.{cause}");
        throw new IOException(
            $"No quorum of group '{group.Group.Name}' confirmed the key ring's change. It may still take effect."
            + cause);
    }

    private sealed record Outage(ulong Index, string Cause, Task Probe);

    private sealed record Candidate(string Xml) : IDeletableElement
    {
        public XElement Element { get; } = XElement.Parse(Xml);

        public int? DeletionOrder { get; set; }
    }
}
