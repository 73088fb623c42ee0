using System;
using CoreEngine.Hosting.Caching;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Model.Guarantees;

namespace CoreEngine.Clients.Wire;

/// <summary>Converts the engine's keys, levels and results to messages, and back.</summary>
/// <remarks>What a replica receives goes through the public constructors, which refuse values that are out of range.
/// </remarks>
internal static class Conversions
{
    internal static Key ToMessage(this IdempotencyKey key) => new()
    {
        High = key.High,
        Low = key.Low,
        RetentionSeconds = key.RetentionSeconds,
        RetentionEntries = key.RetentionEntries,
    };

    internal static IdempotencyKey ToKey(this Key key)
    {
        var retention = TimeSpan.FromSeconds(key.RetentionSeconds);
        return key.Text is "" ? new(key.High, key.Low, retention, key.RetentionEntries)
            : IdempotencyKey.Of(StrictUtf8.GetBytes(key.Text), retention, key.RetentionEntries);
    }

    internal static Freshness? ToMessage(this Read level) => level == default ? null : new()
    {
        Level = (Freshness.Types.Level)level.Level,
        Amount = level.Amount,
        Term = level.Term,
        Group = level.Group,
        MaxAgeNs = level.MaxAgeNs,
        TimeoutNs = (ulong)level.TimeoutNs,
        FallbackAgeNs = level.FallbackAgeNs,
    };

    internal static Read ToLevel(this Freshness wanted)
    {
        int entries = int.CreateSaturating(wanted.Amount);
        Read level = wanted.Level switch
        {
            // A client's replica is seldom the leader, which alone has a lease.
            Freshness.Types.Level.Linearizable or Freshness.Types.Level.Lease => Read.Linearizable,
            Freshness.Types.Level.Local => Read.Local,
            Freshness.Types.Level.Stale => Read.Stale(SpanOf(wanted.MaxAgeNs)),
            Freshness.Types.Level.StaleEntries when wanted.MaxAgeNs == 0 => Read.StaleEntries(entries),
            Freshness.Types.Level.StaleEntries => Read.Stale(SpanOf(wanted.MaxAgeNs), entries),
            Freshness.Types.Level.AtLeast => Read.AtLeast(new(wanted.Group, 0, wanted.Term, wanted.Amount)),
            Freshness.Types.Level.AsOf => Read.AsOf(new LineCoordinate(wanted.Group, 0, wanted.Term, wanted.Amount)),
            _ => throw new ArgumentException($"There is no read level {wanted.Level}.", nameof(wanted)),
        };
        level = wanted.TimeoutNs == 0 ? level : level.Within(SpanOf(wanted.TimeoutNs));
        return wanted.FallbackAgeNs == 0 ? level
            : wanted.FallbackAgeNs == Recency.AnyAge ? level.OrLocal()
            : level.OrStale(SpanOf(wanted.FallbackAgeNs));
    }

    internal static CommitEvidence ToMessage(this in Receipt receipt)
    {
        LineCoordinate at = receipt.Outcome == Outcome.Refused ? receipt.RefusedAt : receipt.Coordinate;
        CommitCertificate proof = receipt.Certificate;
        return new()
        {
            Outcome = (uint)receipt.Outcome,
            Refusal = receipt.Refusal.ToMessage(),
            Group = at.Group,
            ConfigEpoch = at.ConfigEpoch,
            Term = at.LeaderEpoch,
            Index = at.Index,
            Stamp = receipt.Stamp,
            Certificate = QuorumOf(proof),
            KeySpaces = (uint)receipt.Idempotence.Keys,
            RetentionSeconds = receipt.Idempotence.RetentionSeconds,
            Durability = (uint)receipt.Durability,
            Medium = (uint)receipt.Medium,
            IsRepeat = receipt.IsRepeat,
            IsReplyEvicted = receipt.IsReplyEvicted,
            IsReplyTooLarge = receipt.IsReplyTooLarge,
            ReplyLength = receipt.WrittenReplyLength,
        };
    }

