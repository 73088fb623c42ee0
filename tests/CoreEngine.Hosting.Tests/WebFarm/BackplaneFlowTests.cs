using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.SignalR;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace CoreEngine.Hosting.Tests.WebFarm;

/// <summary>The backplane's order and bounds, on virtual time.</summary>
public sealed class BackplaneFlowTests
{
    private static readonly Task Never = new TaskCompletionSource().Task;

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Kills_partitions_and_slow_clients_break_no_order_and_delay_no_sender_for_long(int seed)
    {
        await using Instances farm = await Instances.StartAsync(3);
        var random = new Random(seed);
        List<(int Id, RecordingClient Client)> clients = [], former = [];
        int number = 0;
        await Task.WhenAll(Enumerable.Range(1, 3).Select(ConnectAsync));
        foreach (int victim in random.GetItems([1, 2, 3], 2))
        {
            await SendAsync([1, 2, 3]);
            int[] others = [.. Enumerable.Range(1, 3).Except([victim])];
            Task isolated = SendAsync([victim]);
            farm.Network.Partition((uint)victim);
            await isolated;
            await SendAsync(others);
            farm.Network.Heal();
            await Ambient.Delay(1000);

            // Each side has dropped messages for the other, so all clients connect again.
            Assert.All(clients, static it => Assert.NotNull(it.Client.Close));
            former.AddRange(clients);
            clients.Clear();
            await Task.WhenAll(Enumerable.Range(1, 3).Select(ConnectAsync));
            await SendAsync([1, 2, 3]);

            Task sending = SendAsync(others);
            await farm.Network[(uint)victim].DisposeAsync();
            await sending;
            await farm.Hosts.StopAsync(victim);
            former.AddRange(clients.Where(it => it.Id == victim));
            clients.RemoveAll(it => it.Id == victim);
            await farm.Network.RestartAsync((uint)victim);
            await farm.Hosts.StartAsync(victim);
            await ConnectAsync(victim);
        }

        await SendAsync([1, 2, 3]);
        Assert.All(
            clients.Concat(former).SelectMany(static it => it.Client.Received.GroupBy(m => m.Method, m => m.Number)),
            static numbers => Assert.Equal(numbers.Distinct().Order(), numbers));

        async Task ConnectAsync(int id)
        {
            clients.Add((id, await farm.ConnectAsync(id)));
            clients.Add((id, await farm.ConnectAsync(id, new("slow") { Flush = static () => Ambient.Delay(7) })));
            await farm.ConnectAsync(id, new("stuck") { Flush = static () => Never });
        }

        // The instances can reach each other, so their clients get all awaited sends, in that order.
        async Task SendAsync(int[] ids)
        {
            List<(string, int)> sent = [];
            foreach (int id in random.GetItems(ids, 30))
            {
                _ = farm.Hub(id).SendAllAsync($"{id}", [++number]);
                sent.Add(($"{id}", ++number));
                await farm.Hub(id).SendAllAsync($"{id}", [number]).Within(TimeSpan.FromSeconds(1.5));
            }

            foreach ((_, RecordingClient client) in clients.Where(it => ids.Contains(it.Id)))
            {
                await UntilAsync(() => client.Received.Contains(sent[^1]));
                Assert.Equal(sent, client.Received.Where(sent.Contains));
            }
        }
    }

    [SimulatedFact]
    public async Task Only_clients_that_may_have_missed_a_message_are_told_to_reconnect()
    {
        await using Instances farm = await Instances.StartAsync(3);
        RecordingClient near = await farm.ConnectAsync(2), far = await farm.ConnectAsync(3);
        await CutOffAsync(static () => Ambient.Delay(3000));
        Assert.Null(far.Close);

        var later = new RecordingClient("later");
        await CutOffAsync(async () =>
        {
            await farm.Hub(1).SendAllAsync("m", [1]);
            await Ambient.Delay(1000);
            _ = await farm.ConnectAsync(3, later);
        });
        await farm.Hub(1).SendAllAsync("m", [2]);

        Assert.True(far.Close?.AllowReconnect);
        Assert.Empty(far.Received);
        Assert.Equal((null, null), (near.Close, later.Close));
        Assert.Equal((2, 1), (near.Received.Count, later.Received.Count));

        async Task CutOffAsync(Func<Task> meanwhile)
        {
            farm.Network.Partition(3);
            await meanwhile();
            await Ambient.Delay(15_000);
            farm.Network.Heal();
            await Ambient.Delay(15_000);
        }
    }

