using System.Linq;
using System.Text.Json.Nodes;

namespace CoreEngine.Nemesis.Cluster;

/// <summary>Replicas dealt over three zones, so that the cluster survives the loss of any one.</summary>
internal sealed record ZonePlan(int Replicas, JsonObject Settings)
{
    /// <summary>Three consecutive seeds cover leader placement with three voters, a grid and an in-sync set.</summary>
    internal static ZonePlan Of(ulong seed) => (seed % 3) switch
    {
        1 => new(3, new() { ["preferredZones"] = new JsonArray("r2", "r0"), ["leaderFollowsWriters"] = true }),
        2 => new(7, new() { ["gridFailures"] = 1 }),
        _ => new(5, new() { ["inSyncTimeoutMs"] = 1500 }),
    };

    internal static string ZoneOf(uint replica) => $"r{replica % 3}/a";

    /// <summary>Checks a reply to <c>CE.ADMIN MEMBERS</c>. An in-sync set must shrink while a zone is down.</summary>
    internal bool IsInForce(JsonNode reply, bool areAllUp)
    {
        JsonArray members = reply["members"]!.AsArray();
        bool allVote = members.All(static member => (string?)member!["kind"] == "voter");
        return members.All(static member => member!["zone"] is not null)
            && (int?)reply["grid_failures"] == (int?)Settings["gridFailures"]
            && allVote == (areAllUp || !Settings.ContainsKey("inSyncTimeoutMs"));
    }
}
