using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Net;
using System.Numerics;
using System.Threading;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Recovery;
using CoreEngine.Typed;

namespace CoreEngine;

/// <summary>Validates options before use. Each error names the option and the remedy.</summary>
internal static class OptionsCheck
{
    private const long SegmentStep = 1024 * 1024;
    private const long SegmentBytesMax = 1024 * 1024 * 1024;
    private const string ZoneForm = "such as eu-west/a, of up to 64 printable ASCII characters without spaces";

    [ThreadStatic]
    private static Action<string, string>? _collector;

    /// <summary>Runs checks and reports each invalid option's name and error, instead of throwing at the first.
    /// </summary>
    internal static void Collect(Action checks, Action<string, string> report)
    {
        _collector = report;
        try
        {
            checks();
        }
        finally
        {
            _collector = null;
        }
    }

    internal static void Verify(EngineOptions options)
    {
        Require(options.Replica > 0, nameof(options.Replica), "must be 1 or more");
        Require(options.TraceSampleRatio is >= 0 and <= 1, nameof(options.TraceSampleRatio), "must be from 0 to 1");
        Require(
            !string.IsNullOrWhiteSpace(options.Directory),
            nameof(options.Directory),
            "must name a formatted directory");
        Require(options.Listen is not null, nameof(options.Listen), "must name an address and port");
        Require(
            options.Heartbeat >= TimeSpan.FromMilliseconds(1), nameof(options.Heartbeat), "must be at least 1 ms");
        Require(
            options.ElectionMin >= 3 * options.Heartbeat,
            nameof(options.ElectionMin),
            $"is {options.ElectionMin.TotalMilliseconds} ms, must be at least three heartbeats "
            + $"({3 * options.Heartbeat.TotalMilliseconds} ms), "
            + "or followers start elections against a healthy leader");
        Require(
            options.ElectionMax > options.ElectionMin,
            nameof(options.ElectionMax),
            "must be greater than ElectionMin, so that elections are randomized");
        Require(
            options.DiskStall is null || options.DiskStall >= options.ElectionMax,
            nameof(options.DiskStall),
            $"must be at least ElectionMax ({options.ElectionMax.TotalMilliseconds} ms), or a slow disk ends "
            + "leaderships faster than elections are held");
        Require(options.QuiesceAfter >= TimeSpan.Zero, nameof(options.QuiesceAfter), "must not be negative");
        Require(options.ProposalTimeout > TimeSpan.Zero, nameof(options.ProposalTimeout), "must be positive");
        Require(options.PeerWarningAfter >= TimeSpan.Zero, nameof(options.PeerWarningAfter), "must not be negative");
        Require(options.CloseTimeout >= TimeSpan.Zero, nameof(options.CloseTimeout), "must not be negative");
        Require(
            options.SpinFor >= TimeSpan.Zero && options.SpinFor <= TimeSpan.FromMilliseconds(1),
            nameof(options.SpinFor),
            "must be from zero to 1 ms");
        Require(
            options.GatherFor >= TimeSpan.Zero && options.GatherFor <= TimeSpan.FromMilliseconds(100),
            nameof(options.GatherFor),
            "must be from zero to 100 ms");
        Require(
            options.ScrubBytesPerSecond >= 0,
            nameof(options.ScrubBytesPerSecond),
            "must not be negative; 0 disables scrubbing");
        Require(
            options.UncompressedLogBytes >= 0,
            nameof(options.UncompressedLogBytes),
            "must not be negative; long.MaxValue disables compression");
        Require(options.MemoryBudgetBytes is not <= 0, nameof(options.MemoryBudgetBytes), "must be positive");
        Require(options.ScrubEvery > TimeSpan.Zero, nameof(options.ScrubEvery), "must be positive");
        VerifySegment(options.SegmentBytes);
        VerifyShards(options.Shards);
        VerifyCores(options.ShardCores, options.Shards);
        VerifySecurity(options.TransportSecurity);
        VerifyFabric(options);
        VerifyAdvertise(options);
        VerifyPeers(options);
        VerifyZones(options);
        Verify(options.NamedDocuments);
    }