    [SimulatedFact]
    public async Task A_restarted_instance_misses_no_message_and_an_orderly_stop_loses_none()
    {
        await using var hosts = new HostCluster(3, static engine =>
        {
            engine.Services.AddSignalR();
            engine.Services.AddHostedService<Farewell>();
            engine.AddGroup<Tally>("tally").AddSignalRBackplane();
        });
        await hosts.StartAllAsync();
        RecordingClient[] clients = [await ConnectAsync(1), await ConnectAsync(2)];
        for (int round = 1; round <= 4; round++)
        {
            await hosts.StopAsync(3);
            await Ambient.Delay(2000 + (230 * round));
            await hosts.StartAsync(3);
            RecordingClient own = await ConnectAsync(3);
            await Task.WhenAll(Enumerable.Range(1, 3).Select(id => HubOf(hosts[id]).SendAllAsync("m", [round])));
            Assert.Equal(3, own.Received.Count);
            Assert.All(clients, it => Assert.Equal(round * (3 + Farewell.Messages), it.Received.Count));
        }

        async Task<RecordingClient> ConnectAsync(int id)
        {
            var client = new RecordingClient($"{id}");
            await HubOf(hosts[id]).OnConnectedAsync(client);
            return client;
        }
    }

    [SimulatedFact]
    public async Task Slow_clients_share_one_copy_and_only_the_slowest_is_told_to_reconnect()
    {
        await using Instances farm = await Instances.StartAsync(1);
        var hub = new HubClients(farm.Hosts[1].GetRequiredService<Backplane>().Monitor);
        var flushed = new TaskCompletionSource();
        RecordingClient[] slow =
            [.. Enumerable.Range(0, 100).Select(i => new RecordingClient($"{i}") { Flush = () => flushed.Task })];
        var stuck = new RecordingClient("stuck") { Flush = static () => Never };
        var lifetime = new Lifetime();
        stuck.Features.Set<IConnectionLifetimeNotificationFeature>(lifetime);
        Array.ForEach([stuck, .. slow], hub.Add);
        Array.ForEach(slow, it => hub.TryChangeGroup(HubAction.JoinGroup, it.ConnectionId, "group"));
        for (int i = 0; i < 200; i++)
        {
            hub.Deliver(i % 2 == 0 ? Message(HubAction.SendToAll, "", i) : Message(HubAction.SendToGroups, "group", i));
        }

        Assert.InRange(hub.BacklogBytes, 1, 200 * 400);
        Task<int> turn = hub.InTurnAsync("stuck", static () => 7, default);
        HubEnvelope large = Message(HubAction.SendToConnections, "stuck", 0, padding: 1 << 20);
        for (int i = 0; i < 70; i++)
        {
            Assert.True(i >= 64 || stuck.Close is null);
            hub.Deliver(large);
            Assert.InRange(hub.BacklogBytes, 1, Backlog.BytesMax);
        }

        Assert.Equal((true, true), (stuck.Close!.AllowReconnect, stuck.Close.Error!.Length > 0));
        Assert.Equal(7, await turn);
        Assert.Equal((true, false, 1), (lifetime.IsRequested, stuck.IsAborted, stuck.Received.Count));
        hub.Remove("0");
        flushed.SetResult();
        await UntilAsync(() => slow[1..].All(static it => it.Received.Count == 200));
        Assert.All(slow[1..], static it => Assert.Equal(Enumerable.Range(0, 200), it.Received.Select(m => m.Number)));
        Assert.Equal(0, hub.BacklogBytes);
    }

