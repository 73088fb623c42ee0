using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Context;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Releases;

namespace CoreEngine.Releases;

/// <summary>Lets the build that has run for the longest time log its outcomes first. If the builds differ in a result,
/// it is best that the new one pauses and the deployment halts. Shard's thread only.</summary>
internal sealed class Seniority(GroupContext group)
{
    /// <summary>The announcements that are committed, and not applied yet.</summary>
    private readonly Dictionary<uint, (ulong Index, ulong Build)> _ahead = [];
    private ReleaseLedger _ledger = new();
    private Configuration _members = group.Configuration;
    private ulong _own;
    private ulong? _senior;

    /// <summary>The senior build confirmed the last batch, or has been heard since.</summary>
    private bool _isAwaited = true;

    /// <summary>A member runs another build than this replica, and all of them log outcomes.</summary>
    internal bool IsMixed => _senior is not null;

    /// <summary>How long this replica waits before it logs its own outcomes.</summary>
    internal long GraceNs => !_isAwaited || _own == _senior || SeniorVoters == 0 ? 0
        : HasMajority ? group.Shard.ProposalTimeoutNs / 2
        : group.Shard.LeaderlessTimeoutNs / 4;

    /// <summary>Most voters run an older build than this replica.</summary>
    internal bool IsOutvoted => _own != _senior && HasMajority;

    /// <summary>Most voters run the senior build, so some of them are almost surely up.</summary>
    private bool HasMajority => 2 * SeniorVoters > Voters.Count();

    private IEnumerable<uint> Voters =>
        from member in _members.Members.ToArray() where member.MayLead select member.Replica;

    private int SeniorVoters => Voters.Count(IsSenior);

    internal void Update(ReleaseLedger ledger, ulong ownBuild)
    {
        (_ledger, _members, _own) = (ledger, group.Configuration, ownBuild);
        LedgerMember[] known = [.. ledger.Members.Where(it => _members.Find(it.Replica) is not null)];
        bool isMixed = ledger.Secret is not null && _members.Members.Length > 1
            && Array.Exists(known, it => it.Release.Build != ownBuild);
        _senior = !isMixed ? null : known.GroupBy(static it => it.Release.Build)
            .MinBy(static build => (build.Min(static it => it.ChangedAt), -build.Count()))!.Key;
        _isAwaited |= !isMixed;
    }

    /// <summary>A member's announcement lies ahead in the log. Nobody should wait for the build that it has left.
    /// </summary>
    internal void Foresee(uint replica, ulong index, ulong build)
    {
        if (_members.Find(replica) is not null && index > _ahead.GetValueOrDefault(replica).Index)
        {
            _ahead[replica] = (index, build);
        }
    }

    internal void Heard(uint replica) => _isAwaited |= IsSenior(replica) && HasMajority;

    /// <returns>True if the others have stopped waiting for this replica, and should hear from it.</returns>
    internal bool Confirmed(IEnumerable<uint> supporters)
    {
        _isAwaited = supporters.All(IsSenior);
        return !_isAwaited && _own == _senior && HasMajority;
    }

    private bool IsSenior(uint replica) => _senior is { } senior && BuildOf(replica) == senior;

    private ulong? BuildOf(uint replica) => replica == group.Shard.Replica ? _own
        : _ahead.TryGetValue(replica, out var next) && next.Index > _ledger.Find(replica)?.Index ? next.Build
        : _ledger.Find(replica)?.Release.Build;
}
