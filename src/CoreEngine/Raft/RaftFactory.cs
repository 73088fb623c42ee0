using System;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;
using CoreEngine.Recovery;

namespace CoreEngine.Raft;

/// <summary>Opens Raft groups.</summary>
internal sealed class RaftFactory : IProtocolFactory
{
    /// <summary>The delay before an idle group's followers learn of a commit.</summary>
    private const long NoticeDelayNsMax = 1_000_000;

    /// <summary>A shared disk can be busy for most of a second, however short the election timeouts are.</summary>
    private const long DefaultStallNsMin = 1_000_000_000;

    private volatile InitialMembers? _initial;

    internal static RaftFactory Instance { get; } = new();

    public ProtocolKind Kind => ProtocolKind.Raft;

    public ProtocolTraits Traits { get; } = new()
    {
        TrustsPeers = true,
        HasFeatureLevels = true,
        HasKeyedMembers = false,
        CertifiesSnapshots = false,
        KeepsProposals = false,
        Rounds = 1,
    };

    public void Validate(EngineOptions engine, GroupOptions group)
    {
        if (group.Keys is { } keys)
        {
            OptionsCheck.Require(group.Forward, nameof(group.Forward), "must be true, or followers cannot sign");
            OptionsCheck.Require(
                keys.Replica == engine.Replica,
                nameof(keys),
                $"belong to replica {keys.Replica}, but this engine is replica {engine.Replica}");
        }
    }

    public Contract ContractOf(GroupOptions options) => options.Lease is { } lease
        ? Contract.Raft.WithLease(Nanoseconds(lease.Duration), lease.Clock)
        : Contract.Raft;

    public ProtocolInstance Open(
        EngineLoop loop,
        RecoveredGroup recovered,
        GroupOptions options,
        GroupMembership membership,
        GroupDescriptor descriptor)
    {
        (_, ulong seed, ulong incarnation) = membership;

        // Read request IDs derive from the seed: a late reply must not match a request of the reopened group.
        seed ^= (ulong)loop.Shard.GroupsClosed << 32;
        Contract contract = ContractOf(options);
        CommitCertificate stop = CleanStop.ProofOf(recovered, descriptor.Contract);
        var raft = new RaftOptions
        {
            Group = options.Group,
            Replica = loop.Shard.Replica,
            Level = loop.Shard.Options.FeatureLevel,
            First = recovered.First ?? Configuration.None,
            InitialMembers = InitialMembersOf(
                recovered, descriptor, int.Min(loop.Shard.Options.FeatureLevel, FeatureLevels.Newest)),
            Backup = RestorePoint.Of(recovered.Snapshot) is { } point && point.Incarnation == incarnation
                ? point.Backup | 1
                : recovered.Backup,
            MayBeCopy = loop.Peers.AreRemote && recovered.First is not null && !stop.IsValid,
            Paths = loop.Shard.Paths,
            OwnProgress = loop.Service<NodeLiveness>().OwnProgress,
            PreferredZones = options.PreferredZones ?? loop.Shard.Options.PreferredZones,
            HeartbeatNs = Nanoseconds(loop.Shard.Options.Heartbeat),
            NoticeDelayNs = NoticeDelayNs(loop.Shard.Options, options),
            ElectionMinNs = Nanoseconds(loop.Shard.Options.ElectionMin),
            ElectionMaxNs = Nanoseconds(loop.Shard.Options.ElectionMax),
            StallNs = StallNs(loop.Shard.Options),
            CommitStallNs = loop.Shard.CommitStallNs,
            QuiesceAfterNs = Nanoseconds(loop.Shard.Options.QuiesceAfter),
            Seed = unchecked(seed + (options.Group * 0x9E3779B97F4A7C15UL) + loop.Shard.Replica),
            Contract = descriptor.Contract,
            LeaseNs = contract.LeaseNs,
            Clock = contract.Clock,
            CloseTargetNs = options.CloseTarget is { } target ? Nanoseconds(target) : 0,
            Incarnation = incarnation,
            UncommittedBytesMax = options.Windows.UncommittedBytesMax,
            UncommittedEntriesMax = options.Windows.UncommittedEntriesMax,
            InflightBytesMax = options.Windows.InflightBytesMax,
            InflightMessagesMax = options.Windows.InflightMessagesMax,
            AppendEntriesMax = options.Windows.AppendEntriesMax,
            AppendBytesMax = options.Windows.AppendBytesMax,
        };
        (ulong term, uint vote) = recovered.TermAndVote;
        var found = new RaftRecovery(term, vote, recovered.Commit, recovered.Suffix, recovered.PossibleLoss)
        {
            Base = recovered.Base,
            Proof = stop,
        };
        var core = new RaftCore(raft, found);
        core.State.RemovedAt = options.RemovedAt;
        loop.Service<LayoutKeeper>().Admit(options);
        IRaftCore tapped = loop.Shard.Options.Taps?.Core(core) ?? core;
        return new ProtocolInstance(tapped, core.Frontiers, group => new RaftDriver(loop, group, tapped))
        {
            WasStoppedCleanly = stop.IsValid,
        };
    }

    /// <summary>The configuration to bootstrap; null if the group has one or this replica is joining.</summary>
    private Configuration? InitialMembersOf(RecoveredGroup recovered, GroupDescriptor wanted, int level)
    {
        bool isInitialMember = recovered.First is null
            && wanted.Members.Length > 0
            && recovered.Descriptor is not { Members.Length: 0 };
        return isInitialMember ? SharedConfiguration(wanted.Members, int.Min(level, FeatureLevels.Newest)) : null;
    }

    /// <summary>Most groups start with the same members, so they share one immutable copy. Any thread.</summary>
    private Configuration SharedConfiguration(uint[] members, int level)
    {
        if (_initial is not { } last || last.Configuration.Level != level || !last.Members.SequenceEqual(members))
        {
            _initial = last = new InitialMembers(members, Configuration.OfVoters(members, level));
        }

        return last.Configuration;
    }

    private static long StallNs(EngineOptions options) => options.DiskStall is { } stall
        ? Nanoseconds(stall)
        : long.Max(DefaultStallNsMin, 2 * Nanoseconds(options.ElectionMax));

    private static long Nanoseconds(TimeSpan span) => span.Ticks * 100;

    private sealed record InitialMembers(uint[] Members, Configuration Configuration);

    private static long NoticeDelayNs(EngineOptions engine, GroupOptions group) =>
        group.NotifyFollowersEagerly ? 0 : long.Min(NoticeDelayNsMax, Nanoseconds(engine.Heartbeat));
}
