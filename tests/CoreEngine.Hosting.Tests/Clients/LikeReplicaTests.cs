using System;
using System.Linq;
using System.Text.Json;
using System.Threading.Tasks;
using System.Xml.Linq;
using CoreEngine.Clients.Calling;
using CoreEngine.Clients.Wire;
using Google.Protobuf;
using Microsoft.AspNetCore.DataProtection.Repositories;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Xunit;
using static CoreEngine.Hosting.Tests.Clients.ClientSite;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>Goal: the way through a connection does not change what a service does.</summary>
public sealed class LikeReplicaTests
{
    [SimulatedTheory]
    [InlineData("other", 1)]
    [InlineData("own", 2)]
    public async Task Misses_share_a_factory_unless_one_of_its_own_tags_was_removed(string removed, int expected)
    {
        await using ClientSite site = await StartAsync(static it => it.AddHybridCache(), 1);
        int runs = 0;
        Task<int> first = MissAsync("own");
        await Ambient.Delay(500);

        await site.Get<HybridCache>(B).RemoveByTagAsync(removed);
        int[] later = await Task.WhenAll(MissAsync("own"), MissAsync("another"), MissAsync("own"));

        Assert.Equal((1, expected), (await first, runs));
        Assert.All(later, it => Assert.Equal(expected, it));

        Task<int> MissAsync(string tag) => site.Get<HybridCache>(A).GetOrCreateAsync(
            "k",
            async token =>
            {
                int run = ++runs;
                await Ambient.Delay(3000, token);
                return run;
            },
            tags: [tag]).AsTask();
    }

    [SimulatedFact]
    public async Task An_absolute_expiration_counts_the_wait_for_a_connection()
    {
        await using ClientSite site = await StartAsync(static it => it.AddDistributedCache(), 1);
        IDistributedCache cache = site.Get<IDistributedCache>(A);
        _ = site.MachineOf(1).Cuts.Add(site.Network!.ClientMachine);
        await UntilAsync(async () => await site.ReplicaOfAsync(A) == 0);
        DateTimeOffset end = Ambient.UtcNow.AddSeconds(8);

        Task set = cache.SetAsync("k", [1], new() { AbsoluteExpiration = end });
        await Ambient.Delay(3000);
        site.MachineOf(1).Cuts.Clear();
        await set;

        Assert.NotNull(await cache.GetAsync("k"));
        await Ambient.Delay(end.AddMilliseconds(200) - Ambient.UtcNow);
        Assert.Null(await cache.GetAsync("k"));
    }

    [SimulatedFact]
    public async Task A_client_loads_and_follows_a_key_ring_that_exceeds_the_largest_result()
    {
        await using ClientSite site = await StartAsync(static it => it.AddDataProtectionKeys("keys"), 1);
        for (int id = 0; id < 150; id++)
        {
            var note = new XElement("note", new XAttribute("id", id), new string('x', 30_000));
            await Task.Run(() => RingOf(1).StoreElement(note, "note"));
        }

        await site.StartClientAsync(B + 1);

        Assert.Equal(await ReadAsync(1), await ReadAsync(B + 1));
        Assert.Equal(await ReadAsync(1), await ReadAsync(A));

        IXmlRepository RingOf(int id) => site.Hosts[id].GetRequiredKeyedService<IXmlRepository>("keys");

        Task<string[]> ReadAsync(int id) =>
            Task.Run(() => RingOf(id).GetAllElements().Select(static it => $"{it}").ToArray());
    }

    [SimulatedFact]
    public async Task A_client_reads_the_whole_ring_from_an_earlier_release_or_says_why_it_cannot()
    {
        using var site = new ScriptedReplicas(1);
        site.Serve = static (_, _) => Task.FromResult(new Reply { Failure = new() { Message = "too many bytes" } });
        await site.StartAsync();
        var keys = new RemoteKeys(site.Caller, "keys");
        _ = keys.WatchAsync();
        await Ambient.Delay(5000);
        Assert.Equal(("the cookie keys cannot be read: too many bytes", 1), (keys.Problem, site.Calls.Count));

        string[] ring = ["<a/>", "<b/>"];
        site.Serve = async (_, call) =>
        {
            Reply reply = await ScriptedReplicas.AnswerAsync(call.Query.Unless.IsEmpty ? 0 : 60_000);
            reply.Query.Result = ByteString.CopyFromUtf8(JsonSerializer.Serialize(ring));
            reply.Query.Evidence = default(ReadResult).ToMessage();
            return reply;
        };
        await Ambient.Delay(6000);

        Assert.Equal(ring, keys.Elements);
        Assert.Null(keys.Problem);
    }
}
