using System;
using System.Text.Json.Serialization;

namespace CoreEngine.Recipes.Outbox;

/// <summary>The replicated state of an outbox.</summary>
public sealed record OutboxStatus
{
    /// <summary>The effects whose delivery is not recorded yet, including parked ones.</summary>
    public int PendingEffects { get; init; }

    /// <summary>Their size.</summary>
    public long PendingBytes { get; init; }

    /// <summary>The parked effects, each of which blocks its key.</summary>
    public int ParkedEffects { get; init; }

    /// <summary>How full the backlog is, by count or by bytes. From 1 on, commands that may emit are refused.</summary>
    public double Usage { get; init; }

    /// <summary>How long the oldest pending effect has waited. If this replica read it from a snapshot, the time counts
    /// from then.</summary>
    public TimeSpan OldestEffectAge { get; init; }

    /// <summary>The delivered effects that could be sent again to a restored database.</summary>
    public int RetainedEffects { get; init; }

    /// <summary>How often the sink's database was found to have lost effects.</summary>
    public long SinkRestores { get; init; }

    /// <summary>What could not be sent again after the latest restore that reached too far back. Null if there was
    /// none, and after <see cref="OutboxDispatcher.AcceptLossAsync"/>.</summary>
    public LostEffects? Lost { get; init; }

    private (int, long, int, int, long, LostEffects?) Replicated =>
        (PendingEffects, PendingBytes, ParkedEffects, RetainedEffects, SinkRestores, Lost);

    /// <summary>Compares the replicated state, without the usage and the age, which each replica derives.</summary>
    public bool Equals(OutboxStatus? other) => Replicated == other?.Replicated;

    /// <inheritdoc/>
    public override int GetHashCode() => Replicated.GetHashCode();
}

/// <summary>Effects that a restored database lacks and the outbox no longer has.</summary>
/// <param name="MaxCount">At most this many are lost.</param>
/// <param name="FirstId">None is older than this ID. An ID ends in term, index and ordinal, which order it.</param>
/// <param name="LastId">None is newer than this ID.</param>
public sealed record LostEffects(long MaxCount, string FirstId, string LastId);

/// <summary>An effect that waits for delivery.</summary>
/// <param name="Id">The same as <see cref="EffectCertificate.Id"/>.</param>
/// <param name="Key">The key.</param>
/// <param name="Payload">The payload.</param>
/// <param name="Age">How long it has waited, as for <see cref="OutboxStatus.OldestEffectAge"/>.</param>
/// <param name="ParkedReason">The failure that parked it, or null if it is not parked.</param>
/// <param name="KeyEffects">The number of its key's pending effects.</param>
/// <param name="KeyBytes">Their size.</param>
public sealed record PendingEffect(
    string Id, string Key, ReadOnlyMemory<byte> Payload, TimeSpan Age, string? ParkedReason, int KeyEffects,
    long KeyBytes);

/// <summary>An effect that blocks its key.</summary>
/// <param name="Id">The same as <see cref="EffectCertificate.Id"/>.</param>
/// <param name="Key">The key.</param>
/// <param name="Payload">The payload.</param>
/// <param name="Reason">The failure that parked it.</param>
/// <param name="IsRejected">The sink rejected it. Otherwise its attempts ran out, and it is tried again at
/// <see cref="OutboxOptions.ParkedRetryInterval"/>.</param>
public sealed record ParkedEffect(string Id, string Key, ReadOnlyMemory<byte> Payload, string Reason, bool IsRejected);

/// <summary>The result of retrying or discarding a parked effect, or of purging a key.</summary>
/// <param name="Status">Applied; Rejected if there is no such effect; or Refused or Unknown, after which the call can
/// be repeated.</param>
/// <param name="Error">The cause, unless the status is Applied.</param>
public readonly record struct OutboxResult(CommandStatus Status, string? Error = null) : IJsonOnSerializing
{
    /// <summary>Returns this result if the status is Applied.</summary>
    /// <exception cref="InvalidOperationException">The call did not succeed. The message says why.</exception>
    public OutboxResult EnsureSuccess() =>
        Status == CommandStatus.Applied ? this : throw new InvalidOperationException($"{Status}: {Error}");

    /// <summary>Keeps an endpoint from sending a failure as JSON with status 200.</summary>
    void IJsonOnSerializing.OnSerializing() => _ = EnsureSuccess();
}