    internal static Receipt ToReceipt(this CommitEvidence it)
    {
        var at = new LineCoordinate(it.Group, it.ConfigEpoch, it.Term, it.Index);
        var receipt = new Receipt
        {
            Outcome = (Outcome)it.Outcome,
            Stamp = it.Stamp,
            Idempotence = Idempotence.Idem((KeySpaces)it.KeySpaces, it.RetentionSeconds),
            Durability = (Durability)it.Durability,
            Medium = (MediumClass)it.Medium,
            IsRepeat = it.IsRepeat,
            IsReplyEvicted = it.IsReplyEvicted,
            IsReplyTooLarge = it.IsReplyTooLarge,
            ReplyLength = it.ReplyLength,
        };
        return it.Refusal is null
            ? receipt with { Coordinate = at, Certificate = CertificateOf(it.Certificate) }
            : receipt with { Refusal = it.Refusal.ToRefusal(), RefusedAt = at };
    }

    internal static ReadEvidence ToMessage(this in ReadResult read)
    {
        (ReadCertificate proof, Guarantee given) = (read.Certificate, read.Guarantee);
        var message = new ReadEvidence
        {
            Refusal = read.Refusal.ToMessage(),
            DegradedBy = read.DegradedBy.ToMessage(),
            Index = read.IsGranted ? read.Index : 0,
            Term = read.IsGranted ? read.Term : 0,
            Certificate = QuorumOf(new(
                proof.Contract, proof.Group, proof.ConfigEpoch, proof.Term, proof.Index, proof.Voters, proof.Stamp)),
            Round = proof.Round,
            Proof = (uint)proof.Proof,
            ProofAgeNs = proof.AgeNs,
            Scope = (uint)given.Scope,
            Order = (uint)given.Order,
            Visibility = (uint)given.Visibility,
            Recency = (uint)given.Recency.Kind,
            VersionsMax = given.Recency.VersionsMax,
            AgeNsMax = given.Recency.AgeNsMax,
            Assumptions = (uint)given.Recency.Assumptions,
        };
        if (read.Age is { } age)
        {
            message.AgeTicks = age.Ticks;
        }

        return message;
    }

    internal static ReadResult ToResult(this ReadEvidence it)
    {
        (ulong contract, uint group, ulong epoch, ulong term, ulong index, ulong voters, ulong stamp) =
            CertificateOf(it.Certificate);
        var recency = Recency.Unpack(
            (RecencyKind)it.Recency, it.VersionsMax, it.AgeNsMax, (FreshAssumptions)it.Assumptions);
        return new ReadResult
        {
            Refusal = it.Refusal.ToRefusal(),
            DegradedBy = it.DegradedBy.ToRefusal(),
            Index = it.Index,
            Term = it.Term,
            Age = it.HasAgeTicks ? new TimeSpan(it.AgeTicks) : null,
            Certificate =
                new(contract, group, epoch, term, index, it.Round, voters, (ReadProof)it.Proof, it.ProofAgeNs, stamp),
            Guarantee = new((Scope)it.Scope, (Order)it.Order, (Visibility)it.Visibility, recency, default, default),
        };
    }

    internal static Miss ToMessage(this HybridMiss miss) =>
        new() { History = miss.History, Position = miss.Position, ChangedAt = miss.ChangedAt };

    internal static HybridMiss ToMiss(this Miss miss) => new(miss.History, miss.Position, miss.ChangedAt);

    private static Reason? ToMessage(this Refusal refusal) => refusal.Code == RefusalCode.None ? null : new()
    {
        Code = (uint)refusal.Code,
        First = refusal.First,
        Second = refusal.Second,
        IsTransient = refusal.IsTransient,
    };

    private static Refusal ToRefusal(this Reason? reason) =>
        reason is null ? default : new((RefusalCode)reason.Code, reason.First, reason.Second);

    private static Quorum? QuorumOf(in CommitCertificate proof) => proof == default ? null : new()
    {
        Contract = proof.Contract,
        Group = proof.Group,
        ConfigEpoch = proof.ConfigEpoch,
        Term = proof.Term,
        Index = proof.Index,
        Voters = proof.Voters,
        Stamp = proof.Stamp,
    };

    private static CommitCertificate CertificateOf(Quorum? it) =>
        it is null ? default : new(it.Contract, it.Group, it.ConfigEpoch, it.Term, it.Index, it.Voters, it.Stamp);

    private static TimeSpan SpanOf(ulong nanoseconds) => new((long)(nanoseconds / TimeSpan.NanosecondsPerTick));
}
