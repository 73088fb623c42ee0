using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>Compares each replica of the shop with what its clients were told, while the load continues.</summary>
internal sealed class ShopChecks(ServiceCluster cluster, AcceptanceRun orders, ShopLoad load, InvoiceSink sink)
{
    private const int OperationsPerStep = 10;
    private const int Ranges = 5;
    private const int ReplicasPerRange = 3;

    /// <summary>Orders, sales, locks, the documents' control group and the store's map.</summary>
    private const int GroupsOnEveryMachine = 5;

    /// <returns>The replicas of each range.</returns>
    internal async Task<string> CheckAsync(string step)
    {
        await AwaitProgressAsync(Enum.GetValues<Operation>());
        string[] transfers = load.Ids(Operation.Transfer);
        await orders.CheckAsync(step);
        foreach (uint replica in cluster.InService)
        {
            await CheckBankAsync(replica, transfers);
            await CheckSalesAsync(replica);
            await CheckVisitsAsync(replica);

            // The founder keeps its first settings, and asks for its peers.
            string health = replica == MachinesRun.Founder && cluster.InService.Length > 1 ? "Degraded" : "Healthy";
            await UntilNoneAsync(async () =>
                Encoding.UTF8.GetString(await orders.GetAsync(replica, "/health/ready")) == health
                    ? null
                    : $"replica {replica} is not {health}");
        }

        await UntilNoneAsync(() => FindMisplacedAsync(cluster.InService));
        JsonNode placement = await GetAsync(cluster.InService[0], "/placement");
        return string.Join(' ', placement["ranges"]!.AsArray().Select(static range => Join(range!["replicas"])));
    }

    internal async Task AwaitProgressAsync(params Operation[] kinds)
    {
        foreach ((Operation kind, int count) in kinds.Select(kind => (kind, load.Ids(kind).Length)).ToArray())
        {
            await orders.UntilAsync(
                $"progress of the {kind} clients",
                () => Task.FromResult(load.Ids(kind).Length >= count + OperationsPerStep));
        }
    }

    internal async Task AwaitInvoicesAsync(string[] sales)
    {
        await UntilNoneAsync(() => Task.FromResult(
            sales.FirstOrDefault(sale => !sink.Applied.ContainsKey(sale)) is { } lost ? $"no invoice {lost}" : null));
        Require(sink.Applied.Values.All(static count => count == 1), "an invoice was applied twice");
    }

    /// <summary>The visits that have reached a replica.</summary>
    internal async Task<HashSet<string>> ReadVisitsAsync(uint replica)
    {
        JsonNode visits = await GetAsync(replica, "/visits");
        HashSet<string> ids = [.. visits["ids"]!.AsArray().GetValues<string>()];
        Require(
            (long)visits["before"]! <= ids.Count && ids.Count <= (long)visits["after"]!,
            $"replica {replica} has {ids.Count} visits, but counts {visits["before"]} to {visits["after"]}");
        return ids;
    }

    /// <returns>How the groups and ranges differ from a cluster of exactly these machines, or null.</returns>
    internal async Task<string?> FindMisplacedAsync(uint[] machines)
    {
        foreach (uint replica in machines)
        {
            JsonNode placement = await GetAsync(replica, "/placement");
            uint[][] owners = [.. placement["ranges"]!.AsArray().Select(static it => Numbers(it!["replicas"]))];
            Dictionary<uint, string> hosted = placement["ranges"]!.AsArray()
                .Where(range => Numbers(range!["replicas"]).Contains(replica))
                .ToDictionary(static range => (uint)range!["group"]!, static range => Join(range!["replicas"]));
            JsonArray groups = placement["groups"]!.AsArray();
            int copies = int.Min(ReplicasPerRange, machines.Length);
            if (owners.Length != Ranges
                || owners.Any(ids => ids.Length != copies || ids.Except(machines).Any())
                || groups.Count != GroupsOnEveryMachine + hosted.Count
                || hosted.Keys.Except(groups.Select(static group => (uint)group!["id"]!)).Any()
                || groups.Any(group =>
                    Join(group!["members"]) != hosted.GetValueOrDefault((uint)group["id"]!, string.Concat(machines))))
            {
                return $"replica {replica} has the placement {placement.ToJsonString()}";
            }
        }

        return null;
    }

    internal void Require(bool holds, string failure)
    {
        if (!holds)
        {
            throw new ClusterException(failure + cluster.Logs);
        }
    }

    private static string Join(JsonNode? items) => string.Concat(items!.AsArray());

    private static uint[] Numbers(JsonNode? items) => [.. items!.AsArray().GetValues<uint>()];

    /// <summary>In one snapshot, the total is unchanged and the recorded transfers explain every balance.</summary>
    private async Task CheckBankAsync(uint replica, string[] acknowledged)
    {
        JsonObject bank = (await GetAsync(replica, "/bank")).AsObject();
        long total = ShopLoad.Accounts.Sum(account => (long?)bank[$"account/{account}"] ?? 0);
        Require(total == ShopLoad.Accounts.Length * ShopLoad.OpeningBalance, $"replica {replica} has {total} in all");
        Require(acknowledged.All(id => bank.ContainsKey($"transfer/{id}")), $"replica {replica} lost a transfer");
        Dictionary<string, long> balances = ShopLoad.Accounts.ToDictionary(id => id, _ => ShopLoad.OpeningBalance);
        foreach (JsonObject transfer in bank.Select(static item => item.Value).OfType<JsonObject>())
        {
            balances[(string)transfer["From"]!] -= (long)transfer["Amount"]!;
            balances[(string)transfer["To"]!] += (long)transfer["Amount"]!;
        }

        Require(
            balances.All(it => (long?)bank[$"account/{it.Key}"] == it.Value),
            $"the balances at replica {replica} differ from its transfers");
    }

    private async Task CheckSalesAsync(uint replica)
    {
        string[] acknowledged = load.Ids(Operation.Sale);
        string[] sales = [.. (await GetAsync(replica, "/sales")).AsArray().GetValues<string>()];
        Require(!acknowledged.Except(sales).Any(), $"replica {replica} lost a sale");
        Require(sales.Distinct().Count() == sales.Length, $"replica {replica} applied a sale twice");
        await AwaitInvoicesAsync(sales);
    }

    private Task CheckVisitsAsync(uint replica)
    {
        string[] acknowledged = [.. load.Ids(Operation.Visit), .. load.Ids(Operation.OrderedVisit)];
        return UntilNoneAsync(async () => acknowledged.Except(await ReadVisitsAsync(replica)).Count() is > 0 and var n
            ? $"replica {replica} lacks {n} visits"
            : null);
    }

    private async Task<JsonNode> GetAsync(uint replica, string path) =>
        JsonNode.Parse(await orders.GetAsync(replica, path))!;

    private async Task UntilNoneAsync(Func<Task<string?>> findProblem)
    {
        string? problem = null;
        try
        {
            await orders.UntilAsync("that to end", async () => (problem = await findProblem()) is null);
        }
        catch (ClusterException error) when (problem is not null)
        {
            throw new ClusterException($"{problem}; {error.Message}", error);
        }
    }
}