    internal static void VerifyZones(EngineOptions options)
    {
        Require(options.Zone is null || IsZone(options.Zone), nameof(options.Zone), $"must be a name {ZoneForm}");
        VerifyPreference(options.PreferredZones);
        Require(
            options.Zone is not null
                || options is { PreferredZones: null or [], LeaderFollowsWriters: false, GridFailures: null or < 0 },
            nameof(options.Zone),
            "is required for preferred zones, a leader that follows the writers, or a grid");
        Require(
            options.GridFailures is null or (>= MembershipChange.NoGrid and <= ConfigurationCheck.GridFailuresMax),
            nameof(options.GridFailures),
            "must be the number of zones that may fail, fewer than half of them, or -1 for majorities");
        Require(
            options.InSyncTimeout is null || options.InSyncTimeout / 2 >= options.ElectionMax,
            nameof(options.InSyncTimeout),
            "must be at least twice the maximum election timeout, or not set");
        Require(
            options.MinInSync is >= 2 and <= Limits.ReplicasMax,
            nameof(options.MinInSync),
            $"must be from 2 to {Limits.ReplicasMax}");
    }

    private static void VerifyPreference(IReadOnlyList<string>? zones) => Require(
        zones is { Count: <= Limits.ReplicasMax } && zones.All(IsZone),
        nameof(EngineOptions.PreferredZones),
        $"must list up to {Limits.ReplicasMax} names {ZoneForm}");

    private static bool IsZone(string? name) => name is [_, ..] && ConfigurationCheck.IsValidZone(name);

    private static void Verify(NamedDocumentOptions? options)
    {
        Require(options is not null, nameof(EngineOptions.NamedDocuments), "must not be null");
        if (options is not null)
        {
            Verify(nameof(EngineOptions.NamedDocuments), options.ToOptions(1));
            _ = Documents.DocumentOpenings.CopyOf(options.Types);
        }
    }

    private static void VerifySecurity(TransportSecurity? security)
    {
        if (security is null)
        {
            return;
        }

        const string Remedy = "must name a PEM file; 'coreengine certificates' creates test certificates";
        Require(
            !string.IsNullOrWhiteSpace(security.CertificateFile), nameof(security.CertificateFile), Remedy);
        Require(!string.IsNullOrWhiteSpace(security.KeyFile), nameof(security.KeyFile), Remedy);
        Require(!string.IsNullOrWhiteSpace(security.TrustFile), nameof(security.TrustFile), Remedy);
        Require(
            security.ReloadEvery >= TimeSpan.FromMilliseconds(100) && security.ReloadEvery <= TimeSpan.FromDays(1),
            nameof(security.ReloadEvery),
            $"is {security.ReloadEvery}, must be from 100 ms to a day");
    }

    internal static void Verify(string name, DocumentOptions options)
    {
        Verify(name, new GroupOptions { Group = options.Number, Snapshots = options.Snapshots });
        Require(options.Copies is null or >= 1, nameof(options.Copies), "must be at least 1, or unset for a majority");
        Require(
            options.ClockDrift >= TimeSpan.Zero && options.ClockDrift <= TimeSpan.FromDays(1),
            nameof(options.ClockDrift),
            "must be from zero to a day");
        Require(
            options.OpenTimeout > TimeSpan.Zero || options.OpenTimeout == Timeout.InfiniteTimeSpan,
            nameof(options.OpenTimeout),
            "must be positive or Timeout.InfiniteTimeSpan");
        Require(
            options.EventBytes >= 64 * 1024,
            nameof(options.EventBytes),
            "must be at least 64 KiB");
        Require(
            options.ReportEvery >= TimeSpan.FromMilliseconds(1) && options.ReportEvery <= TimeSpan.FromHours(1),
            nameof(options.ReportEvery),
            "must be from 1 ms to an hour");
        Require(
            options.RightsLease >= TimeSpan.FromMilliseconds(10) && options.RightsLease <= TimeSpan.FromDays(366),
            nameof(options.RightsLease),
            "must be from 10 ms to a year");
    }

