using System;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Model.Guarantees;

namespace CoreEngine.Reads;

/// <summary>Builds read results: the index, certificate, age and guarantee.</summary>
internal static class ReadProofs
{
    /// <summary>Proves no more than that everything up to an index is committed.</summary>
    internal static ReadCertificate OfCommit(GroupContext group, ReadProof proof, ulong index)
    {
        CommitCertificate commit = group.CommitProof;
        Invariant.Holds(index <= commit.Index || !commit.IsValid);
        return new ReadCertificate(
            commit.Contract,
            commit.Group,
            commit.ConfigEpoch,
            commit.Term,
            index,
            0,
            commit.Voters,
            proof,
            0,
            TimestampAt(group, index));
    }

    /// <summary>The timestamp of an applied entry; 0 if it is no longer in memory.</summary>
    internal static ulong TimestampAt(GroupContext group, ulong index) =>
        index == group.CommitProof.Index ? group.CommitProof.Stamp
        : index >= group.Suffix.FirstCached && index <= group.Suffix.LastIndex ? group.Suffix.StampAt(index)
        : 0;

    /// <summary>The result for a batch whose read index has been applied.</summary>
    internal static ReadResult Granted(GroupContext group, ReadBatch batch, in Read read, ulong applied)
    {
        Guarantee guarantee = batch.IsPerKey ? Guarantee.KeyRead
            : batch.Class is ReadClass.Key or ReadClass.Barrier ? Guarantee.LinearizableRead
            : read.Promise;
        return new ReadResult
        {
            Index = applied,
            Term = group.Suffix.TermAt(applied),
            Certificate = batch.Proof,
            Age = batch.Class == ReadClass.Entries ? null : TimeSpan.Zero,
            Guarantee = guarantee,
        };
    }

    /// <summary>The result of a local read. It reports the age if known, but does not bound it.</summary>
    internal static ReadResult Local(GroupContext group, TimeSpan? age)
    {
        ulong applied = group.Frontiers.Applied;
        return new ReadResult
        {
            Index = applied,
            Term = group.Suffix.TermAt(applied),
            Certificate = OfCommit(group, ReadProof.None, applied),
            Age = age,
            Guarantee = Guarantee.LocalRead,
        };
    }

    /// <summary>A read of a state that was current <paramref name="ageNs"/> ago.</summary>
    internal static ReadResult Stale(GroupContext group, in ReadCertificate proof, long ageNs, uint entries)
    {
        ulong applied = group.Frontiers.Applied;
        return new ReadResult
        {
            Index = applied,
            Term = group.Suffix.TermAt(applied),
            Certificate = proof with
            {
                Proof = ReadProof.ClosedTimestamp,
                AgeNs = ageNs,
                Stamp = TimestampAt(group, proof.Index),
            },
            Age = Span(ageNs),
            Guarantee = Guarantee.StaleRead(entries, (ulong)ageNs),
        };
    }

    /// <summary>Updates the age of a result that is returned later.</summary>
    internal static ReadResult Aged(in ReadResult point, long ageNs) => point with
    {
        Certificate = point.Certificate with { AgeNs = ageNs },
        Age = Span(ageNs),
        Guarantee = Guarantee.StaleRead(point.Guarantee.Recency.VersionsMax, (ulong)ageNs),
    };

    /// <summary>Refuses a read because the state is too old. An age of 0 means unknown.</summary>
    internal static Refusal TooOld(long ageNs, ulong maxAgeNs) =>
        new(RefusalCode.NotFresh, (ulong)ageNs / 1_000_000, maxAgeNs / 1_000_000);

    /// <summary>Rounds up, so that the age is never understated.</summary>
    internal static TimeSpan Span(long ageNs) => TimeSpan.FromTicks((ageNs / 100) + 1);
}
