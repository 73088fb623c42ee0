using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Members.Records;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Members.Standings;

/// <summary>Lets a data directory learn that the cluster continues without it, and passes that to its standing.
/// </summary>
/// <remarks>Raft notifies a replica of its removal only if it campaigns, and never one that was replaced or left out of
/// a forced recovery. Either side may be the outdated one, so the receiver decides. Shard's thread only.</remarks>
internal sealed class ExclusionNotices(EngineLoop loop, ReplicaStanding standing) : IShardService
{
    private const long PeriodNs = 100_000_000;
    private const long LifetimeNs = 3_000_000_000;
    private const int BodyBytes = 2 * sizeof(ulong);
    private const ushort ForcedFlag = 1;
    private const ushort LeadsFlag = 2;
    private const ushort RetiredFlag = 4;
    private const string Export = "Emptying its directory lets it rejoin, and loses the writes that only it has. To "
        + "keep a copy, first run 'coreengine backup --allow-stale' at this replica";

    private static readonly Read ReviewRead = Read.Probe.Within(TimeSpan.FromSeconds(2)) with { IgnoresDispute = true };

    private readonly ShardContext _shard = loop.Shard;

    /// <summary>By member ID, when a replica of an unrelated history last sent a notice.</summary>
    private readonly Dictionary<uint, long> _strangers = [];
    private GroupRuntime? _reviewed;
    private ValueTask<ReadResult> _review;
    private long _nextNs;
    private int _cursor;

    public bool TrustsPeers => true;

    public bool Handles(MessageType type) => type == MessageType.Exclusion;

    public bool AdmitsRejected(MessageType type) => true;

    public void LinkChanged(in LinkEvent change) => _nextNs = 0;

    /// <summary>It needs no deadline, because the shard turns at least once a second.</summary>
    public bool Turn()
    {
        EndReview();
        if (_shard.Now < _nextNs)
        {
            return false;
        }

        _nextNs = _shard.Now + PeriodNs;
        if (NextGroup() is not { } group)
        {
            return false;
        }

        BeginReview(group);
        if (!group.Context.HasLeft)
        {
            NotifyOutsiders(group);
        }
        else if (!standing.IsExcluded && standing.HasLeftAllGroups())
        {
            standing.Exclude(ReplicaStanding.Retired);
        }

        return false;
    }

    public ReceiveResult Receive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (body.Length != BodyBytes)
        {
            return ReceiveResult.Malformed;
        }

        if (BinaryPrimitives.ReadUInt64LittleEndian(body) != _shard.Log.Identity.Incarnation
            || loop.Find(header.Group) is not { } group || !ListsSelf(group))
        {
            return ReceiveResult.Stale;
        }

        bool isFellow = group.Configuration.Lists(header.From, loop.Peers.LinkedIncarnation(header.From));
        ulong history = HistoryTerms.IdOf(header.Term);
        int order = history.CompareTo(HistoryTerms.IdOf(group.Core.Status.Term));
        if ((header.Flags & ForcedFlag) != 0 && isFellow && order > 0)
        {
            OnForcedOut(group, header.From);
        }
        else if ((header.Flags & LeadsFlag) != 0 && group.Configuration.Members.Length == 1)
        {
            standing.StopSecondCluster(header.From);
        }
        else if (isFellow || (order == 0 && history != 0))
        {
            OnRemoved(group, header.Flags, BinaryPrimitives.ReadUInt64LittleEndian(body[sizeof(ulong)..]));
        }
        else if (group.Core.Status.Leader == 0)
        {
            OnStranger(group.Configuration, header.From);
        }