    internal static void Verify(string name, GroupOptions options)
    {
        Require(!string.IsNullOrEmpty(name), nameof(name), "must not be empty");
        Verify(options.Durability);
        int bytes = StrictUtf8.GetBytes(name).Length;
        Require(
            bytes <= Limits.GroupNameBytesMax,
            nameof(name),
            $"has {bytes} bytes, the limit is {Limits.GroupNameBytesMax}");
        Require(options.Group > 0, nameof(options.Group), "must be 1 or more");
        VerifyMembers(options);
        VerifyPreference(options.PreferredZones ?? []);
        Require(
            options.QueueBytes >= 64 * 1024 && BitOperations.IsPow2(options.QueueBytes),
            nameof(options.QueueBytes),
            "must be a power of two of at least 64 KiB");
        Require(
            options.ProposalsMax is >= 1 and <= Limits.ProposalsMax && BitOperations.IsPow2(options.ProposalsMax),
            nameof(options.ProposalsMax),
            $"must be a power of two up to {Limits.ProposalsMax}");
        Require(
            options.CloseTarget is null || (options.CloseTarget >= TimeSpan.FromMilliseconds(1)
                && options.CloseTarget <= TimeSpan.FromDays(1)),
            nameof(options.CloseTarget),
            "must be null, or from 1 ms to a day");
        Require(options.Snapshots is not null, nameof(options.Snapshots), "must not be null");
        Require(options.Snapshots.KeptLogBytes >= 0, nameof(SnapshotOptions.KeptLogBytes), "must not be negative");
        Require(options.Snapshots.RetainBytes >= 0, nameof(SnapshotOptions.RetainBytes), "must not be negative");
        Require(options.Snapshots.RetainFor.Ticks >= 0, nameof(SnapshotOptions.RetainFor), "must not be negative");
        Require(
            options.MaxIdempotencyKeys is 0 or (>= Limits.IdempotencyKeysMax and <= KeyCapacity.Max),
            nameof(options.MaxIdempotencyKeys),
            $"must be from {Limits.IdempotencyKeysMax} to {KeyCapacity.Max}, or 0 for the default");
        Require(options.DigestEvery >= 0, nameof(options.DigestEvery), "must not be negative; 0 disables the check");
        Require(options.MaxApplicationVersion is not < 0, nameof(options.MaxApplicationVersion), "must be 0 or more");
        Require(
            options.SkipCommands?.All(static token => SkipToken.IndexOf(token) != 0) == true,
            nameof(options.SkipCommands),
            "must hold tokens such as 4711-9f3a21c0, copied from the group's fault");
        if (options.Lease is { } lease)
        {
            Require(
                lease.Duration >= TimeSpan.FromMilliseconds(10) && lease.Duration <= TimeSpan.FromSeconds(10),
                nameof(options.Lease),
                "must last from 10 ms to 10 s");
            Require(
                lease.Clock.IsSound && lease.Clock.GranularityNs < lease.Duration.Ticks * 100 / 2,
                nameof(options.Lease),
                $"has clock bound {lease.Clock}: the drift must be below {ClockBound.DriftMax} ppm, the granularity "
                + "below half the duration");
            Require(
                MonotonicClock.CountsSuspension,
                nameof(options.Lease),
                "needs a clock that keeps running while the system is suspended, which this platform does not have");
        }
    }

    internal static void Verify(Durability level)
    {
        // This runs for each proposal, so the message is built only on failure.
        if (level > Durability.QuorumDurable)
        {
            Require(false, nameof(Durability), $"is {level}, which is not a defined level");
        }
    }

    internal static void Verify(SessionOptions options) => Require(
        options.Timeout.TotalMilliseconds is >= Limits.SessionTimeoutMsMin and <= Limits.SessionTimeoutMsMax,
        nameof(SessionOptions.Timeout),
        $"is {options.Timeout}, must be from {Limits.SessionTimeoutMsMin} to {Limits.SessionTimeoutMsMax} ms");

    internal static void VerifySegment(long segmentBytes) => Require(
        segmentBytes is >= SegmentStep and <= SegmentBytesMax && segmentBytes % SegmentStep == 0,
        nameof(EngineOptions.SegmentBytes),
        $"is {segmentBytes}, must be a multiple of 1 MiB and at most 1 GiB");

    internal static void VerifyShards(int shards) => Require(
        shards is >= 1 and <= ShardPlacement.ShardsMax,
        nameof(EngineOptions.Shards),
        $"is {shards}, must be from 1 to {ShardPlacement.ShardsMax}");

