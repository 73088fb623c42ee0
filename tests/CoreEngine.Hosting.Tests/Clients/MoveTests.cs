using System;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Threading.Tasks;
using CoreEngine.Clients.Calling;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using Xunit;
using static CoreEngine.Hosting.Tests.Clients.ScriptedReplicas;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>Goal: a client moves when that helps its calls, and otherwise stays. Method: scripted replicas.</summary>
public sealed class MoveTests
{
    [SimulatedTheory]
    [InlineData("leaves unanswered")]
    [InlineData("declines")]
    public async Task A_client_leaves_each_replica_that_shows_signs_of_life_but_its_calls(string trouble)
    {
        using var site = new ScriptedReplicas();
        await site.StartAsync();
        for (int round = 0; round < 4; round++)
        {
            (uint bad, long start) = (site.Current, Ambient.TickCount);
            site.Serve = (replica, _) => replica != bad ? AnswerAsync(1)
                : trouble is "declines" ? Task.FromResult(new Reply { Declined = "it is busy" })
                : AnswerAsync(60_000);

            Assert.NotNull((await site.CallAsync("Total")).Reply);

            Assert.NotEqual(bad, site.Current);
            Assert.InRange(Ambient.TickCount - start, 1500, 3500);
        }
    }

    [SimulatedTheory]
    [InlineData(true, 1)]
    [InlineData(false, 0)]
    public async Task A_call_that_is_long_everywhere_causes_one_move_and_gets_its_replies(bool mayRepeat, int repeats)
    {
        using var site = new ScriptedReplicas { Serve = static (_, _) => AnswerAsync(20_000) };
        await site.StartAsync();

        for (int round = 0; round < 10; round++)
        {
            Assert.NotNull((await site.CallAsync("Report", mayRepeat)).Reply);
        }

        Assert.Equal((2, 10 + repeats), (site.Connections, site.Calls.Count));
        Assert.Null(site.Link.Problem);
    }

    [SimulatedFact]
    public async Task A_replica_that_works_through_a_queue_keeps_its_client()
    {
        using var site = new ScriptedReplicas();
        site.Serve = (_, _) => AnswerAsync(site.Calls.Count * 400);
        await site.StartAsync();

        _ = await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => site.CallAsync("Total")));

        Assert.Equal((1, 20), (site.Connections, site.Calls.Count));
    }

    [SimulatedFact]
    public async Task The_only_replica_keeps_a_long_call_and_is_named_as_the_problem()
    {
        using var site = new ScriptedReplicas(1) { Serve = static (_, _) => AnswerAsync(8000) };
        await site.StartAsync();

        Task<Answer> call = site.CallAsync("Report");
        await Ambient.Delay(5000);

        Assert.Contains("does not answer the calls of Group:a", site.Link.Problem, StringComparison.Ordinal);
        Assert.NotNull((await call).Reply);
        _ = Assert.Single(site.Calls);
    }

    [SimulatedFact]
    public async Task A_problem_that_all_replicas_have_does_not_delay_the_move_for_a_new_one()
    {
        uint cutOff = 0;
        using var site = new ScriptedReplicas();
        site.Problem = (replica, service) => service == Services[1] || replica == cutOff ? "NoQuorum" : "";
        await site.StartAsync();
        await Ambient.Delay(30_000);
        for (int before = site.Connections; site.Connections == before;)
        {
            await Ambient.Delay(50);
        }

        await Ambient.Delay(100);
        cutOff = site.Current;
        _ = await site.CallAsync("Total");
        await Ambient.Delay(1500);

        Assert.NotEqual(cutOff, site.Current);
    }

    [SimulatedFact]
    public async Task The_first_write_after_a_pause_goes_to_a_new_connection()
    {
        using var site = new ScriptedReplicas();
        await site.StartAsync();
        await Ambient.Delay(5100);

        site.Pause(TimeSpan.FromSeconds(20));
        Task<Answer> write = site.CallAsync("Add", mayRepeat: false);

        Assert.Equal(TimeSpan.Zero, site.Link.Downtime);
        Assert.NotNull((await write).Reply);
        _ = Assert.Single(site.Calls);
    }

    [SimulatedFact]
    public async Task A_replica_has_its_whole_time_to_answer_after_a_slow_lookup()
    {
        using var site = new ScriptedReplicas(1) { LookupMs = 4500, GreetingMs = 4000 };

        await site.StartAsync().Within(TimeSpan.FromSeconds(9));

        Assert.Equal(1, site.Connections);
    }

    [SimulatedFact]
    public async Task A_slow_or_failing_name_server_is_blamed_and_the_last_address_is_used()
    {
        (int delayMs, string? address) = (5050, "127.0.0.1");
        var names = new HostNames(async _ =>
        {
            await Ambient.Delay(delayMs);
            return address is null ? throw new SocketException((int)SocketError.TryAgain) : [IPAddress.Parse(address)];
        });

        var error = await Assert.ThrowsAsync<IOException>(() => names.ResolveAsync("node1", default));
        Assert.Equal("the name server has not answered for 'node1'", error.Message);
        Assert.Equal(("127.0.0.1", null), await ResolveAsync());

        address = "127.0.0.2";
        long start = Ambient.TickCount;
        Assert.Equal(("127.0.0.1", error.Message), await ResolveAsync());
        Assert.InRange(Ambient.TickCount - start, 0, 600);

        await Ambient.Delay(delayMs);
        (delayMs, address) = (1, null);
        (string known, string? problem) = await ResolveAsync();
        Assert.Equal("127.0.0.2", known);
        Assert.StartsWith("the name 'node1' cannot be resolved", problem, StringComparison.Ordinal);

        address = "127.0.0.3";
        Assert.Equal((address, null), await ResolveAsync());

        async Task<(string, string?)> ResolveAsync()
        {
            (IPAddress[] all, string? cause) = await names.ResolveAsync("node1", default);
            return ($"{all.Single()}", cause);
        }
    }
}
