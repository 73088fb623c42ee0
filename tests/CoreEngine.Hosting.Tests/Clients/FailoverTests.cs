using System;
using System.Collections.Generic;
using System.Linq;
using System.Security.Cryptography;
using System.Threading.Tasks;
using CoreEngine.Clients;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using CoreEngine.Model;
using CoreEngine.Recipes.Locks;
using CoreEngine.Simulation.Checkers;
using CoreEngine.Simulation.Histories;
using Google.Protobuf;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;
using static CoreEngine.Hosting.Tests.Clients.CallTests;
using static CoreEngine.Hosting.Tests.Clients.ClientSite;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>Goal: clients survive what happens to replicas, and replicas what clients do.</summary>
public sealed class FailoverTests
{
    [SimulatedFact]
    public async Task A_rolling_restart_fails_no_call_with_or_without_a_key()
    {
        await using ClientSite site = await StartNotesAsync();
        (bool isDone, int writes) = (false, 0);
        Task load = Task.WhenAll(WriteAsync(A, hasKey: true), WriteAsync(B, hasKey: false));
        foreach (int replica in Replicas().Concat(Replicas()))
        {
            await site.Hosts.StopAsync(replica);
            await site.Hosts.StartAllAsync();
        }

        isDone = true;
        await load;
        Assert.InRange(writes, 20, int.MaxValue);

        async Task WriteAsync(int client, bool hasKey)
        {
            for (int count = 1; !isDone; count++, writes++)
            {
                var result = await site.Hosts.Group<Notes>(client)
                    .AppendAsync($"{client}", "x", hasKey ? NewKey() : null);
                Assert.Equal(count, result.Reply.Length);
            }
        }
    }

    [SimulatedTheory]
    [InlineData("silent")]
    [InlineData("without a quorum")]
    public async Task A_client_leaves_a_replica_that_is(string trouble)
    {
        await using ClientSite site = await StartNotesAsync();
        int first = await site.ReplicaOfAsync(A);
        var others = Replicas().Except([first]).Select(site.MachineOf).ToList();
        site.MachineOf(first).Cuts.UnionWith(trouble is "silent" ? [site.Network!.ClientMachine] : others);
        others.ForEach(it => it.Cuts.Add(site.MachineOf(trouble is "silent" ? 9 : first)));

        await UntilAsync(
            async () => await site.ReplicaOfAsync(A) is not 0 and var now && now != first,
            timeout: TimeSpan.FromSeconds(8));

        Assert.Equal("x", (await site.Hosts.Group<Notes>(A).AppendAsync("k", "x", NewKey())).Reply);
    }

    [SimulatedFact]
    public async Task Calls_that_may_be_repeated_follow_their_client_from_a_replica_without_a_quorum()
    {
        await using ClientSite site = await StartAsync(static it => it.AddGroup<Notes>("n").AddDistributedCache());
        int first = await site.ReplicaOfAsync(A);
        var others = Replicas().Except([first]).Select(site.MachineOf).ToList();
        site.MachineOf(first).Cuts.UnionWith(others);
        others.ForEach(it => it.Cuts.Add(site.MachineOf(first)));

        var write = site.Hosts.Group<Notes>(A).AppendAsync("k", "x", NewKey()).AsTask();
        await Ambient.Delay(1000);

        Assert.Null(await site.Get<IDistributedCache>(A).GetAsync("k"));
        Assert.Equal("x", (await write).Reply);
    }

    [SimulatedFact]
    public async Task A_live_query_outlasts_an_outage_that_fills_its_clients_queue()
    {
        await using ClientSite site = await StartNotesAsync(1);
        IGroup<Notes> notes = site.Hosts.Group<Notes>(A);
        await using IAsyncEnumerator<string?> live = notes.WatchFindAsync("k").GetAsyncEnumerator();
        Assert.True(await live.MoveNextAsync());
        await site.Hosts.StopAsync(1);
        Task flood = Task.WhenAll(
            Enumerable.Range(0, ClientLimits.QueuedCallsMax).Select(_ => notes.FindAsync("k").AsTask()));

        Task<bool> next = live.MoveNextAsync().AsTask();
        await Ambient.Delay(3000);
        await site.Hosts.StartAllAsync();
        await flood;
        _ = await notes.AppendAsync("k", "x", NewKey());

        Assert.Equal((true, "x"), (await next, live.Current));
    }