        return ReceiveResult.Accepted;
    }

    private static bool IsFormed(GroupRuntime group) =>
        group.Fault is null && Roster.Spans(group.Options) && group.Configuration.Epoch != 0;

    private static bool ListsSelf(GroupRuntime group) =>
        IsFormed(group) && !group.Core.Status.IsRemoved && group.Context.IsListed;

    /// <summary>A leader sends heartbeats to any directory with a member's ID, but answers only the member's reads.
    /// </summary>
    private void BeginReview(GroupRuntime group)
    {
        if (standing.IsExcluded && _reviewed is null && ListsSelf(group) && group.Core.Status.Leader != 0)
        {
            _reviewed = group;
#pragma warning disable CA2012 // EndReview consumes it once.
            _review = new Group(group).ReadAsync(ReviewRead);
#pragma warning restore CA2012
        }
    }

    private void EndReview()
    {
        if (_reviewed is { } group && _review.IsCompleted)
        {
            _reviewed = null;
            if (_review.Result.IsGranted && ListsSelf(group))
            {
                standing.Readmit();
            }
        }
    }

    /// <summary>The groups take turns, because the receiver may not have all of them.</summary>
    private GroupRuntime? NextGroup()
    {
        for (int i = 0; i < loop.Groups.Length && _shard.Roster!.Rows.Length > 0; i++)
        {
            _cursor = (_cursor + 1) % loop.Groups.Length;
            if (IsFormed(loop.Groups[_cursor]))
            {
                return loop.Groups[_cursor];
            }
        }

        return null;
    }

    private void NotifyOutsiders(GroupRuntime group)
    {
        Configuration agreed = group.Suffix.Configurations.At(group.Frontiers.Committed);
        Span<byte> body = stackalloc byte[BodyBytes];
        foreach (uint peer in loop.Peers.Linked)
        {
            ulong incarnation = loop.Peers.LinkedIncarnation(peer);
            if (!_shard.Roster!.Excludes(peer, incarnation) || agreed.Epoch == 0 || agreed.Lists(peer, incarnation))
            {
                continue;
            }

            CoreStatus status = group.Core.Status;
            bool leads = status.Role == Role.Leader && agreed.Find(peer) is not null;
            ushort flags = (ushort)((agreed.ForcedEpoch != 0 ? ForcedFlag : 0) | (leads ? LeadsFlag : 0));
            if (!loop.Peers.IsSilenced(peer))
            {
                flags |= RetiredFlag;
            }

            BinaryPrimitives.WriteUInt64LittleEndian(body, incarnation);
            BinaryPrimitives.WriteUInt64LittleEndian(body[sizeof(ulong)..], agreed.Epoch);
            var header = new FrameHeader(
                (byte)MessageType.Exclusion, flags, group.Id, _shard.Replica, peer, status.Term, 0, 0);
            _ = _shard.TrySend(Lane.Control, header, body);
        }
    }

    private void OnForcedOut(GroupRuntime group, uint survivor)
    {
        string cause = $"this replica is not a member, because replica {survivor} was recovered by force without it";
        if (group.Core.Status.Role == Role.Leader)
        {
            standing.Stop($"{cause}. It has led a second cluster. Emptying its directory lets it rejoin, and loses the "
                + "writes that only it has");
        }
        else
        {
            standing.Exclude(
                $"{cause}. It may have the only copy of a store's range or of a group on some replicas, so keep it "
                + $"running until those have moved to added replicas. {Export}",
                distrustsLeader: true);
        }
    }

    private void OnRemoved(GroupRuntime group, ushort flags, ulong epoch)
    {
        if (epoch <= group.Configuration.Epoch || standing.MayHaveLostAddition(group))
        {
            return;
        }

        uint self = _shard.Replica;
        standing.Exclude((flags & RetiredFlag) != 0
            ? ReplicaStanding.Retired
            : "this data directory is not a member, because another one has replaced it. To take it back with the "
                + $"changes of documents that only it has, run 'coreengine admin replace {self} {self} ADDRESS' "
                + "against a member. To give those up, empty it");
    }

    /// <summary>Epochs of different histories cannot be compared, but without a majority this one cannot continue.
    /// </summary>
    private void OnStranger(Configuration members, uint sender)
    {
        if (members.Find(sender) is null)
        {
            return;
        }

        _strangers[sender] = _shard.Now;
        if (2 * _strangers.Count(it => _shard.Now - it.Value < LifetimeNs) > members.Members.Length)
        {
            standing.Exclude(
                "this replica is not a member: most of its peers were restored, recovered or formed a new cluster "
                + $"without it. If that was a mistake, stop them. {Export}");
        }
    }
}
