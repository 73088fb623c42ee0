using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Net.Http.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Nemesis.Acceptance;

internal enum Operation
{
    Sale,
    Transfer,
    OrderedVisit,
    Visit,
    Lock,
}

/// <summary>Adds clients for the outbox, the store, the document and the locks to a load of orders.</summary>
/// <remarks>The ID of a sale starts with its customer, and that of a lock grant is its fencing token.</remarks>
internal sealed class ShopLoad(ServiceCluster cluster, OrdersLoad orders, IEnumerable<(Operation, string)> earlier)
{
    internal const long OpeningBalance = 1000;

    internal static readonly string[] Customers = ["ada", "bob"];

    /// <summary>The first letter selects the range.</summary>
    internal static readonly string[] Accounts = [.. from range in "abcd" from n in "1234" select $"{range}{n}"];

    private readonly ConcurrentQueue<(Operation Kind, string Id)> _acknowledged = new(earlier);

    internal (Operation Kind, string Id)[] Acknowledged => [.. _acknowledged];

    internal string[] Ids(Operation kind) => [.. from it in _acknowledged where it.Kind == kind select it.Id];

    internal Task OpenAccountsAsync(CancellationToken stop) =>
        PutAsync("/accounts", Accounts.ToDictionary(static name => name, static _ => OpeningBalance), stop);

    internal void Start()
    {
        foreach (string customer in Customers)
        {
            orders.Repeat(stop => WriteAsync(Operation.Sale, $"{customer}-{NewId()}", new { customer }, stop));
            orders.Repeat(TransferAsync);
            orders.Repeat(LockAsync);
        }

        orders.Repeat(stop => VisitAsync(Operation.Visit, stop));
        orders.Repeat(stop => VisitAsync(Operation.OrderedVisit, stop));
    }

    private static string NewId() => Guid.NewGuid().ToString("N");

    private Task TransferAsync(CancellationToken stop)
    {
        string from = Accounts.Shuffle().First();
        string to = Accounts.Shuffle().First(account => account[0] != from[0]);
        return WriteAsync(Operation.Transfer, NewId(), new { from, to, amount = Random.Shared.Next(1, 50) }, stop);
    }

    private async Task WriteAsync(Operation kind, string id, object body, CancellationToken stop)
    {
        if (await PutAsync($"/{(kind == Operation.Sale ? "sales" : "transfers")}/{id}", body, stop))
        {
            _acknowledged.Enqueue((kind, id));
        }
    }

    private async Task VisitAsync(Operation kind, CancellationToken stop)
    {
        string id = NewId();
        string query = $"ordered={kind == Operation.OrderedVisit}&copies={int.Min(2, cluster.InService.Length)}";
        if (await TryPutAsync($"/visits/{id}?{query}", null, stop) is not null)
        {
            _acknowledged.Enqueue((kind, id));
        }
    }

    private async Task LockAsync(CancellationToken stop)
    {
        ulong floor = Ids(Operation.Lock).Select(Token).DefaultIfEmpty().Max();
        if (await TryPutAsync("/report", null, stop) is { } token)
        {
            _acknowledged.Enqueue(Token(token) > floor && !_acknowledged.Contains((Operation.Lock, token))
                ? (Operation.Lock, token)
                : throw new ClusterException($"the fencing token {token} was granted twice, or after {floor}"));
        }

        static ulong Token(string text) => ulong.Parse(text, CultureInfo.InvariantCulture);
    }

    /// <returns>False if the load stopped before a replica acknowledged the request.</returns>
    private async Task<bool> PutAsync(string path, object body, CancellationToken stop)
    {
        for (; !stop.IsCancellationRequested; await Task.Delay(50, CancellationToken.None))
        {
            if (await TryPutAsync(path, body, stop) is not null)
            {
                return true;
            }
        }

        return false;
    }

    /// <returns>The reply, or null if the request may or may not have taken effect.</returns>
    private Task<string?> TryPutAsync(string path, object? body, CancellationToken stop) =>
        orders.Balancer.SendAsync(async replica =>
        {
            string failure;
            try
            {
                using HttpResponseMessage response =
                    await cluster.Http.PutAsJsonAsync(cluster.Url(replica, path), body, stop);
                string text = await response.Content.ReadAsStringAsync(stop);
                if (response.StatusCode == HttpStatusCode.OK)
                {
                    return text;
                }

                failure = response.StatusCode == HttpStatusCode.ServiceUnavailable
                    ? text
                    : throw new ClusterException(
                        $"replica {replica} replied {response.StatusCode} to {path}: {text}{cluster.Logs}");
            }
            catch (Exception error) when (error is HttpRequestException or OperationCanceledException)
            {
                failure = error.Message;
            }

            orders.Balancer.Failures.Enqueue($"{DateTime.UtcNow:HH:mm:ss.f} replica {replica}, {path}: {failure}");
            return (string?)null;
        });
}
