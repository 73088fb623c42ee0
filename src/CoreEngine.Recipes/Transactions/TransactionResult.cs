using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>Evidence that a transaction committed: the log entry of its decision, and those that prepared it.</summary>
/// <remarks>The certificate is not signed, so third parties cannot verify it.</remarks>
/// <param name="Id">The transaction.</param>
/// <param name="Timestamp">The commit timestamp.</param>
/// <param name="Decision">The entry that committed it, in the group that owned the anchor key.</param>
/// <param name="Participants">The entry that prepared each participant. The last one is <paramref name="Decision"/>,
/// because the anchor's group prepares and decides in one entry.</param>
public sealed record TransactionCertificate(
    TransactionId Id, ulong Timestamp, EntryCoordinate Decision, IReadOnlyList<EntryCoordinate> Participants)
{
    /// <summary>Formats the certificate with the entry of each participant.</summary>
    public override string ToString() => $"TransactionCertificate {{ Id = {Id}, Timestamp = {Timestamp}, "
        + $"Decision = {Decision}, Participants = [{string.Join(", ", Participants)}] }}";
}

/// <summary>The outcome of a transaction or a plain write.</summary>
public sealed record TransactionResult
{
    private readonly ulong _timestamp;

    /// <summary>Committed; Refused if nothing was or will be written; or Unknown.</summary>
    public required Outcome Outcome { get; init; }

    /// <summary>The ID with which to resolve an unknown outcome. It is <c>default</c> if there were no writes.
    /// </summary>
    public TransactionId Id { get; init; }

    /// <summary>The transaction's position in the serial order: Unix milliseconds in the upper 48 bits
    /// and a counter in the lower 16. A snapshot at this timestamp includes it.</summary>
    /// <exception cref="InvalidOperationException">The transaction is not committed. The message says why.</exception>
    public ulong Timestamp { get => IsCommitted ? _timestamp : throw Failure(); init => _timestamp = value; }

    /// <summary>The evidence of the commit, or null if nothing was written.</summary>
    public TransactionCertificate? Certificate { get; init; }

    /// <summary>Why the transaction was refused, or why its outcome is unknown.</summary>
    public StoreRefusal Refusal { get; init; }

    /// <summary>Whether <see cref="Outcome"/> is Committed.</summary>
    public bool IsCommitted => Outcome == Outcome.Committed;

    /// <summary>What the commit guarantees; <see cref="Guarantee.Bottom"/> unless it committed. The scope is Global
    /// only if it was waited out for <see cref="ShardedStoreOptions.ExternalConsistency"/>.</summary>
    public Guarantee Guarantee => this switch
    {
        { IsCommitted: false } => Guarantee.Bottom,
        { IsSerializable: true, IsWaitedOut: true } => StoreGuarantees.External,
        { IsSerializable: true, Certificate: not null } => StoreGuarantees.Validated,
        _ => StoreGuarantees.AtTimestamp(
            IsWaitedOut ? Scope.Global : Scope.Transaction,
            IsSerializable ? Visibility.Serializable : Visibility.Snapshot),
    };

    /// <summary>False also if the isolation is not known, because a decision does not record it.</summary>
    internal bool IsSerializable { get; init; }

    internal bool IsWaitedOut { get; init; }

    /// <summary>Compares everything but <see cref="Guarantee"/>, which depends on the call.</summary>
    public bool Equals(TransactionResult? other) => other is not null && (Outcome, Id, _timestamp, Certificate, Refusal)
        == (other.Outcome, other.Id, other._timestamp, other.Certificate, other.Refusal);

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(Outcome, Id, _timestamp, Certificate, Refusal);

    /// <summary>Returns this result if the transaction is committed.</summary>
    /// <exception cref="InvalidOperationException">The call did not succeed. The message says why.</exception>
    public TransactionResult EnsureSuccess() => IsCommitted ? this : throw Failure();

    /// <summary>Formats the outcome with its entry or reason.</summary>
    public override string ToString() => Outcome switch
    {
        Outcome.Committed => Certificate is null ? "Committed without writes" : $"Committed at {Certificate.Decision}",
        Outcome.Refused => $"Refused ({Refusal})",
        _ => $"Unknown, ID {Id} ({Refusal})",
    };

    internal static TransactionResult Refused(TransactionId id, StoreRefusal refusal) =>
        new() { Outcome = Outcome.Refused, Id = id, Refusal = refusal };

    internal static TransactionResult Unknown(TransactionId id, StoreRefusal reason) =>
        new() { Outcome = Outcome.Unknown, Id = id, Refusal = reason };

    internal static TransactionResult Of(TransactionId id, Decision decision, bool isSerializable) =>
        decision.Status == StoreStatus.Ok
            ? Committed(id, decision.Timestamp, [.. decision.Prepares, decision.Entry], isSerializable)
            : Refused(id, Refusals.Of(decision.Status));

    internal static TransactionResult Committed(
        TransactionId id, ulong timestamp, IReadOnlyList<EntryCoordinate> entries, bool isSerializable) => new()
        {
            Outcome = Outcome.Committed,
            Id = id,
            Timestamp = timestamp,
            Certificate = new(id, timestamp, entries[^1], entries),
            IsSerializable = isSerializable,
        };

    /// <summary>For an ID of another history: only a commit that this one holds is an answer about it.</summary>
    internal TransactionResult InOtherHistory() =>
        IsCommitted
        || Refusal.Code is StoreRefusalCode.IdReused or StoreRefusalCode.Unavailable or StoreRefusalCode.Closed
            ? this
            : Unknown(Id, Refusals.HistoryChanged);

    private InvalidOperationException Failure() => new(ToString());
}
