using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Simulation.Faults;

/// <summary>Generates quorum changes: vote weights, flexible quorum sizes and failure domains. The engine must refuse
/// the invalid ones.</summary>
internal static class QuorumChanges
{
    private const uint WeightMax = 3;
    private const uint Domains = 3;

    /// <summary>One request in eight is a quorum change.</summary>
    internal static bool IsMeant(long amount) => ((amount >> 29) & 7) == 7;

    /// <param name="seen">The configuration that the operator last saw.</param>
    /// <param name="voter">One of its voters; 0 for none.</param>
    /// <param name="bits">Random bits.</param>
    internal static MembershipChange? Plan(Configuration seen, uint voter, long bits)
    {
        if (seen.Find(voter) is not { } row)
        {
            return null;
        }

        long more = bits / 3;
        var member = new Member
        {
            Replica = voter,
            Kind = row.Kind,
            Priority = row.Priority,
            Weight = row.Weight,
            Domain = row.Domain,
        };
        return (bits % 3) switch
        {
            0 => new MembershipChange { Set = [member with { Weight = 1 + (uint)(more % WeightMax) }] },
            1 => new MembershipChange { Set = [member with { Domain = (uint)(more % Domains) }] },
            _ => Resize(seen, more),
        };
    }

    /// <summary>Whether the configuration's quorums differ from simple majorities.</summary>
    internal static bool IsWeighed(Configuration configuration) =>
        (configuration.ElectionSize | configuration.CommitSize
            | configuration.OutgoingElectionSize | configuration.OutgoingCommitSize) != 0
        || (configuration.GridFailures ?? configuration.OutgoingGridFailures) is not null
        || configuration.Members.ToArray().Any(static row => row.Weight > 1 || row.OutgoingWeight > 1);

    /// <summary>Whether the surviving members would still form a quorum after the change, if its quorums are not simple
    /// majorities.</summary>
    internal static bool IsReachable(World world, Configuration seen, MembershipChange change)
    {
        if (change.Leave)
        {
            return true;
        }

        Configuration next = After(seen, change);
        return (!IsWeighed(seen) && !IsWeighed(next)) || HealedQuorum.GoesOn(world, next, without: 0);
    }

    /// <summary>Picks quorum sizes so that election quorums intersect each other and commit quorums. Occasionally
    /// reverts to majorities.</summary>
    private static MembershipChange Resize(Configuration seen, long bits)
    {
        long total = seen.Members.ToArray().Where(static row => row.IsVoter).Sum(static row => (long)row.Weight);
        long election = (total / 2) + 1 + (bits % (total - (total / 2)));
        long commit = total - election + 1 + ((bits >> 8) % election);
        bool isUsual = (bits >> 16) % 4 == 0;
        return new MembershipChange
        {
            ElectionSize = isUsual ? 0 : (uint)election,
            CommitSize = isUsual ? 0 : (uint)commit,
        };
    }

    private static Configuration After(Configuration seen, MembershipChange change)
    {
        var rows = new SortedDictionary<uint, ConfigurationMember>();
        foreach (ConfigurationMember row in seen.Members)
        {
            rows[row.Replica] = row.WithoutOutgoingRole();
        }

        foreach (uint leaver in change.Remove)
        {
            _ = rows.Remove(leaver);
        }

        foreach (Member member in change.Set)
        {
            ConfigurationMember before = rows.GetValueOrDefault(member.Replica)
                ?? new ConfigurationMember { Replica = member.Replica };
            bool votes = member.Kind is MemberKind.Voter or MemberKind.Witness;
            rows[member.Replica] = before with
            {
                Kind = member.Kind,
                Weight = votes ? member.Weight : 0,
                Zone = member.Zone ?? before.Zone,
            };
        }

        return new Configuration(seen.Epoch, [.. rows.Values])
        {
            ElectionSize = change.ElectionSize ?? seen.ElectionSize,
            CommitSize = change.CommitSize ?? seen.CommitSize,
            GridFailures = MembershipChange.RequestOf(change).GridFailuresAfter(seen),
        };
    }
}
