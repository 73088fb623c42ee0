using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Protocol.Raft;

/// <summary>The settings of a Raft core. Times are in nanoseconds.</summary>
internal sealed record RaftOptions
{
    private const long NsPerMs = 1_000_000;

    internal required uint Group { get; init; }

    /// <summary>This replica's ID.</summary>
    internal required uint Replica { get; init; }

    /// <summary>
    /// The configuration to use if the log has none; <see cref="Configuration.None"/> if not yet known.
    /// </summary>
    internal required Configuration First { get; init; }

    /// <summary>
    /// The initial members, without incarnations, with which this replica bootstraps the group if <see cref="First"/>
    /// is None. If null, the replica waits to be added.
    /// </summary>
    internal Configuration? InitialMembers { get; set; }

    /// <summary>Identifies the backup that this replica was restored from, or 0. All initial members must agree.
    /// </summary>
    internal ulong Backup { get; init; }

    /// <summary>The log was recovered from a disk without a clean stop; see <see cref="ColdStart"/>.</summary>
    internal bool MayBeCopy { get; init; }

    /// <summary>The highest of the <see cref="FeatureLevels"/> that this replica supports.</summary>
    internal int Level { get; init; } = FeatureLevels.Newest;

    /// <summary>Seeds the random timeouts. Must differ between replicas and between starts of one replica.</summary>
    internal required ulong Seed { get; init; }

    /// <summary>Fingerprint of the contract under which quorums are counted; not 0, the same on all replicas.</summary>
    internal required ulong Contract { get; init; }

    /// <summary>This replica's incarnation, from its superblock; not 0.</summary>
    internal required ulong Incarnation { get; init; }

    /// <summary>What the shard has measured of the paths to its peers.</summary>
    internal PeerPaths Paths
    {
        get => field ??= new();
        init;
    }

    /// <summary>This replica's entry in <see cref="RaftState.Peers"/>. It is never read, so groups share it.</summary>
    internal Progress? OwnProgress { get; init; }

    /// <summary>The zones or regions that a handover favours, best first.</summary>
    internal IReadOnlyList<string> PreferredZones { get; init; } = [];

    internal long HeartbeatNs { get; init; } = 50 * NsPerMs;

    internal long ElectionMinNs { get; init; } = 300 * NsPerMs;

    internal long ElectionMaxNs { get; init; } = 600 * NsPerMs;

    /// <summary>
    /// A leader steps down if its disk is stalled or full for this long. At least <see cref="ElectionMaxNs"/>; 0, the
    /// default, means twice that.
    /// </summary>
    internal long StallNs
    {
        get => field == 0 ? 2 * ElectionMaxNs : field;
        init;
    }

    /// <summary>The least time for which a leader stays whose entries reach no quorum.</summary>
    internal long CommitStallNs { get; init; } = 2400 * NsPerMs;

    /// <summary>
    /// A leader whose fsync is this many times slower than its peers' transfers leadership. 0 turns the measurement
    /// off.
    /// </summary>
    internal int SlowFlushFactor { get; init; } = 100;

    /// <summary>How long a new commit index may wait for an append to carry it; 0 sends it at the next tick.</summary>
    internal long NoticeDelayNs { get; init; }

    /// <summary>
    /// A leader with a quorum within this round trip uses a <see cref="PairQuorum"/> only for reads. With
    /// <see cref="long.MaxValue"/>, the replica uses none in any role.
    /// </summary>
    internal long NearNs { get; set; } = PairQuorum.NearNs;

    /// <summary>The lease duration; 0 disables leases. Part of the contract, so the same on all replicas.</summary>
    internal long LeaseNs { get; init; }

    /// <summary>The clock error that leases tolerate. Part of the contract.</summary>
    internal ClockBound Clock { get; init; } = ClockBound.Default;

    /// <summary>An idle leader appends a no-op entry after this long, to close a timestamp; 0 for never.</summary>
    internal long CloseTargetNs { get; init; }

    /// <summary>An idle group quiesces after this long; 0, the default, for never.</summary>
    internal long QuiesceAfterNs { get; init; }

    internal int UncommittedBytesMax { get; init; } = Limits.UncommittedBytesMax;

    internal int UncommittedEntriesMax { get; init; } = Limits.UncommittedEntriesMax;

    internal int InflightBytesMax { get; init; } = Limits.InflightBytesMax;

    internal int InflightMessagesMax { get; init; } = Limits.InflightMessagesMax;

    internal int AppendEntriesMax { get; init; } = Limits.AppendEntriesMax;

    internal int AppendBytesMax { get; init; } = Limits.AppendBytesMax;

    /// <summary>The most linearizable reads that may wait in one queue, including forwarded ones.</summary>
    internal int ReadsMax { get; init; } = 16 * 1024;

    /// <summary>Asserts that the values are consistent. Called when a core is created.</summary>
    internal void Verify()
    {
        Invariant.Holds(Replica != 0);
        Invariant.Holds(Contract != 0);
        Invariant.Holds(Level >= FeatureLevels.Oldest && Level <= FeatureLevels.Highest);
        Invariant.Holds(Incarnation != 0);
        Invariant.Holds(HeartbeatNs > 0);
        Invariant.Holds(HeartbeatNs * 2 <= ElectionMinNs);
        Invariant.Holds(NoticeDelayNs >= 0);
        Invariant.Holds(NoticeDelayNs <= HeartbeatNs);
        Invariant.Holds(ElectionMinNs < ElectionMaxNs);
        Invariant.Holds(ElectionMaxNs <= StallNs);
        Invariant.Holds(AppendEntriesMax is > 0 and <= Limits.AppendEntriesMax);
        Invariant.Holds(AppendBytesMax is > 0 and <= Limits.AppendBytesMax);
        Invariant.Holds(QuiesceAfterNs >= 0);
        Invariant.Holds(InflightMessagesMax > 0);
        Invariant.Holds(InflightBytesMax > 0);
        Invariant.Holds(ReadsMax > 0);
        Invariant.Holds(SlowFlushFactor >= 0);
        Invariant.Holds(LeaseNs >= 0);
        Invariant.Holds(Clock.IsSound);
        Invariant.Holds(CloseTargetNs >= 0);
    }
}

/// <summary>The persistent state that recovery read from disk.</summary>
/// <param name="Term">The term of the last hard state record; 0 for a new group.</param>
/// <param name="Vote">The vote in that term; 0 for none.</param>
/// <param name="Commit">The commit index in that record. No leader may truncate entries up to it.</param>
/// <param name="Log">Every entry on disk, with truncations applied.</param>
/// <param name="PossibleLoss">The state that corruption may have destroyed.</param>
internal readonly record struct RaftRecovery(
    ulong Term, uint Vote, ulong Commit, LogSuffix Log, StateLoss PossibleLoss = StateLoss.None)
{
    /// <summary>The certificate of the snapshot at the log's base; default if there is none.</summary>
    internal TrimCertificate Base { get; init; }

    /// <summary>The certificate that was stored with this very log at a clean stop; otherwise default.</summary>
    internal CommitCertificate Proof { get; init; }
}