    [SimulatedTheory]
    [InlineData("stopped")]
    [InlineData("without a quorum")]
    public async Task A_live_query_moves_from_a_cut_off_replica_and_ends_when_all_are(string trouble)
    {
        await using ClientSite site = await StartNotesAsync();
        IGroup<Notes> notes = site.Hosts.Group<Notes>(A);
        await using IAsyncEnumerator<string?> live = notes.WatchFindAsync("k").GetAsyncEnumerator();
        Assert.True(await live.MoveNextAsync());
        Task<bool> next = live.MoveNextAsync().AsTask();
        Isolate(site, await site.ReplicaOfAsync(A));
        await Ambient.Delay(30_000);
        Assert.False(next.IsCompleted);
        _ = await notes.AppendAsync("k", "x", NewKey());
        Assert.Equal((true, "x"), (await next, live.Current));

        next = live.MoveNextAsync().AsTask();
        Replicas().ForEach(it => Isolate(site, it));
        DateTimeOffset start = Ambient.UtcNow;
        Task stopping = trouble is "stopped" ? site.StopReplicasAsync() : Task.CompletedTask;
        var error = await Assert.ThrowsAsync<InvalidOperationException>(() => next.Within(TimeSpan.FromSeconds(25)));

        Assert.Contains("no replica has confirmed its result", error.Message, StringComparison.Ordinal);
        Assert.InRange((Ambient.UtcNow - start).TotalSeconds, 10, 25);
        await stopping;
    }

    [SimulatedFact]
    public async Task A_client_watches_its_cookie_keys_again_once_the_quorum_is_back()
    {
        await using ClientSite site = await StartAsync(static it => it.AddDataProtectionKeys());
        IDataProtector protector = site.Get<IDataProtectionProvider>(B).CreateProtector("test");
        string cookie = await Task.Run(() => protector.Protect("secret"));
        Replicas().ForEach(it => Isolate(site, it));
        await Ambient.Delay(30_000);
        Assert.Equal("secret", await Task.Run(() => protector.Unprotect(cookie)));

        Replicas().ForEach(it => site.MachineOf(it).Cuts.Clear());
        await site.Hosts.StartAllAsync();
        await Task.Run(() => site.Get<IKeyManager>(A).RevokeAllKeys(DateTimeOffset.UtcNow));
        await Ambient.Delay(2000);
        await Assert.ThrowsAsync<CryptographicException>(() => Task.Run(() => protector.Unprotect(cookie)));
    }

    [SimulatedFact]
    public async Task A_call_does_not_wait_for_a_slot_until_its_key_has_expired()
    {
        await using ClientSite site = await StartNotesAsync(1);
        IGroup<Notes> notes = site.Hosts.Group<Notes>(A);
        Read unreached = Read.AtLeast((await notes.ClearAsync()).Receipt.Token with { Index = 999 });
        int doubts = 1;
        site.Network!.LosesReply = reply =>
        {
            // As after a change of leader.
            if (reply.Command is { } command && doubts-- > 0)
            {
                command.Outcome = CommandReply.Types.Outcome.Unknown;
            }

            return false;
        };
        DateTimeOffset start = Ambient.UtcNow;

        var write = notes.AppendAsync("k", "x", IdempotencyKey.Of("id", TimeSpan.FromSeconds(30))).AsTask();
        var reads = await Task.WhenAll(
            Enumerable.Range(0, 9 * ClientLimits.CallsMax).Select(_ => notes.FindAsync("k", unreached).AsTask()));

        Assert.Equal((CommandStatus.Unknown, "x"), ((await write).Status, (await notes.FindAsync("k")).Value));
        Assert.Equal(RefusalCode.QueueFull, reads[^1].Point.Refusal.Code);
        Assert.InRange((Ambient.UtcNow - start).TotalSeconds, 10, 16);
    }

