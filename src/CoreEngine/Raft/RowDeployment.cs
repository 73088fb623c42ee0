using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Releases;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Raft;

/// <summary>The leader's view of the members that run other releases of a transactional class.</summary>
/// <remarks>If a write does not fit a voter that has run its build for longer, that voter should lead, and run the
/// call with its own code. Seniority is a strict order, so the group is never handed back. Shard's thread only.
/// </remarks>
internal sealed class RowDeployment(ShardContext shard, GroupRuntime group, RowMachine rows)
{
    private LedgerMember[] _known = [];
    private Dictionary<uint, Member> _members = [];

    /// <summary>Those that may not read a write, the most senior first.</summary>
    private Member[] _others = [];
    private RowReader[] _readers = [];
    private RowExecutor? _executor;
    private Task<TransferResult>? _transfer;

    /// <summary>An attempt can fail at once, and the leader's own calls would then run again without a pause.</summary>
    private long _heldUntilNs;

    /// <summary>The current series of attempts to hand over.</summary>
    private (ulong Term, long SinceNs) _attempts;

    /// <summary>The names of the tables that the members' releases have.</summary>
    internal string[] Declared { get; private set; } = [];

    /// <summary>No call may run meanwhile, or it would overtake those that were sent back.</summary>
    internal bool IsHandingOver => _transfer is { IsCompleted: false } || shard.Now < _heldUntilNs;

    internal long Deadline => shard.Now < _heldUntilNs ? _heldUntilNs : long.MaxValue;

    /// <summary>The members that the next job's writes must be checked for. Empty unless the releases differ.</summary>
    /// <param name="executor">A new one may lack the writes that left a member behind.</param>
    internal RowReader[] FindReaders(RowExecutor executor)
    {
        if (_executor != executor)
        {
            _executor = executor;
            Array.ForEach(_others, it => it.Reader = new(it.Replica, rows.Schema.Own, it.Catalog!));
            Rebuild();
        }

        Update();
        foreach (Member member in _others)
        {
            member.Reader!.IsPresent = IsPresent(member);
        }

        return _readers;
    }

    /// <summary>Hands the leadership over if that lets a refused call succeed.</summary>
    /// <returns>What the call's origin is told.</returns>
    internal Refusal Resolve(Refusal refusal)
    {
        if (refusal is { Code: RefusalCode.NotDeployed, First: 0 })
        {
            return refusal with { First = shard.Replica };
        }

        uint replica = (uint)refusal.First;
        if (refusal.Code != RefusalCode.NotDeployed || !IsSenior(replica, shard.Replica)
            || group.Configuration.Find(replica) is not { MayLead: true } || !(IsHandingOver || TryHandOver(replica)))
        {
            return refusal;
        }

        return new(RefusalCode.TransferInProgress, replica);
    }

    /// <summary>False if a member might soon hand the leadership back to this replica.</summary>
    internal bool MayMakeWayFor(uint replica)
    {
        Update();
        return !IsSenior(shard.Replica, replica) || _members.GetValueOrDefault(replica)?.Catalog is not { } theirs
            || new RowReader(shard.Replica, theirs, rows.Schema.Own).ReadsAll;
    }

    private static (ulong, ulong) RankOf(LedgerMember member) => (member.ChangedAt, member.Index);

    private bool IsSenior(uint one, uint other) => Find(one) is { } senior && Find(other) is { } junior
        && RankOf(senior).CompareTo(RankOf(junior)) < 0;

    private LedgerMember? Find(uint replica) => Array.Find(_known, it => it.Replica == replica);

    private void Update()
    {
        if (_known != rows.Members)
        {
            Rebuild();
        }
    }

    private void Rebuild()
    {
        _known = rows.Members;
        Member[] members = [.. _known.Where(it => it.Replica != shard.Replica).OrderBy(RankOf).Select(Describe)];
        _members = members.ToDictionary(static it => it.Replica);
        _others = Array.FindAll(members, static it => it.Reader is { ReadsAll: false });
        _readers = Array.ConvertAll(_others, static it => it.Reader!);
        Declared = [.. members.SelectMany(static it => it.Catalog?.Tables ?? []).Select(static it => it.Name)];
    }

    private Member Describe(LedgerMember member)
    {
        if (_members.GetValueOrDefault(member.Replica) is { } known && known.Rows.SequenceEqual(member.Release.Rows))
        {
            return known;
        }

        RowCatalog? catalog = RowCatalog.Of(member.Release);
        return new(member.Replica, member.Release.Rows, catalog)
        {
            Reader = catalog is null ? null : new(member.Replica, rows.Schema.Own, catalog),
        };
    }

    /// <summary>A node stays connected, and even sends notices, if only this group has stopped there. So a member is
    /// also absent once it has made no progress for a while, although it lags or has not answered a handover.</summary>
    private bool IsPresent(Member member)
    {
        ulong match = group.Driver.ProgressOf(member.Replica) is (_, { } known, _, _, _) ? known : 0;
        bool isSilent = shard.Now - _heldUntilNs < shard.LeaderlessTimeoutNs
            && _transfer is { IsCompletedSuccessfully: true, Result.Refusal: var refusal }
            && (refusal.Code, refusal.First) == (RefusalCode.TransferTargetSilent, member.Replica);
        if (match != member.Progress.Match || (match >= group.Suffix.LastIndex && !isSilent))
        {
            member.Progress = (match, shard.Now);
        }

        return group.IsLinked(member.Replica) && shard.Now - member.Progress.SeenNs < shard.LeaderlessTimeoutNs;
    }

    /// <summary>The first attempts of a new leader fail. If all do, the calls are refused for a while, so that those
    /// which fit can run.</summary>
    private bool TryHandOver(uint replica)
    {
        ulong term = group.Core.Status.Term;
        long patienceNs = 2 * shard.LeaderlessTimeoutNs;
        if (_attempts.Term != term || shard.Now - _attempts.SinceNs > patienceNs + shard.ProposalTimeoutNs)
        {
            _attempts = (term, shard.Now);
            group.Context.Report(
                LogEvent.LeaderMoving,
                $"handing over to replica {replica}, which cannot read what this release writes");
        }

        if (shard.Now - _attempts.SinceNs > patienceNs)
        {
            return false;
        }

        _heldUntilNs = shard.Now + ShardContext.Nanoseconds(shard.Options.Heartbeat);
        long withinNs = ShardContext.Nanoseconds(TransferTimeout.Of(group.Context));
        _transfer = group.Driver.TransferAsync(replica, withinNs, TransferKind.Stalled).AsTask();
        return true;
    }

    private sealed record Member(uint Replica, byte[] Rows, RowCatalog? Catalog)
    {
        internal RowReader? Reader { get; set; }

        /// <summary>How much of the log it has, and when that last showed it to be running.</summary>
        internal (ulong? Match, long SeenNs) Progress { get; set; }
    }
}
