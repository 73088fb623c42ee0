using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>Quorum arithmetic, implemented independently of the engine's.</summary>
internal static class Majorities
{
    /// <summary>Whether the members in the mask are an election quorum, in both halves if joint.</summary>
    internal static bool Elect(Configuration configuration, ulong places) =>
        Decide(configuration, places, isElection: true, isOutgoing: false)
        && (!configuration.IsJoint || Decide(configuration, places, isElection: true, isOutgoing: true));

    /// <summary>Whether the members in the mask are a commit and read quorum, in both halves if joint.</summary>
    internal static bool Commit(Configuration configuration, ulong places) =>
        Decide(configuration, places, isElection: false, isOutgoing: false)
        && (!configuration.IsJoint || Decide(configuration, places, isElection: false, isOutgoing: true));

    /// <summary>Both <see cref="Elect"/> and <see cref="Commit"/>, which a group needs to make progress.</summary>
    internal static bool GoOn(Configuration configuration, ulong places) =>
        Elect(configuration, places) && Commit(configuration, places);

    /// <summary>Whether two consecutive configurations allow disjoint quorums.</summary>
    internal static bool MayPart(Configuration before, Configuration after)
    {
        uint[] voters = VotersOf(before, after);
        for (ulong set = 0; set < 1UL << voters.Length; set++)
        {
            ulong rest = ~set;
            bool elects = Elect(before, PlacesOf(before, voters, set));
            bool commits = Commit(before, PlacesOf(before, voters, set));
            ulong others = PlacesOf(after, voters, rest);
            if ((elects && (Elect(after, others) || Commit(after, others))) || (commits && Elect(after, others)))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>The number of voters in the incoming configuration.</summary>
    internal static int VotersOf(Configuration configuration)
    {
        int voters = 0;
        foreach (ConfigurationMember member in configuration.Members)
        {
            voters += member.IsVoter ? 1 : 0;
        }

        return voters;
    }

    private static uint[] VotersOf(Configuration before, Configuration after)
    {
        ConfigurationMember[] members = [.. before.Members, .. after.Members];
        return [.. members.Where(static row => row.IsVoter || row.IsOutgoingVoter).Select(static row => row.Replica)
            .Distinct().Order()];
    }

    private static ulong PlacesOf(Configuration configuration, uint[] voters, ulong set)
    {
        ulong places = 0;
        for (int i = 0; i < voters.Length; i++)
        {
            int place = configuration.IndexOf(voters[i]);
            places |= place >= 0 && ((set >> i) & 1) != 0 ? 1UL << place : 0;
        }

        return places;
    }

    private static bool Decide(Configuration configuration, ulong places, bool isElection, bool isOutgoing)
    {
        (uint election, uint commit, int? grid) = isOutgoing
            ? (configuration.OutgoingElectionSize, configuration.OutgoingCommitSize, configuration.OutgoingGridFailures)
            : (configuration.ElectionSize, configuration.CommitSize, configuration.GridFailures);
        if (grid is not { } failures)
        {
            return Reach(configuration, places, isElection ? election : commit, isOutgoing);
        }

        (int won, int lost) = CountZones(configuration, places, isOutgoing);
        return isElection ? lost <= failures && won > lost : won > failures;
    }

    /// <summary>Counts the zones in which the members in the mask outweigh the others, and the remaining zones.
    /// </summary>
    private static (int Won, int Lost) CountZones(Configuration configuration, ulong places, bool isOutgoing)
    {
        Dictionary<string, long> leads = [];
        for (int i = 0; i < configuration.Members.Length; i++)
        {
            ConfigurationMember row = configuration.Members[i];
            (string? zone, long weight) = isOutgoing ? (row.OutgoingZone, row.OutgoingWeight) : (row.Zone, row.Weight);
            if (zone is not null && weight > 0)
            {
                leads[zone] = leads.GetValueOrDefault(zone) + (((places >> i) & 1) != 0 ? weight : -weight);
            }
        }

        int won = leads.Values.Count(static lead => lead > 0);
        return (won, leads.Count - won);
    }

    /// <summary>Whether the weight of one half's voters in the mask reaches the quorum size, or a majority if no size
    /// is given.</summary>
    private static bool Reach(Configuration configuration, ulong places, uint size, bool isOutgoing)
    {
        ulong total = 0;
        ulong weight = 0;
        for (int i = 0; i < configuration.Members.Length; i++)
        {
            ConfigurationMember member = configuration.Members[i];
            bool votes = isOutgoing ? member.IsOutgoingVoter : member.IsVoter;
            ulong own = !votes ? 0 : isOutgoing ? member.OutgoingWeight : member.Weight;
            total += own;
            weight += ((places >> i) & 1) != 0 ? own : 0;
        }

        return total > 0 && (size == 0 ? 2 * weight > total : weight >= size);
    }
}
