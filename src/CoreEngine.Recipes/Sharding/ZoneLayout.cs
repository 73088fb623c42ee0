using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Recipes.Sharding;

/// <summary>Spreads a group over zones, and then over regions. Replicas without a zone count as one zone.</summary>
internal sealed class ZoneLayout(IReadOnlyDictionary<uint, string> zones)
{
    internal static ZoneLayout None { get; } = new(new Dictionary<uint, string>());

    internal static GroupReply Reply(string? zone) =>
        new(GroupOutcome.Applied, System.Text.Encoding.UTF8.GetBytes(zone ?? ""));

    /// <summary>Groups store zones only some time after they have formed, so this asks the running replicas for those
    /// that are missing. A cluster without zones sends nothing.</summary>
    internal static async Task<ZoneLayout> LearnAsync(IReplicaPort port, uint[] running, CancellationToken token)
    {
        Dictionary<uint, string> known = new(port.Zones);
        foreach (uint replica in known.Count == 0 ? [] : running.Except(known.Keys).ToArray())
        {
            GroupReply reply = await port.CallAsync(replica, new(CallKind.Zone), token).ConfigureAwait(false);
            if (reply.Outcome != GroupOutcome.Unknown)
            {
                known[replica] = System.Text.Encoding.UTF8.GetString(reply.Payload.Span);
            }
        }

        return new ZoneLayout(known);
    }

    /// <summary>False if the cluster has zones, and this replica has not said whether it is in one.</summary>
    internal bool Knows(uint replica) => zones.Count == 0 || zones.ContainsKey(replica);

    /// <summary>Picks the least crowded candidates, of those the ones with the fewest groups, and then the first.
    /// </summary>
    /// <remarks>Zones nest in regions, so picking one at a time finds the best set.</remarks>
    internal uint[] Choose(IEnumerable<uint> candidates, int count, IEnumerable<uint[]> groups)
    {
        uint[] byLoad = [.. candidates.OrderBy(replica => groups.Count(members => members.Contains(replica)))];
        List<uint> chosen = [];
        while (chosen.Count < int.Min(count, byLoad.Length))
        {
            chosen.Add(byLoad.Except(chosen).MinBy(replica => Crowding(replica, chosen)));
        }

        return [.. chosen.Order()];
    }

    /// <summary>How many of the others share a replica's zone, and how many its region.</summary>
    internal (int Zone, int Region) Crowding(uint replica, IReadOnlyList<uint> others) => (
        others.Count(other => ZoneOf(other) == ZoneOf(replica)),
        others.Count(other => RegionOf(other) == RegionOf(replica)));

    private string ZoneOf(uint replica) => zones.GetValueOrDefault(replica, "");

    private string RegionOf(uint replica) => ZoneOf(replica).Split('/')[0];
}