    [SimulatedFact]
    public async Task Locks_and_reads_that_must_not_wait_overtake_calls_that_are_stuck()
    {
        await using ClientSite site = await StartAsync(static it => it.AddGroup<Notes>("n").AddLocks(), 1);
        IGroup<Notes> notes = site.Hosts.Group<Notes>(A);
        Read unreached = Read.AtLeast((await notes.ClearAsync()).Receipt.Token with { Index = 999 });
        Task stuck = Task.WhenAll(
            Enumerable.Range(0, 2 * ClientLimits.CallsMax).Select(_ => notes.FindAsync("k", unreached).AsTask()));
        DateTimeOffset start = Ambient.UtcNow;

        Assert.True((await notes.FindAsync("k", unreached.Within(TimeSpan.FromMilliseconds(300)).OrLocal())).IsGranted);
        Assert.True((await notes.FindAsync("k", Read.Local)).IsGranted);
        await using LockHandle held = await site.Get<LockProvider>(A).CreateLock("job").AcquireAsync();

        Assert.InRange((Ambient.UtcNow - start).TotalSeconds, 0, 1);
        await stuck;
    }

    [SimulatedFact]
    public async Task A_client_is_ready_once_it_has_been_served_and_later_only_degraded()
    {
        bool hasMore = true;
        await using var site =
            new ClientSite(3, it => _ = hasMore ? it.AddGroup<Notes>("n").AddLocks() : it.AddGroup<Notes>("n"));
        await site.LaunchClientAsync(A);
        await ExpectAsync(HealthStatus.Unhealthy, $"{site.PortOf(2)}");

        hasMore = false;
        await Task.WhenAll(Replicas().Select(site.Hosts.StartAsync));
        await ExpectAsync(HealthStatus.Unhealthy, "runs a release without Locks:locks");

        hasMore = true;
        await site.StopReplicasAsync();
        await site.Hosts.StartAllAsync();
        await Task.WhenAll(site.Hosts.StopAsync(1), site.Hosts.StopAsync(2));
        await ExpectAsync(HealthStatus.Degraded, "cannot read Group:n");
        Assert.True((await site.Hosts.Group<Notes>(A).FindAsync("k", Read.Local)).IsGranted);

        await site.Hosts.StopAsync(3);
        await ExpectAsync(HealthStatus.Degraded, "no replica takes calls");
        Assert.Equal(HealthStatus.Healthy, (await site.Hosts.CheckAsync(A, "live")).Status);

        Task ExpectAsync(HealthStatus status, string text) => UntilAsync(
            async () => await site.Hosts.CheckAsync(A, "ready") is var it && it.Status == status
                && it.Description!.Contains(text, StringComparison.Ordinal),
            text);
    }

    [SimulatedFact]
    public async Task A_client_that_stops_reading_costs_bounded_memory_and_is_disconnected()
    {
        await using ClientSite site = await StartNotesAsync(1);
        IClientStream frozen = site.Network!.Connect(site.PortOf(1));
        long clock = (await frozen.ReceiveAsync())!.ClockMs;
        var large =
            new QueryRequest { Method = "Padding", Arguments = ByteString.CopyFromUtf8("{\"Length\":2000000}") };
        var calls = Enumerable.Range(1, 3000)
            .Select(id => new Call { Id = (ulong)id, Service = "Group:notes", Query = large });
        await frozen.SendAsync(new() { ClockMs = clock, Calls_ = { calls } });

        long most = 0;
        for (int pings = 0; site.ServerOf(1).Clients > 2; pings++, await Ambient.Delay(100))
        {
            Assert.InRange(pings, 0, 250);
            most = long.Max(most, site.ServerOf(1).Budget.Used);
            await frozen.SendAsync(new());
            Assert.Equal(CommandStatus.Applied, (await site.Hosts.Group<Notes>(A).ClearAsync()).Status);
        }

        Assert.InRange(
            most, ClientLimits.ConnectionBytesMax / 4, ClientLimits.ConnectionBytesMax + (8 * ClientLimits.MiB));
        Assert.Equal(0, site.ServerOf(1).Budget.Used);
    }