    [SimulatedFact]
    public async Task A_silent_peer_delays_senders_once_and_has_a_bounded_queue()
    {
        await using Instances farm = await Instances.StartAsync(1);
        var thawed = new TaskCompletionSource();
        long delivered = 0;
        var outbox = new PeerOutbox(2, 1, CallAsync, farm.Hosts[1].GetRequiredService<Backplane>().Monitor);
        byte[][] message = [new byte[512 * 1024]];
        Task[] sends = [.. Enumerable.Range(0, 128).Select(_ => outbox.SendAsync(message))];
        Assert.Matches("64 MiB wait", (await Assert.ThrowsAsync<IOException>(() => sends[^1])).Message);
        await Task.WhenAll(sends[..^1]).Within(TimeSpan.FromMilliseconds(PeerOutbox.WaitMsMin + 100));
        Assert.True(outbox.SendAsync(message).IsCompletedSuccessfully);

        thawed.SetResult();
        await UntilAsync(() => delivered > 0);
        await Ambient.Delay(100);
        await outbox.SendAsync([new byte[1]]);
        Assert.Equal((127 * message[0].Length) + 1, delivered);

        // After its first reply, this peer is slower than a silent one is allowed to be.
        async Task<CallResult> CallAsync(ReadOnlyMemory<byte> batch)
        {
            await thawed.Task;
            await Ambient.Delay(1200);
            delivered += batch.Length - PeerOutbox.HeaderBytes;
            return new() { Status = CallStatus.Replied };
        }
    }

    [SimulatedFact]
    public async Task Awaited_sends_do_not_throw_when_a_silent_peer_returns()
    {
        await using Instances farm = await Instances.StartAsync(1);
        var thawed = new TaskCompletionSource();
        var outbox = new PeerOutbox(2, 1, CallAsync, farm.Hosts[1].GetRequiredService<Backplane>().Monitor);
        byte[][] message = [new byte[100_000]];
        await outbox.SendAsync([new byte[1]]);
        for (int i = 0; i < 700; i++)
        {
            await outbox.SendAsync(message);
        }

        thawed.SetResult();
        await Ambient.Delay(15);
        await outbox.SendAsync(message);

        async Task<CallResult> CallAsync(ReadOnlyMemory<byte> batch)
        {
            await thawed.Task;
            await Ambient.Delay(10);
            return new() { Status = CallStatus.Replied };
        }
    }

    [SimulatedFact]
    public async Task A_loss_is_reported_only_after_the_backlog_and_covers_its_delivery()
    {
        await using Instances farm = await Instances.StartAsync(1);
        var thawed = new TaskCompletionSource();
        (List<long> reported, long deliveredAt) = ([], 0);
        var outbox = new PeerOutbox(2, 1, CallAsync, farm.Hosts[1].GetRequiredService<Backplane>().Monitor)
        {
            OnLoss = reported.Add,
        };
        await outbox.SendAsync([new byte[1]]);
        for (int i = 0; i < 400; i++)
        {
            await outbox.SendAsync([new byte[100_000]]);
        }

        Assert.Empty(reported);
        thawed.SetResult();
        await UntilAsync(() => !outbox.IsSending);
        Assert.Equal([deliveredAt], reported);

        async Task<CallResult> CallAsync(ReadOnlyMemory<byte> batch)
        {
            await thawed.Task;
            await Ambient.Delay(10);
            deliveredAt = Ambient.TickCount;
            return new() { Status = CallStatus.Replied };
        }
    }

    [SimulatedFact]
    public async Task A_broken_connection_neither_loses_nor_repeats_a_batch()
    {
        await using Instances farm = await Instances.StartAsync(2);
        RecordingClient client = await farm.ConnectAsync(2);
        int calls = 0;
        var outbox = new PeerOutbox(2, uint.MaxValue, CallAsync, farm.Hosts[1].GetRequiredService<Backplane>().Monitor);
        for (int i = 0; i < 3; i++)
        {
            await outbox.SendAsync(EnvelopeParts.Split(Message(HubAction.SendToAll, "", i)));
        }

        Assert.Equal([0, 1, 2], client.Received.Select(static it => it.Number));

        // Of every three calls, the first loses its request and the second its reply.
        async Task<CallResult> CallAsync(ReadOnlyMemory<byte> batch)
        {
            CallResult result = ++calls % 3 == 1
                ? default
                : await farm.Network[1].Calls.CallAsync(2, Backplane.Call, batch, Backplane.Timeout);
            return calls % 3 == 0 ? result : new() { Status = CallStatus.Unknown };
        }
    }