    private static void VerifyCores(IReadOnlyList<int>? cores, int shards)
    {
        if (cores is null)
        {
            return;
        }

        Require(
            cores.Count == shards,
            nameof(EngineOptions.ShardCores),
            $"names {cores.Count} core(s) for {shards} shard(s): list one per shard, or omit it");
        foreach (int core in cores)
        {
            Require(
                core is >= 0 and < NativeMethods.CoresMax,
                nameof(EngineOptions.ShardCores),
                $"names core {core}, must be from 0 to {NativeMethods.CoresMax - 1}; lscpu lists the cores");
        }
    }

    private static void VerifyFabric(EngineOptions options) => Require(
        options.FabricInterface is null || options.PeerTransport == PeerTransport.Fabric,
        nameof(options.FabricInterface),
        "applies only to the fabric transport; remove it, or set PeerTransport to Fabric");

    private static void VerifyAdvertise(EngineOptions options)
    {
        if (options.Advertise is IPEndPoint address)
        {
            Require(
                address.Port != 0 && !MemberAddress.IsWildcard(address),
                nameof(options.Advertise),
                $"is {address}, must be an address and port that the other replicas can connect to");
            Require(
                !options.IsLoopbackOnly || IO.Transport.PeerAddress.IsLoopback(address.Address),
                nameof(options.Advertise),
                $"is {address}, but {IO.Transport.LoopbackRule.Explain(options.LoopbackCause)}");
        }
    }

    private static void VerifyPeers(EngineOptions options)
    {
        Require(
            options.Peers is not null, nameof(options.Peers), "must be a list; an empty one makes a cluster of one");
        var seen = new HashSet<uint> { options.Replica };
        var addresses = new HashSet<EndPoint> { options.Listen, options.Advertise ?? options.Listen };
        foreach (Peer peer in options.Peers)
        {
            Require(peer.Replica > 0, nameof(options.Peers), "contains replica 0; replica IDs start at 1");
            Require(
                seen.Add(peer.Replica),
                nameof(options.Peers),
                $"names replica {peer.Replica} twice (this replica must not be listed as its own peer)");
            Require(
                peer.EndPoint is not null, nameof(options.Peers), $"has no address for replica {peer.Replica}");
            Require(
                peer.EndPoint is IPEndPoint { Port: 0 } || addresses.Add(peer.EndPoint),
                nameof(options.Peers),
                $"uses the address {peer.EndPoint} twice");
        }

        Require(
            options.Peers.Count < Limits.ReplicasMax,
            nameof(options.Peers),
            $"has more than {Limits.ReplicasMax - 1} replicas");
    }

    internal static void Require([DoesNotReturnIf(false)] bool holds, string setting, string error)
    {
        if (!holds)
        {
            Action<string, string> report =
                _collector ?? throw new ArgumentException($"{setting} {error}", setting);
            report(setting, error);
        }
    }

    internal static void Verify(IStateMachine machine, GroupOptions options)
    {
        const string NeedsTyped = "needs a typed state machine";
        var typed = machine as IReleasedMachine;
        Require(typed is not null || !options.Rebuild, nameof(options.Rebuild), NeedsTyped);
        Require(typed is not null || options.SkipCommands.Count == 0, nameof(options.SkipCommands), NeedsTyped);
        Require(
            typed?.Rows is null || (options.Keys is null && options.Protocol.TrustsPeers),
            nameof(machine),
            "runs its commands only at the leader, which HotStuff and proofs cannot trust. Mark the class with "
            + "[Replicated(Deterministic = true)]");
        Require(typed?.Version is not < 0, nameof(machine), "has a negative ApplicationVersion");
    }

    private static void VerifyMembers(GroupOptions options)
    {
        const string NeedsRaft = "needs Raft; a HotStuff group takes its members from its keys";
        Require(!options.Join || !options.Protocol.HasKeyedMembers, nameof(options.Join), NeedsRaft);
        if (options.InitialMembers is not { } members)
        {
            return;
        }

        const string Key = nameof(options.InitialMembers);
        Require(!options.Protocol.HasKeyedMembers, Key, NeedsRaft);
        Require(members.Count is >= 1 and <= Limits.ReplicasMax, Key, $"must list 1 to {Limits.ReplicasMax} replicas");
        Require(!members.Contains(0u), Key, "contains replica 0; replica IDs start at 1");
        Require(members.Distinct().Count() == members.Count, Key, "lists a replica twice");
    }
}