    [SimulatedFact]
    public async Task A_burst_waits_on_its_client_and_what_does_not_fit_there_is_refused_at_once()
    {
        await using ClientSite site = await StartNotesAsync(1);
        IGroup<Notes> notes = site.Hosts.Group<Notes>(A);

        var reads = Enumerable.Range(0, ClientLimits.QueuedCallsMax + 10).Select(_ => notes.FindAsync("k").AsTask())
            .ToList();

        Assert.Equal(10, reads.Count(static it => it.IsCompleted));
        Assert.Equal(RefusalCode.QueueFull, (await reads[^1]).Point.Refusal.Code);
        Assert.Equal(ClientLimits.QueuedCallsMax, (await Task.WhenAll(reads)).Count(static it => it.IsGranted));
        var large = await Task.WhenAll(Enumerable.Range(0, 24).Select(_ => notes.PaddingAsync(2_000_000).AsTask()));
        Assert.All(large, static it => Assert.Equal(2_000_001, it.Value!.Length));
    }

    [SimulatedFact]
    public async Task Damaged_calls_get_a_reply_and_stop_no_group()
    {
        await using ClientSite site = await StartAsync(
            static it => it.AddGroup<Notes>("n").AddDistributedCache("c").AddHybridCache("h").AddOutputCache("o")
                .AddRateLimit("r", WebFarm.Instances.Ten).AddLocks("l").AddDataProtectionKeys("k"),
            replicas: 1);
        ByteString json = ByteString.CopyFromUtf8("""{"Key":"k","Text":"t"}""");
        var set = new CacheRequest
        {
            Operation = CacheRequest.Types.Operation.Set,
            Key = Bytes.OfText("k"),
            Value = Bytes.Share(Convert.FromHexString("FFFFFFFFFFFFFF7F0001010074007B7D")),
            RelativeMs = long.MaxValue,
            SlidingMs = 1,
            Since = new() { Position = 1 },
        };
        var append = new CommandRequest { Method = "Append", Arguments = json, Key = NewKey().ToMessage() };
        ByteString element = ByteString.CopyFromUtf8("""{"Xml":"<a/>"}""");
        ByteString open = Bytes.Share(Convert.FromHexString("0101000102030405060708904E0000"));
        Call[] valid =
        [
            new() { Service = "Group:n", Command = append },
            new() { Service = "Keys:k", Command = new() { Method = "Change", Arguments = element } },
            new() { Service = "Cache:c", Cache = set },
            new() { Service = "HybridCache:h", Cache = set },
            new() { Service = "OutputCache:o", Cache = set },
            new() { Service = "RateLimit:r", Permit = new() { Key = set.Key, Permits = 1 } },
            new() { Service = "Locks:l", Lock = new() { Operation = LockCall.Types.Operation.Send, Command = open } },
        ];
        HashSet<Reply.BodyOneofCase> kinds = [];
        await Task.WhenAll(site.Hosts.StopAsync(A), site.Hosts.StopAsync(B));
        for (int round = 0; round < 3000; round++)
        {
            byte[] bytes = valid[round % valid.Length].ToByteArray();
            bytes[Ambient.Random.Next(bytes.Length)] = (byte)Ambient.Random.Next(256);
            Call? call = null;
            if (Record.Exception(() => call = Call.Parser.ParseFrom(bytes)) is null)
            {
                using var budget = new CallBudget(new(site.ServerOf(1).Budget));
                _ = kinds.Add((await site.ServerOf(1).ServeAsync(call!, budget, default)).BodyCase);
            }
        }

        Assert.Equal(6, kinds.Count);
        Assert.All(site.Hosts[1].GetKeyedServices<Group>(KeyedService.AnyKey), static it => Assert.Null(it.Fault));
        Assert.Equal(0, site.ServerOf(1).Budget.Used);
    }

