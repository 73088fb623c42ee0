using System;
using System.Buffers.Binary;
using System.Text;

namespace CoreEngine.Model;

/// <summary>Which faults of a replica the group survives.</summary>
internal enum FaultModel : byte
{
    /// <summary>Replicas may crash and restart from their disks, but are not malicious.</summary>
    CrashRecovery = 1,

    /// <summary>Fewer than a third of the replicas may behave arbitrarily.</summary>
    Byzantine = 2,
}

/// <summary>The assumptions about storage.</summary>
internal enum StorageModel : byte
{
    /// <summary>Synced data survives a crash; unsynced data may be lost or torn. Corruption is detected by checksums
    /// and repaired from peers. A failed fsync stops the shard.</summary>
    SyncedStays = 1,
}

/// <summary>The assumptions about the network.</summary>
internal enum NetworkModel : byte
{
    /// <summary>Messages may be delayed, lost, duplicated, reordered or corrupted, but not forged.</summary>
    FairLoss = 1,
}

/// <summary>The assumptions about time.</summary>
internal enum TimingModel : byte
{
    /// <summary>Safety does not depend on clocks. Progress requires that delays are eventually bounded.</summary>
    PartialSynchrony = 1,

    /// <summary>Partial synchrony, with lease reads also depending on bounded clock drift.</summary>
    BoundedDrift = 2,
}

/// <summary>Which sets of voters decide.</summary>
public enum QuorumRule : byte
{
    /// <summary>More than half of the voters.</summary>
    Majority = 1,

    /// <summary>More than two thirds of the voters.</summary>
    Supermajority = 2,

    /// <summary>A majority within each of several zones. A membership change selects it, so it has the fingerprint of
    /// <see cref="Majority"/>.</summary>
    Grid = 3,
}

/// <summary>How a replica gains the right to append.</summary>
internal enum AuthorityRegime : byte
{
    /// <summary>The one leader that a quorum elected for the term; older terms are refused everywhere.</summary>
    ElectedTerm = 1,

    /// <summary>The term determines the leader, and each block needs the signatures of a quorum.</summary>
    CertifiedView = 2,
}

/// <summary>A group's assumptions about faults, storage, network and clocks.</summary>
/// <remarks>Every certificate carries the <see cref="Fingerprint"/> and is valid only under that contract. Membership
/// is not part of the contract.</remarks>
public sealed record Contract
{
    /// <summary>Bytes of the canonical encoding: the tag, then one byte for each field.</summary>
    internal const int EncodedBytes = 30;

    private const int FieldCount = 9;
    private const int LeaseBytes = 20;

    /// <summary>Represents <see cref="ClockBound.Default"/> in fingerprints, which are stored on disk and cannot
    /// change. Replicas may differ in their default, because each applies it only to its own clock.</summary>
    private static readonly ClockBound EncodedDefaultClock = new(1_000, 1_000);

    /// <summary>Which faults are survived.</summary>
    internal FaultModel Faults { get; init; } = FaultModel.CrashRecovery;

    /// <summary>The assumptions about storage.</summary>
    internal StorageModel Storage { get; init; } = StorageModel.SyncedStays;

    /// <summary>The assumptions about the network.</summary>
    internal NetworkModel Network { get; init; } = NetworkModel.FairLoss;

    /// <summary>The assumptions about time.</summary>
    internal TimingModel Timing { get; init; } = TimingModel.PartialSynchrony;

    /// <summary>Which sets of voters decide.</summary>
    public QuorumRule Quorum { get; init; } = QuorumRule.Majority;

    /// <summary>How a replica gains the right to append.</summary>
    internal AuthorityRegime Authority { get; init; } = AuthorityRegime.ElectedTerm;

    /// <summary>Where an entry is stored when it is acknowledged.</summary>
    public Durability Durability { get; init; } = Durability.QuorumDurable;

    /// <summary>The failures that the storage survives.</summary>
    internal MediumClass Medium { get; init; } = MediumClass.Power;

    /// <summary>Whether uncommitted entries may be applied. The engine never does this.</summary>
    internal bool ApplyBeyondCommit { get; init; }

    /// <summary>How long an entry serves as a lease, in nanoseconds; 0 without leases.</summary>
    internal long LeaseNs { get; init; }

    /// <summary>The clock error that leases tolerate.</summary>
    internal ClockBound Clock { get; init; } = ClockBound.Default;

