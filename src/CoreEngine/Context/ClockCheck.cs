using System.Collections.Generic;
using System.Linq;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Context;

/// <summary>Whose monotonic clock has exceeded a group's <see cref="ClockBound"/>.</summary>
internal enum ClockFault : byte
{
    None,

    /// <summary>Another member's, so no lease is safe.</summary>
    Peer,

    /// <summary>Perhaps this replica's, so it cannot measure the age of its state either.</summary>
    Own,
}

/// <summary>Compares each group's bound on clock rates with what its members' readings prove. Shard's thread only.
/// </summary>
internal sealed class ClockCheck(ShardContext shard)
{
    private const string Remedy = "at a rate beyond the bound (LeaseOptions.Clock), so reads and bounded counters "
        + "that would rely on it ask a quorum. Check the time service and clock source of that machine";

    private readonly Dictionary<uint, PeerClock> _clocks = [];
    private bool _hadDrift;

    internal PeerClock Add(uint replica) => _clocks[replica] = new();

    internal void Review()
    {
        bool hasDrift = false;
        foreach ((_, PeerClock clock) in _clocks)
        {
            clock.ExpireSkew(shard.Now);
            hasDrift |= clock.HasDrift;
        }

        if (hasDrift || _hadDrift)
        {
            // Among thousands of groups without leases, one reports it.
            bool isReported = false;
            foreach (GroupContext group in shard.Groups)
            {
                Review(group, reports: !isReported || group.Options.Lease is not null);
                isReported |= group.ClockFault != ClockFault.None;
            }
        }

        _hadDrift = hasDrift;
    }

    private int CountWitnesses(GroupContext group, List<uint> differing) => group.Configuration.Members.ToArray().Count(
        member => !differing.Contains(member.Replica) && _clocks.GetValueOrDefault(member.Replica) is { } clock
            && differing.TrueForAll(other => clock.WasHeardWith(_clocks[other])));

    private void Review(GroupContext group, bool reports)
    {
        List<uint>? differing = null;
        ClockBound bound = group.Options.Lease?.Clock ?? ClockBound.Default;
        foreach (ConfigurationMember member in group.Configuration.Members)
        {
            if (_clocks.GetValueOrDefault(member.Replica)?.Disproves(bound) == true)
            {
                (differing ??= []).Add(member.Replica);
            }
        }

        int agreeing = differing is null ? 0 : 1 + CountWitnesses(group, differing);
        group.ClockFault = differing is null ? ClockFault.None
            : differing.Count < agreeing ? ClockFault.Peer
            : ClockFault.Own;
        if (differing is null || !reports)
        {
            group.ClearProblem(LogEvent.ClockDrifts);
            return;
        }

        string others = string.Join(", ", differing);
        string suspects = differing.Count < agreeing ? others
            : differing.Count > agreeing ? $"{shard.Replica}"
            : $"{shard.Replica} or {others}";
        group.SetProblem(LogEvent.ClockDrifts, $"the clock of replica {suspects} runs {Remedy}");
    }
}
