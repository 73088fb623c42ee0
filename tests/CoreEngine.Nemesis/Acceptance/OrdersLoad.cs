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

/// <summary>HTTP clients that retry each order at random replicas, and record the number that it was given.</summary>
internal sealed class OrdersLoad : IAsyncDisposable
{
    private const int Clients = 16;

    /// <summary>The services keep a key for ten minutes, and a check may take some of that.</summary>
    private static readonly TimeSpan RepeatWindow = TimeSpan.FromMinutes(8);

    private readonly CancellationTokenSource _stop = new();
    private readonly ServiceCluster _cluster;
    private readonly List<Task> _clients;
    private int _retries;

    internal OrdersLoad(ServiceCluster cluster, KeyValuePair<string, long>[] acknowledged)
    {
        _cluster = cluster;
        Balancer = new(cluster);
        Acknowledged = new(acknowledged);
        _clients = [.. Enumerable.Range(0, Clients).Select(_ => Task.Run(RunAsync))];
    }

    internal ConcurrentDictionary<string, long> Acknowledged { get; }

    internal LoadBalancer Balancer { get; }

    /// <summary>How long each client waits between requests.</summary>
    internal TimeSpan Pause { get; init; }

    internal int Retries => Volatile.Read(ref _retries);

    internal bool HasFailed => _clients.Any(static client => client.IsFaulted);

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _stop.Dispose();
    }

    /// <summary>Whether the service must still recognize a repeat of this order.</summary>
    internal static bool IsRepeatable(string id) =>
        DateTimeOffset.UtcNow - DateTimeOffset.FromUnixTimeMilliseconds(Convert.ToInt64(id[..12], 16)) < RepeatWindow;

    /// <summary>Stops the clients and throws the first violation that one of them saw.</summary>
    internal async Task StopAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_clients);
    }

    /// <summary>Adds a client that repeats an operation until the load stops.</summary>
    internal void Repeat(Func<CancellationToken, Task> operation) => Watch(Task.Run(async () =>
    {
        while (!_stop.IsCancellationRequested)
        {
            await Task.Delay(Pause);
            await operation(_stop.Token);
        }
    }));

    /// <summary>Includes another client in <see cref="HasFailed"/>.</summary>
    internal void Watch(Task client) => _clients.Add(client);

    /// <returns>False if the request should be retried.</returns>
    internal async Task<bool> TryPlaceAsync(uint replica, string id)
    {
        try
        {
            using var body = new StringContent("""{"item":"tea","quantity":2}""", Encoding.UTF8, "application/json");
            using HttpResponseMessage response =
                await _cluster.Http.PutAsync(_cluster.Url(replica, $"/orders/{id}"), body, _stop.Token);
            string text = await response.Content.ReadAsStringAsync();
            if (response.StatusCode == HttpStatusCode.ServiceUnavailable)
            {
                return Fail(replica, text);
            }

            long number = response.StatusCode == HttpStatusCode.OK
                ? (long)JsonNode.Parse(text)!["number"]!
                : throw new ClusterException($"replica {replica} replied {response.StatusCode} to order {id}: {text}");
            return Acknowledged.GetOrAdd(id, number) == number
                ? true
                : throw new ClusterException($"order {id} was number {Acknowledged[id]}, and on retry {number}");
        }
        catch (Exception error) when (error is HttpRequestException or OperationCanceledException)
        {
            return !_stop.IsCancellationRequested && Fail(replica, error.Message);
        }
    }

    /// <summary>Its first twelve digits are the time, in milliseconds.</summary>
    private static string NewId() => Guid.CreateVersion7().ToString("N");

    private bool Fail(uint replica, string cause)
    {
        Balancer.Failures.Enqueue($"{DateTime.UtcNow:HH:mm:ss.f} replica {replica}: {cause}");
        return false;
    }

    private async Task RunAsync()
    {
        string id = NewId();
        while (!_stop.IsCancellationRequested)
        {
            await Task.Delay(Pause);
            if (!await Balancer.SendAsync(replica => TryPlaceAsync(replica, id)))
            {
                _ = Interlocked.Increment(ref _retries);
                await Task.Delay(50);
            }
            else if (Random.Shared.Next(4) != 0)
            {
                // Otherwise the client acts as if the reply was lost.
                id = NewId();
            }
        }
    }
}