    /// <summary>The contract of a Raft group as the engine opens it: quorum/power.</summary>
    internal static Contract Raft { get; } = new();

    /// <summary>The contract of a HotStuff group.</summary>
    internal static Contract HotStuff { get; } = new()
    {
        Faults = FaultModel.Byzantine,
        Quorum = QuorumRule.Supermajority,
        Authority = AuthorityRegime.CertifiedView,
    };

    internal static ulong HotStuffFingerprint { get; } = HotStuff.Fingerprint();

    /// <summary>A grid's zones, and how many of them a commit and an election need. Not in the fingerprint.</summary>
    internal (ulong Total, ulong Commit, ulong Election) Zones { get; init; }

    private string GridDetails => Quorum != QuorumRule.Grid ? string.Empty
        : $" (majorities in {Zones.Commit} of {Zones.Total} zones commit, in {Zones.Election} elect"
            + (Zones.Commit == 1 ? "; losing a zone prevents elections and can lose committed entries)" : ")");

    /// <summary>The same contract with leases.</summary>
    internal Contract WithLease(long durationNs, ClockBound clock)
    {
        Invariant.Holds(durationNs > 0);
        Invariant.Holds(clock.IsSound);
        return this with { Timing = TimingModel.BoundedDrift, LeaseNs = durationNs, Clock = clock };
    }

    /// <summary>A nonzero 64-bit hash (from SHA-256) of the contract, which every certificate carries.</summary>
    /// <remarks>Equal contracts give equal fingerprints on every machine and in every version.</remarks>
    public ulong Fingerprint()
    {
        Span<byte> encoded = stackalloc byte[EncodedBytes + LeaseBytes];
        Encode(encoded[..EncodedBytes]);
        int length = EncodedBytes;
        ClockBound clock = Clock == ClockBound.Default ? EncodedDefaultClock : Clock;
        if (LeaseNs != 0 || clock != EncodedDefaultClock)
        {
            BinaryPrimitives.WriteInt64LittleEndian(encoded[length..], LeaseNs);
            BinaryPrimitives.WriteInt32LittleEndian(encoded[(length + 8)..], clock.DriftPartsPerMillion);
            BinaryPrimitives.WriteInt64LittleEndian(encoded[(length + 12)..], clock.GranularityNs);
            length += LeaseBytes;
        }

        ulong fingerprint = Digest.Of(encoded[..length]).First;
        return fingerprint == 0 ? 1 : fingerprint;
    }

    /// <summary>Returns a readable description of all fields.</summary>
    public string Describe() =>
        $"faults {Faults}, storage {Storage}, network {Network}, timing {Timing}, quorum {Quorum}{GridDetails}, "
        + $"authority {Authority}, acknowledgement {this}, apply {(ApplyBeyondCommit ? "beyond" : "at")} commit"
        + (LeaseNs == 0 ? string.Empty : $", leases of {LeaseNs / 1_000_000} ms under clocks within {Clock}");

    /// <summary>Formats the durability level and storage class, for example <c>quorum/power</c>.</summary>
    public override string ToString()
    {
        string level = Durability switch
        {
            Durability.Memory => "memory",
            Durability.LocalDurable => "local",
            _ when Quorum == QuorumRule.Grid => $"grid({Zones.Commit} of {Zones.Total} zones)",
            _ => "quorum",
        };
        string medium = Medium switch
        {
            MediumClass.Process => "process",
            MediumClass.Os => "os",
            _ => "power",
        };
        return $"{level}/{medium}";
    }

    /// <summary>Writes the canonical encoding. A field is added at the end, under a new tag, or not at all.</summary>
    internal void Encode(Span<byte> target)
    {
        Invariant.Holds(target.Length == EncodedBytes);
        int tag = Encoding.ASCII.GetBytes("CoreEngine contract 1", target);
        Invariant.Holds(tag == EncodedBytes - FieldCount);
        Span<byte> fields = target[tag..];
        fields[0] = (byte)Faults;
        fields[1] = (byte)Storage;
        fields[2] = (byte)Network;
        fields[3] = (byte)Timing;
        fields[4] = (byte)(Quorum == QuorumRule.Grid ? QuorumRule.Majority : Quorum);
        fields[5] = (byte)Authority;
        fields[6] = (byte)Durability;
        fields[7] = (byte)Medium;
        fields[8] = ApplyBeyondCommit ? (byte)1 : (byte)0;
    }
}
