using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Text;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>Uses each feature at any instance that has it, without waiting for the others. A feature is numbered like
/// the release that adds it.</summary>
internal sealed class FeatureClient(OrdersCluster cluster, LoadBalancer balancer)
{
    internal const int Gift = 1;
    internal const int Amendment = 2;

    /// <summary>The item and quantity of each order, or null if it was refused and must not exist.</summary>
    private readonly ConcurrentDictionary<string, string?> _expected = new();

    internal int[] Refused { get; } = new int[Amendment + 1];

    /// <summary>The newest feature that the client tries. It gives one up before a rollback.</summary>
    internal int Wanted { get; set; }

    /// <summary>The newest feature that has worked since it was last wanted. It must not be refused again.</summary>
    internal int Working { get; private set; }

    internal async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            Working = int.Min(Working, Wanted);
            _ = await balancer.SendAsync(replica => OrderAsync(replica, int.Min(Wanted, cluster.Releases[replica])));
            await Task.Delay(20, CancellationToken.None);
        }
    }

    internal void Verify(JsonArray table)
    {
        Dictionary<string, string> rows =
            table.ToDictionary(static row => (string)row!["id"]!, static row => $"{row!["item"]} x{row["quantity"]}");
        if (_expected.FirstOrDefault(item => rows.GetValueOrDefault(item.Key) != item.Value) is ({ } id, var expected))
        {
            throw new ClusterException($"order {id} should be '{expected}', but is '{rows.GetValueOrDefault(id)}'");
        }
    }

    private async Task<bool> OrderAsync(uint replica, int features)
    {
        if (features < Gift)
        {
            return false;
        }

        string id = Guid.NewGuid().ToString("N");
        JsonNode? order = await UseAsync(Gift, replica, $"/orders/{id}", """{"item":"tea","quantity":2,"gift":true}""");
        bool isAmended = order is not null && features >= Amendment && await UseAsync(
            Amendment, replica, $"/amendments/{id}", $$"""{"number":{{order["number"]}},"quantity":7}""") is not null;
        return _expected.TryAdd(id, order is null ? null : $"wrapped tea x{(isAmended ? 7 : 2)}");
    }

    /// <returns>The reply, or null if the feature is not deployed yet.</returns>
    private async Task<JsonNode?> UseAsync(int feature, uint replica, string path, string json)
    {
        using var body = new StringContent(json, Encoding.UTF8, "application/json");
        using HttpResponseMessage response = await cluster.Http.PutAsync(cluster.Url(replica, path), body);
        string text = await response.Content.ReadAsStringAsync();
        if (response.StatusCode == HttpStatusCode.OK && cluster.Releases.Values.Min() >= feature)
        {
            Working = int.Max(Working, feature);
            return JsonNode.Parse(text);
        }

        if (response.StatusCode == HttpStatusCode.ServiceUnavailable && feature > Working
            && (string?)JsonNode.Parse(text)!["title"] == "NotDeployed")
        {
            Refused[feature]++;
            return null;
        }

        throw new ClusterException(
            $"with the releases {string.Join(", ", cluster.Releases.Values)}, replica {replica} replied "
            + $"{response.StatusCode} to feature {feature}: {text}");
    }
}
