using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Linq;
using System.Text;
using CoreEngine.Context;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Members.Founding;
using CoreEngine.Members.Records;
using CoreEngine.Members.Standings;
using CoreEngine.Model;
using CoreEngine.Protocol;
using static CoreEngine.Members.Records.EntryPhase;

namespace CoreEngine.Members.Autopilot;

/// <summary>Sends this replica's <see cref="Intent"/> to every connected one, and keeps theirs.</summary>
/// <remarks>It runs in shard 0, and also reaches a wiped replica, whose other frames are dropped. Any thread may use
/// the internal members.</remarks>
/// <param name="replicas">Null without a layout. An intent then only tells empty replicas of a backup.</param>
internal sealed class IntentExchange(EngineLoop loop, int? replicas, ReplicaStanding? standing = null) : IShardService
{
    internal const long PeriodNs = 250_000_000;

    private const long SilenceNs = 3_000_000_000;
    private const long ReturnsKeptNs = 86_400_000_000_000;
    private const int ObstacleBytesMax = 1024;

    private readonly ShardContext _shard = loop.Shard;
    private readonly long _startedNs = loop.Shard.FreshNow();
    private volatile ImmutableSortedDictionary<uint, Intent> _heard = ImmutableSortedDictionary<uint, Intent>.Empty;
    private long _dueNs;
    private bool _isSending = replicas is not null || loop.Shard.Roster!.WasRestored;

    public long NextDeadline => _isSending ? _dueNs + _shard.BeatWaitNs : long.MaxValue;

    public bool TrustsPeers => true;

    private int Replicas => replicas ?? _shard.Roster!.Configured.Length;

    private bool Asks => standing is { Asks: true };

    /// <inheritdoc cref="Intent.HoldsBackup"/>
    internal bool HoldsBackup => IsRestoredOnly && standing is { AwaitsCluster: true };

    private bool IsRestoredOnly => _shard.Roster is { WasRestored: true, HasGroups: false };

    /// <summary>Replicas beyond this one's setting, at whose addresses something listens.</summary>
    internal uint[] Awaited { get; set; } = [];

    /// <summary>By replica, why its request has to wait.</summary>
    internal IReadOnlyDictionary<uint, string> Obstacles { get; set; } = ImmutableDictionary<uint, string>.Empty;

    /// <summary>This replica's intent, and those of the others that are running.</summary>
    internal Intent[] Current =>
    [
        new(_shard.Replica, _shard.Log.Identity.Incarnation, Replicas, Asks),
        .. _heard.Values.Where(it => _shard.FreshNow() - it.HeardNs < SilenceNs),
    ];

    /// <summary>A cluster has formed without this directory, which therefore must not bootstrap another.</summary>
    internal bool IsExcluded => _heard.Values.Any(static it => it.Excludes)

        // A member with other settings sends no intent, but asks about a new incarnation.
        || (loop.Peers.KnownBy != 0 && !_heard.ContainsKey(loop.Peers.KnownBy) && !IsWaiting(TimeSpan.Zero));

    /// <summary>Whether an empty replica may yet learn that it <see cref="IsExcluded"/>.</summary>
    internal bool MustListen(TimeSpan wait) => !IsExcluded && IsWaiting(wait);

    internal long SilenceNsOf(uint replica) =>
        _shard.FreshNow() - (_heard.GetValueOrDefault(replica)?.HeardNs ?? _startedNs);

    public bool Handles(MessageType type) => type == MessageType.Intent;

    public bool AdmitsRejected(MessageType type) => true;

    public ReceiveResult Receive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        var intent = IntentHeader.Of(header);
        if (header.From > Limits.ReplicasMax || intent.Replicas is 0 or > Limits.ReplicasMax
            || body.Length > ObstacleBytesMax || intent.SenderIncarnation != loop.Peers.LinkedIncarnation(header.From))
        {
            return ReceiveResult.Malformed;
        }

        Intent? last = _heard.GetValueOrDefault(header.From);
        bool isSame = last?.Incarnation == intent.SenderIncarnation;
        ImmutableArray<long> returns = last?.Returns ?? [];
        var heard = new Intent(header.From, intent.SenderIncarnation, (int)intent.Replicas, intent.Asks)
        {
            Excludes = intent.Excludes && intent.ReceiverIncarnation == _shard.Log.Identity.Incarnation,
            HoldsBackup = intent.HoldsBackup,
            Obstacle = Encoding.UTF8.GetString(body),
            HeardNs = _shard.Now,
            AloneSinceNs = isSame ? last!.AloneSinceNs : _shard.Now,
            Returns = isSame || last is null ? returns : WithReturn(returns, header.From),
        };
        _heard = _heard.SetItem(header.From, heard);
        InformRoster(heard);
        return ReceiveResult.Accepted;
    }

    public bool Turn()
    {
        if (!_isSending || !_shard.IsDueWithBeat(_dueNs))
        {
            return false;
        }

        _dueNs = _shard.Now + PeriodNs;
        _isSending = replicas is not null || (IsRestoredOnly && _shard.Roster!.Record.Current.Entry == Restored);
        for (uint replica = 1; _isSending && replica <= Limits.ReplicasMax; replica++)
        {
            if (loop.Peers.IsLinked(replica))
            {
                Send(replica, loop.Peers.LinkedIncarnation(replica));
            }
        }

        return false;
    }

    private void InformRoster(Intent heard)
    {
        Roster roster = _shard.Roster!;
        if (heard.Excludes && (Asks || (replicas is not null && IsRestoredOnly)))
        {
            roster.Record.Apply(new RecordEvent.HeardCluster());
        }

        if (heard.HoldsBackup && roster.Record.Current.IsCandidate)
        {
            roster.LackedBackup = new(heard.Replica, _shard.Now + SilenceNs);
        }
    }

    /// <summary>A peer that has dialled but not spoken is first asking the others about this incarnation.</summary>
    private bool IsWaiting(TimeSpan wait) => _shard.FreshNow() - _startedNs < ShardContext.Nanoseconds(
        loop.Peers.Seen.Concat(Awaited).All(_heard.ContainsKey)
            ? wait
            : wait + (2 * LoneStart.DefaultWait(_shard.Options)));

    /// <summary>Only a member's new directory counts, and not a newcomer's that was never added.</summary>
    private ImmutableArray<long> WithReturn(ImmutableArray<long> returns, uint replica) =>
        _shard.Roster!.Contains(replica)
            ? [.. returns.Where(at => _shard.Now - at < ReturnsKeptNs).TakeLast(MembershipPlan.ReturnsMax), _shard.Now]
            : returns;

    private void Send(uint replica, ulong incarnation)
    {
        // After a start, only open groups say who the members are. Until then, the stored incarnations do.
        bool excludes = _shard.Roster is { HasGroups: true, Rows: [] }
            ? !loop.Peers.IsAccepted(replica, incarnation)
            : _shard.Roster!.Excludes(replica, incarnation);
        var intent = new IntentHeader(
            _shard.Log.Identity.Incarnation, incarnation, (ulong)Replicas, Asks, excludes, HoldsBackup);
        FrameHeader header = intent.ToFrame(_shard.Replica, replica);
        byte[] text = Encoding.UTF8.GetBytes(Obstacles.GetValueOrDefault(replica, ""));
        _ = _shard.TrySend(Lane.Control, header, text.AsSpan(0, int.Min(text.Length, ObstacleBytesMax)));
    }
}
