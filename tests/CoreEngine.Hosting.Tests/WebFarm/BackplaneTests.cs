using System;
using System.Collections.Concurrent;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace CoreEngine.Hosting.Tests.WebFarm;

public sealed class BackplaneTests
{
    [SimulatedTheory]
    [InlineData(1, false)]
    [InlineData(3, false)]
    [InlineData(1, true)]
    [InlineData(3, true)]
    public async Task Seeded_calls_reach_the_same_clients_as_in_the_framework(int size, bool areSlow)
    {
        await using Instances farm = await Instances.StartAsync(size);
        var framework = new DefaultHubLifetimeManager<ChatHub>(NullLogger<DefaultHubLifetimeManager<ChatHub>>.Instance);
        Assert.Equal(
            await RunAsync(size, areSlow, _ => framework),
            await RunAsync(size, areSlow, i => farm.Hub((i % size) + 1)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_real_client_gets_messages_and_returns_results_across_instances(bool isMessagePack)
    {
        await using Instances farm = await Instances.StartAsync(2);
        IHubConnectionBuilder builder = new HubConnectionBuilder()
            .WithUrl(new Uri(farm.Hosts.UrlOf(2), "/chat"), static it => it.Proxy = new System.Net.WebProxy());
        await using HubConnection client = (isMessagePack ? builder.AddMessagePackProtocol() : builder).Build();
        ConcurrentQueue<string> received = new();
        client.On<string>("say", received.Enqueue);
        client.On("divide", static (int by) => new[] { 12 / by });
        client.On("hang", () =>
        {
            received.Enqueue("hanging");
            return new TaskCompletionSource<int>().Task;
        });
        await client.StartAsync();

        // The server answers a call only after it has registered the connection.
        await Assert.ThrowsAsync<HubException>(() => client.InvokeAsync("unknown"));
        IHubClients clients = farm.Hosts[1].GetRequiredService<IHubContext<ChatHub>>().Clients;
        ISingleClientProxy remote = clients.Client(client.ConnectionId!);
        await clients.All.SendAsync("say", "héllo");
        Assert.Equal(4, (await remote.InvokeAsync<int[]>("divide", 3, default)).Single());
        Assert.Equal(["héllo"], received);
        await Assert.ThrowsAsync<HubException>(() => remote.InvokeAsync<int[]>("divide", 0, default));
        await Assert.ThrowsAsync<IOException>(() => clients.Client("nobody").InvokeAsync<int>("hang", default));
        await clients.All.SendAsync("say", new string('x', 400_000));
        await UntilAsync(() => received.Any(static it => it.Length == 400_000));

        using var cancel = new CancellationTokenSource();
        Task cancelled = remote.InvokeAsync<int>("hang", cancel.Token), lost = remote.InvokeAsync<int>("hang", default);
        await UntilAsync(() => received.Contains("hanging"));
        await cancel.CancelAsync();
        await Assert.ThrowsAsync<HubException>(() => cancelled);
        await client.StopAsync();
        await Assert.ThrowsAsync<HubException>(() => lost);
    }

    [Fact]
    public async Task All_clients_see_the_sends_of_an_instances_threads_in_one_order()
    {
        await using Instances farm = await Instances.StartAsync(2);
        RecordingClient near = await farm.ConnectAsync(1), far = await farm.ConnectAsync(2);
        RecordingClient slow = await farm.ConnectAsync(1, new("slow") { Flush = static () => Task.Run(() => { }) });
        await Task.WhenAll(Enumerable.Range(0, 4).Select(thread => Task.Run(
            () => Task.WhenAll(Enumerable.Range(0, 1000).Select(i => farm.Hub(1).SendAllAsync($"{thread}", [i]))))));
        await UntilAsync(() => far.Received.Count + slow.Received.Count == 8000);
        Assert.Equal(near.Received, far.Received);
        Assert.Equal(near.Received, slow.Received);
    }

    /// <summary>Each call is made on another instance, after the one before it has completed.</summary>
    private static async Task<string[]> RunAsync(int seed, bool areSlow, Func<int, HubLifetimeManager<ChatHub>> hubOf)
    {
        RecordingClient[] clients = [.. Enumerable.Range(0, 6).Select(i => new RecordingClient($"{i}")
        {
            UserIdentifier = $"{i / 2}",
            Flush = () => Ambient.Delay(areSlow ? 20 * i : 0),
        })];
        await Task.WhenAll(clients.Select((client, i) => hubOf(i).OnConnectedAsync(client)));
        await hubOf(5).AddToGroupAsync("5", "0");
        await hubOf(5).OnDisconnectedAsync(clients[5]);
        var random = new Random(seed);
        for (int i = 0; i < 500; i++)
        {
            string[] names = random.GetItems(["0", "1", "2", "3", "4", "5"], 3);
            HubLifetimeManager<ChatHub> hub = hubOf(random.Next(3));
            await (random.Next(11) switch
            {
                0 or 1 => hub.AddToGroupAsync(names[0], names[1]),
                2 => hub.RemoveFromGroupAsync(names[0], names[1]),
                3 => hub.SendAllExceptAsync("m", [i], names),
                4 => hub.SendConnectionAsync(names[0], "m", [i]),
                5 => hub.SendConnectionsAsync(names, "m", [i]),
                6 => hub.SendGroupAsync(names[0], "m", [i]),
                7 => hub.SendGroupsAsync(names, "m", [i]),
                8 => hub.SendGroupExceptAsync(names[0], "m", [i], names),
                9 => hub.SendUserAsync(names[0], "m", [i]),
                _ => hub.SendUsersAsync(names, "m", [i]),
            });
        }

        await hubOf(1).SendAllAsync("large", [0, new string('x', 500_000)]);
        await hubOf(2).SendUsersAsync([.. Enumerable.Range(1, 9000).Select(static i => $"{i:D100}"), "1"], "many", [0]);
        await hubOf(0).SendAllAsync("end", [0]);
        await UntilAsync(() => clients[..5].All(static it => it.Received.Contains(("end", 0))));
        return [.. clients.Select(static it => string.Concat(it.Received))];
    }
}
