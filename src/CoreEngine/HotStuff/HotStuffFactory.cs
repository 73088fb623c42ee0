using System;
using System.Linq;
using System.Text;
using CoreEngine.IO;
using CoreEngine.IO.Log;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.Wire;
using CoreEngine.Recovery;

namespace CoreEngine.HotStuff;

/// <summary>Validates the options of HotStuff groups and opens them.</summary>
internal sealed class HotStuffFactory : IProtocolFactory
{
    internal static HotStuffFactory Instance { get; } = new();

    public ProtocolKind Kind => ProtocolKind.HotStuff;

    public ProtocolTraits Traits { get; } = new()
    {
        TrustsPeers = false,
        HasFeatureLevels = false,
        HasKeyedMembers = true,
        CertifiesSnapshots = true,
        KeepsProposals = true,
        Rounds = 2,
        StallAdvice = "commands wait and a quorum is reachable, but no block commits; check the members' disks, their "
            + "bulk connections and the path's MTU",
    };

    public Contract ContractOf(GroupOptions options) => Contract.HotStuff;

    public GroupDescriptor Describe(GroupOptions options, GroupDescriptor descriptor)
    {
        TrustedKeys trusted = options.Keys!.Trusted;
        var settings = new ByteBuffer();
        settings.Bytes(Encoding.UTF8.GetBytes(descriptor.Name));
        settings.Varint((ulong)options.Byzantine!.RoundsPerLeader + ((ulong)(options.KeyScale ?? 0) << 32));
        trusted.CreateRing(default).Digest.Write(settings.Take(Digest.Bytes));
        return descriptor with
        {
            Members = [.. trusted.Members.Select(static member => member.Replica)],
            Settings = Digest.Of(settings.Written).First,
        };
    }

    public ProtocolInstance Open(
        EngineLoop loop,
        RecoveredGroup recovered,
        GroupOptions options,
        GroupMembership membership,
        GroupDescriptor descriptor)
    {
        loop.StopTrustingPeers();
        loop.Shard.Log.RequireFeature(LogFormat.HotStuffGroups);
        WarnOfRaftOptions(loop.Shard.Options, options, descriptor.Name);
        var ledger = RecoveredLedger.Of(recovered);
        if (HasLostVotes(recovered, ledger.Votes))
        {
            loop.Shard.Options.Report(
                LogEvent.VotingDisabled,
                $"group {options.Group} '{descriptor.Name}': the record of this replica's votes is corrupt, so it "
                + "retires the keys that it holds now. Create a new key for it and reconfigure the group");
            foreach (ISigner signer in options.Keys!.Signers)
            {
                ledger.Votes.Retire(signer.Key);
            }
        }

        var frontiers = new Frontiers();
        KeyRing genesis = options.Keys!.Trusted.CreateRing(new(loop.Shard.Log.Identity.Cluster, options.Group, 1));
        LedgerState state = ledger.Resume(recovered, genesis, frontiers) ?? throw new EngineOpenException(
            $"this build cannot read the protocol state of group '{descriptor.Name}'; use the build that wrote it");
        var core = new CoreAdapter(loop, ledger, state, descriptor.Settings);
        return new ProtocolInstance(core, frontiers, core.CreateDriver);
    }

    public void Validate(EngineOptions engine, GroupOptions group)
    {
        HotStuffOptions options = group.Byzantine!;
        var millisecond = TimeSpan.FromMilliseconds(1);
        OptionsCheck.Require(
            group.Keys!.Replica == engine.Replica,
            "keys",
            $"belong to replica {group.Keys.Replica}, but this engine is replica {engine.Replica}");
        OptionsCheck.Require(
            engine.TransportSecurity is not null || options.AllowUnauthenticatedPeers,
            nameof(engine.TransportSecurity),
            "is required for HotStuff, or one member could pose as the others; in tests, set "
            + "HotStuffOptions.AllowUnauthenticatedPeers");
        OptionsCheck.Require(group.Lease is null, nameof(group.Lease), "needs Raft; remove it");
        OptionsCheck.Require(group.CloseTarget is null, nameof(group.CloseTarget), "needs Raft; remove it");
        OptionsCheck.Require(group.Forward, nameof(group.Forward), "must be true with HotStuff");
        OptionsCheck.Require(
            group.Durability == Durability.QuorumDurable, nameof(Durability), "must be QuorumDurable with HotStuff");
        OptionsCheck.Require(options.RoundsPerLeader >= 0, nameof(options.RoundsPerLeader), "must not be negative");
        OptionsCheck.Require(
            options.BaseTimeout is not { } timeout || (timeout >= millisecond && timeout <= TimeSpan.FromHours(1)),
            nameof(options.BaseTimeout),
            "must be null, or from 1 ms to an hour");
        OptionsCheck.Require(
            options.MaxClockSkew >= millisecond && options.MaxClockSkew <= TimeSpan.FromDays(1),
            nameof(options.MaxClockSkew),
            "must be from 1 ms to a day");
    }

    /// <summary>These are not rejected, because 0.2.0 accepted them.</summary>
    private static void WarnOfRaftOptions(EngineOptions engine, GroupOptions group, string name)
    {
        TimeSpan quiesce = engine.QuiesceAfter;
        (bool IsSet, string Name, string Reason)[] options =
        [
            (group.NotifyFollowersEagerly, nameof(group.NotifyFollowersEagerly), "its leader announces every commit"),
            (group.RequestsCompression == true, nameof(group.CompressCommands), "it does not compress commands"),
            (engine.DiskStall is not null, nameof(engine.DiskStall), "BaseTimeout replaces a stalled leader"),
            (quiesce != TimeSpan.Zero && quiesce != EngineOptions.DefaultQuiesceAfter, nameof(engine.QuiesceAfter),
                "idle groups keep sending heartbeats"),
            (engine.Advertise is not null && !engine.IsAdvertiseDerived, nameof(engine.Advertise),
                "addresses change only by approval"),
            (engine.Zone is not null || group.PreferredZones is [_, ..], nameof(engine.Zone),
                "neither its leaders nor its quorums depend on zones"),
            (engine.InSyncTimeout is not null, nameof(engine.InSyncTimeout), "members change only by approval"),
        ];
        foreach ((_, string option, string reason) in options.Where(static option => option.IsSet))
        {
            engine.Report(
                LogEvent.OptionIgnored,
                $"group {group.Group} '{name}': {option} has no effect with HotStuff: {reason}");
        }
    }

    private static bool HasLostVotes(RecoveredGroup group, VoteStore votes) =>
        votes.Epoch == 0 && (votes.IsLost || votes.HasBlocks || group.IsCorrupt
            || group.Suffix.LastIndex > (RestorePoint.Of(group.Snapshot) is null ? 0 : group.Base.SnapshotIndex));
}
