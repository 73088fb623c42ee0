using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Clients;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using Google.Protobuf;
using Xunit;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>Goal: no call holds up another, and a stop loses no reply. Method: streams that read late or never.
/// </summary>
public sealed class FairShareTests
{
    [Fact]
    public void Greedy_connections_get_equal_shares_and_leave_one()
    {
        var replica = new ReplicaBudget(64 * ClientLimits.MiB);
        ConnectionBudget[] greedy = [new(replica), new(replica), new(replica)];

        for (int i = 0; i < 300; i++)
        {
            _ = TryHold(greedy[i % 3], ClientLimits.MiB);
        }

        Assert.All(greedy, static it => Assert.Equal(16, it.SharedBytes / ClientLimits.MiB));
        Assert.True(TryHold(new(replica), ClientLimits.ResultBytesMax));
    }

    [Fact]
    public void A_full_replica_has_room_for_each_connections_small_calls_and_beyond_those_for_its_lock_calls()
    {
        var replica = new ReplicaBudget(64 * ClientLimits.MiB);
        ConnectionBudget greedy = new(replica);
        Assert.True(TryHold(greedy, 64 * ClientLimits.MiB));

        int small = Enumerable.Range(0, 10_000).Count(_ => TryHold(greedy, 1024));

        Assert.Equal(ClientLimits.ConnectionReserveBytesMax / 1024, small);
        Assert.True(TryHold(greedy, 1024, BudgetPool.Urgent));
        Assert.True(TryHold(new(replica), 1024));
        Assert.False(Open(new(replica)).TryHoldWatch(1024));
        Assert.False(TryHold(new(replica), ClientLimits.SmallBytesMax + 1));
    }

    [Fact]
    public void A_query_that_runs_after_its_caller_has_left_holds_nothing()
    {
        var replica = new ReplicaBudget(ClientLimits.MiB);
        var call = new CallBudget(new(replica));
        Assert.True(call.TryHoldRequest(100));

        call.Dispose();
        _ = call.TryHoldResult(100);

        Assert.Equal(0, replica.Used);
    }

    [SimulatedFact]
    public async Task Frozen_clients_do_not_delay_the_calls_of_another()
    {
        await using ClientSite site = await StartAsync();
        ReplicaBudget budget = site.ServerOf(1).Budget;

        // The budget follows the machine's memory. This leaves less than one client asks for.
        using var others = new CallBudget(new(budget));
        others.HoldRequest(budget.Free(BudgetPool.Shared) - (4 * ClientLimits.MiB));
        for (int i = 0; i < 4; i++)
        {
            _ = await SendAsync(site, [.. Enumerable.Repeat(Padding(2_000_000), 20)]);
            await Ambient.Delay(50);
        }

        long start = Ambient.TickCount;
        IGroup<Notes> notes = site.Hosts.Group<Notes>(ClientSite.A);
        Assert.InRange(budget.Free(BudgetPool.Shared), -ClientLimits.ResultBytesMax, 0);
        Assert.Equal("x", (await notes.AppendAsync("k", "x")).Reply);
        Assert.Equal("x", (await notes.FindAsync("k")).Value);
        Assert.InRange(Ambient.TickCount - start, 0, 500);
    }

    [SimulatedFact]
    public async Task A_lock_reply_overtakes_large_replies_that_have_used_up_the_clients_share()
    {
        await using ClientSite site = await StartAsync();
        IClientStream stream = await SendAsync(site, [.. Enumerable.Repeat(Padding(2_000_000), 30)]);
        await Ambient.Delay(500);

        var check = new LockCall { Operation = LockCall.Types.Operation.Check };
        await stream.SendAsync(new()
        {
            ClockMs = Ambient.TickCount,
            Calls_ = { new Call { Id = 100, Service = "Locks:locks", Lock = check } },
        });
        await Ambient.Delay(100);

        List<Reply> replies = await ReceiveAsync(stream, 31);
        Assert.InRange(replies.Count(static it => it.Query is not null), 10, 29);
        Assert.InRange(replies.TakeWhile(static it => it.Lock is null).Count(static it => it.Query is not null), 0, 2);
    }

    [SimulatedFact]
    public async Task An_orderly_stop_waits_for_replies_that_a_slow_client_has_not_read()
    {
        await using ClientSite site = await StartAsync();
        IClientStream stream = await SendAsync(site, [.. Enumerable.Repeat(Padding(2_000_000), 4)]);
        await Ambient.Delay(500);

        Task stop = site.Hosts.StopAsync(1);
        await Ambient.Delay(3000);

        Assert.All(await ReceiveAsync(stream, 4), static it => Assert.True(it.Query.IsGranted));
        await stop;
    }

    private static bool TryHold(ConnectionBudget connection, int bytes, BudgetPool reserve = BudgetPool.Small) =>
        Open(connection).TryHoldRequest(bytes, reserve);

    private static CallBudget Open(ConnectionBudget connection) => new(connection);

    private static Task<ClientSite> StartAsync() =>
        ClientSite.StartAsync(static it => it.AddGroup<Notes>("notes").AddLocks("locks"), replicas: 1);

    private static QueryRequest Padding(int length) =>
        new() { Method = "Padding", Arguments = ByteString.CopyFromUtf8($"{{\"Length\":{length}}}") };

    private static async Task<IClientStream> SendAsync(ClientSite site, QueryRequest[] queries)
    {
        IClientStream stream = site.Network!.Connect(site.PortOf(1));
        long clock = (await stream.ReceiveAsync())!.ClockMs;
        var calls = queries.Select(static (it, i) => new Call { Id = (ulong)i, Service = "Group:notes", Query = it });
        await stream.SendAsync(new() { ClockMs = clock, Calls_ = { calls } });
        return stream;
    }

    private static async Task<List<Reply>> ReceiveAsync(IClientStream stream, int count)
    {
        List<Reply> replies = [];
        while (replies.Count < count)
        {
            replies.AddRange((await stream.ReceiveAsync())!.Replies_);
        }

        return replies;
    }
}