    [Fact]
    public void Parts_of_different_messages_are_never_joined()
    {
        HubEnvelope[] first = PartsOf(1), second = PartsOf(2);
        var parts = new EnvelopeParts();
        HubEnvelope[] arrived = [first[0], .. second[1..], first[0], .. first[2..], .. first[..^1], .. second];
        HubEnvelope joined = Assert.Single(
            arrived.Select(it => parts.TryJoin(it, out HubEnvelope? whole) ? whole : null).OfType<HubEnvelope>());
        Assert.Equal(Message(HubAction.SendToAll, "", 2).Encode(), joined.Encode());
        Assert.Matches("limit is 33554432", Assert.Throws<ArgumentException>(
            () => (joined with { Payloads = [.. Enumerable.Repeat(new SerializedMessage("", new byte[1 << 20]), 32)] })
                .Encode()).Message);

        static HubEnvelope[] PartsOf(int id) =>
        [
            .. EnvelopeParts.Split(Message(HubAction.SendToAll, "", id).Encode(), (ulong)id, partBytes: 20)
                .SelectMany(static it => HubEnvelope.ReadAll(it)!),
        ];
    }

    /// <summary>The second engine has no backplane. It sends and expects the bytes of release 0.6.0.</summary>
    [SimulatedFact]
    public async Task Messages_are_exchanged_with_an_instance_of_the_earlier_release()
    {
        bool isUpgraded = false;
        await using var hosts = new HostCluster(2, engine =>
        {
            engine.AddGroup<Tally>("tally").Services.AddSignalR();
            _ = isUpgraded ? engine.AddSignalRBackplane() : engine;
        });
        await hosts.StartAsync(2);
        Engine old = hosts[2].GetRequiredService<Engine>();
        List<byte[]> batches = [];
        using IDisposable handler = old.Calls.Register("coreengine.signalr.1", (_, batch, _) =>
        {
            batches.Add(batch[12..].ToArray());
            return new(new byte[batch.Length > 12 ? 1 : 0]);
        });
        isUpgraded = true;
        await hosts.StartAsync(1);
        var client = new RecordingClient("near");
        await HubOf(hosts[1]).OnConnectedAsync(client);
        await HubOf(hosts[1]).AddToGroupAsync("near", "größe");

        byte[] request = [7, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, .. Released(1, 200)];
        CallResult result = await old.Calls.CallAsync(1, "coreengine.signalr.1", request, Backplane.Timeout);
        Assert.Equal([1], result.Reply.ToArray());
        await HubOf(hosts[1]).SendGroupExceptAsync("größe", "m", [2, new string('x', 700_000)], ["far"]);
        Assert.True(batches[^1].SequenceEqual(Released(2, 700_000)));
        Assert.Equal([1, 2], client.Received.Select(static it => it.Number));

        static byte[] Released(int number, int padding)
        {
            using var bytes = new MemoryStream();
            using var writer = new BinaryWriter(bytes);
            writer.Write((byte)2);
            writer.Write($"{typeof(ChatHub)}");
            foreach (string only in (string[])["größe", "far", "json"])
            {
                writer.Write7BitEncodedInt(1);
                writer.Write(only);
            }

            writer.Write(Encoding.UTF8.GetString(Json(number, padding)));
            return bytes.ToArray();
        }
    }

    private static HubLifetimeManager<ChatHub> HubOf(IServiceProvider services) =>
        services.GetRequiredService<HubLifetimeManager<ChatHub>>();

    private static HubEnvelope Message(HubAction action, string name, int number, int padding = 0) =>
        new(action, $"{typeof(ChatHub)}", [name], [], [new("json", Json(number, padding))]);

    private static byte[] Json(int number, int padding) => Encoding.UTF8.GetBytes(
        $$"""{"type":1,"target":"m","arguments":[{{number}},"{{new string('x', padding)}}"]}{{'\u001e'}}""");

    private sealed class Lifetime : IConnectionLifetimeNotificationFeature
    {
        public CancellationToken ConnectionClosedRequested { get; set; }

        internal bool IsRequested { get; private set; }

        public void RequestClose() => IsRequested = true;
    }

    /// <summary>Stops after the backplane, and awaits none of its sends.</summary>
    private sealed class Farewell(IServiceProvider services) : IHostedService
    {
        internal const int Messages = 20;

        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken)
        {
            for (int i = 0; i < Messages; i++)
            {
                _ = HubOf(services).SendAllAsync("bye", [i, new string('x', 30_000)], cancellationToken);
            }

            return Task.CompletedTask;
        }
    }
}