    /// <summary>Each append has its own text, so the checker also finds one that was applied twice.</summary>
    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Histories_are_linearizable_under_kills_partitions_mixed_releases_and_a_restore(int seed)
    {
        var random = new Random(seed);
        bool hasFormed = false;
        await using var site = new ClientSite(
            3, it => _ = hasFormed && random.Next(2) == 0 ? it.AddGroup<NewNotes>("n") : it.AddGroup<Notes>("n"));
        await site.Hosts.StartAllAsync();

        // From here on, each start draws its release. None is older than the group's first.
        hasFormed = true;
        int[] clients = [A, B, B + 1, B + 2];
        await Task.WhenAll(clients.Select(id => site.StartClientAsync(id)));
        var history = new History(site, random);
        foreach (bool restores in new[] { false, true })
        {
            string? backup = restores ? await site.BackUpAsync() : null;
            await (restores ? site.StopReplicasAsync() : Task.CompletedTask);
            Task faults = DisturbAsync(site, random, backup);
            await Task.WhenAll([faults, .. clients.Concat(clients).Select(id => history.RunAsync(id, faults))]);
        }

        LinearizabilityVerdict verdict = LinearizabilityChecker.Check(history.Events);
        Assert.True(verdict.Verdict == Verdict.Linearizable, verdict.Explanation);
        Assert.InRange(verdict.Operations - verdict.Unknowns, 1000, int.MaxValue);
        Assert.InRange(verdict.Unknowns, 1, int.MaxValue);
    }

    private static async Task DisturbAsync(ClientSite site, Random random, string? backup)
    {
        await (backup is null ? Task.CompletedTask : site.RestoreAsync(backup));
        for (int step = 0; step < 8; step++)
        {
            int client = await site.ReplicaOfAsync(A + random.Next(4));
            int replica = client == 0 ? 1 : client;
            await (step % 4 < 2 ? site.KillAsync(replica, cutsPower: step % 4 == 1) : Task.CompletedTask);
            site.MachineOf(replica).Partition = step % 4 == 2 ? 1 : 0;
            site.MachineOf(replica).Cuts.UnionWith(step % 4 == 3 ? Replicas().Select(site.MachineOf) : []);
            await Ambient.Delay(random.Next(500, 15_000));
            site.MachineOf(replica).Partition = 0;
            site.MachineOf(replica).Cuts.Clear();
            await site.Hosts.StartAllAsync();
        }
    }

    private sealed class History(ClientSite site, Random random)
    {
        private int _process;

        internal List<HistoryEvent> Events { get; } = [];

        internal async Task RunAsync(int client, Task faults)
        {
            IGroup<Notes>? old = site.Hosts[client].GetService<IGroup<Notes>>();
            IGroup<NewNotes>? next = site.Hosts[client].GetService<IGroup<NewNotes>>();
            while (!faults.IsCompleted)
            {
                (int process, string key) = (++_process, $"{(Events.Count / 200) + random.Next(2)}");
                if (random.Next(2) == 0)
                {
                    Add(process, HistoryEventType.Invoke, HistoryFunction.Read, key, null);
                    QueryResult<string?> read = await (old?.FindAsync(key) ?? next!.FindAsync(key));
                    HistoryEventType end = read.IsGranted ? HistoryEventType.Ok : HistoryEventType.Fail;
                    Add(process, end, HistoryFunction.Read, key, read.IsGranted ? read.Value : null);
                }
                else
                {
                    (string text, IdempotencyKey? once) = ($"{process},", random.Next(2) == 0 ? NewKey() : null);
                    Add(process, HistoryEventType.Invoke, HistoryFunction.Append, key, text);
                    var result = await (old?.AppendAsync(key, text, once) ?? next!.AppendAsync(key, text, false, once));
                    Add(process, TypeOf(result.Status), HistoryFunction.Append, key, text);
                }

                await Ambient.Delay(random.Next(600));
            }
        }

        private static HistoryEventType TypeOf(CommandStatus status) => status switch
        {
            CommandStatus.Applied => HistoryEventType.Ok,
            CommandStatus.Refused => HistoryEventType.Fail,
            _ => HistoryEventType.Info,
        };

        private void Add(int process, HistoryEventType type, HistoryFunction function, string key, string? value) =>
            Events.Add(new(Events.Count, Events.Count, process, type, function, key, value));
    }

    private static void Isolate(ClientSite site, int replica)
    {
        foreach (int other in Replicas().Except([replica]))
        {
            _ = site.MachineOf(replica).Cuts.Add(site.MachineOf(other));
            _ = site.MachineOf(other).Cuts.Add(site.MachineOf(replica));
        }
    }
}
