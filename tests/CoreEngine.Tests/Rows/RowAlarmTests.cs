// Goal: each due row gets its alarm once, a row that fails harms no other, and health names it.
// Method: real engines in memory, on virtual time. A hook counts the runs, also those that are rolled back.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Tests.Rows;

public sealed class RowAlarmTests
{
    private readonly List<string> _runs = [];

    [SimulatedFact]
    public async Task Each_row_runs_once_and_not_early_through_a_change_of_leader()
    {
        await using RowCluster cluster = await StartAsync(3);
        uint leader = await cluster.LeaderAsync();
        IGroup<Subscriptions> plans = cluster[(leader % 3) + 1].As<Subscriptions>();
        _ = (await plans.AddAsync("soon", 700, "", 5)).EnsureSuccess();
        _ = (await plans.AddAsync("late", 700, "", 60)).EnsureSuccess();
        _ = (await plans.CancelAsync("SOON1")).EnsureSuccess();
        _ = (await plans.AddAsync("SOON", 1, "", 60)).EnsureSuccess();
        await Ambient.Delay(4900);
        Assert.Empty(_runs);
        await Ambient.Delay(1000);
        Assert.Equal(698, _runs.Count);

        _ = await cluster.RestartAsync(leader, new Subscriptions(_runs.Add));

        // A comparison of the state follows the last command.
        await Ambient.Delay(TimeSpan.FromMinutes(5));
        Assert.Equal(Enumerable.Repeat(1, 1399), (await plans.RunsAsync()).Value!.Values);
        ulong applied = plans.Group.Frontiers.Applied;
        await Ambient.Delay(20_000);
        Assert.Equal((1399, applied), (_runs.Count, plans.Group.Frontiers.Applied));
        cluster.AssertHealthy();
    }

    [SimulatedTheory]
    [InlineData("throws", "The card has expired")]
    [InlineData("stays", "must move the due time")]
    [InlineData("unreadable", "No calendar")]
    public async Task A_row_that_fails_backs_off_alone_and_is_named(string mode, string cause)
    {
        await using RowCluster cluster = await StartAsync(1);
        IGroup<Subscriptions> plans = cluster[1].As<Subscriptions>();
        ulong index = (await plans.AddAsync("bad", 1, mode, 0)).Receipt.Coordinate.Index;
        await Ambient.Delay(40_000);
        Assert.InRange(plans.Group.Frontiers.Applied - index, 8UL, 20UL);
        Assert.Matches($"'Renew'.*'Plans'.*'bad0'.*{cause}", $"{Assert.Single(plans.Group.Problems)}");

        _ = (await plans.AddAsync("good", 1, "", 0)).EnsureSuccess();
        await Ambient.Delay(100);
        Assert.Contains("good0", _runs);
        Assert.Equal(0, (await plans.RunsAsync()).Value!["bad0"]);
        _ = (await plans.MendAsync("bad0")).EnsureSuccess();
        await Ambient.Delay(1200);
        cluster.AssertHealthy();
    }

    [SimulatedFact]
    public async Task Thousands_of_failing_rows_neither_flood_the_log_nor_hold_up_others()
    {
        await using RowCluster cluster = await StartAsync(1);
        IGroup<Subscriptions> plans = cluster[1].As<Subscriptions>();
        _ = (await plans.AddAsync("bad", 5000, "throws", 0)).EnsureSuccess();
        _ = (await plans.AddAsync("good", 2000, "", 0.001)).EnsureSuccess();
        await Ambient.Delay(2000);
        Assert.Equal(2000, _runs.Count(static it => it[0] == 'g'));

        ulong index = plans.Group.Frontiers.Applied;
        await Ambient.Delay(20_000);
        Assert.InRange(plans.Group.Frontiers.Applied - index, 100UL, 1100UL);
        Assert.Matches("^.{1,100}fails for 5000 rows.{1,400}$", $"{Assert.Single(plans.Group.Problems)}");
        _ = (await plans.MendAsync("bad4999")).EnsureSuccess();
        await Ambient.Delay(2000);
        Assert.Equal(1, (await plans.RunsAsync()).Value!["bad4999"]);
    }

    [SimulatedFact]
    public async Task A_row_catches_up_at_once_but_one_that_is_always_due_is_paced()
    {
        await using RowCluster cluster = await StartAsync(1);
        IGroup<Subscriptions> plans = cluster[1].As<Subscriptions>();
        _ = (await plans.AddAsync("behind", 1, "daily", -299.5 * 86_400)).EnsureSuccess();
        _ = (await plans.AddAsync("busy", 1, "always", 0)).EnsureSuccess();
        await Ambient.Delay(4000);

        Dictionary<string, int> runs = (await plans.RunsAsync()).Value!;
        Assert.Equal(300, runs["behind0"]);
        Assert.InRange(runs["busy0"], 50, 170);
        cluster.AssertHealthy();
    }

    [SimulatedTheory]
    [InlineData("works", 300, 300, null)]
    [InlineData("idles", 8, 20, "changes nothing")]
    [InlineData("throws", 8, 20, "still due.*The chore is odd")]
    [InlineData("grows", 5300, 5330, "has run over")]
    public async Task An_alarm_of_the_class_repeats_while_its_transactions_change_something(
        string mode, int runsMin, int runsMax, string? problem)
    {
        await using RowCluster cluster = await StartAsync(1);
        IGroup<Subscriptions> plans = cluster[1].As<Subscriptions>();
        _ = (await plans.AddChoresAsync(300, mode)).EnsureSuccess();
        for (int at = 0; at < 300; at++)
        {
            _ = (await plans.AddAsync("other", 1, "", 1e6 + at)).EnsureSuccess();
            await Ambient.Delay(at < 200 ? 20 : 500);
        }

        Assert.InRange(_runs.Count, runsMin, runsMax);
        Assert.Matches(problem ?? "^$", string.Concat(plans.Group.Problems));
    }

    [SimulatedFact]
    public async Task A_feed_shows_only_the_alarms_that_ran()
    {
        await using RowCluster cluster = await StartAsync(1);
        IGroup<Subscriptions> plans = cluster[1].As<Subscriptions>();
        _ = (await plans.AddAsync("due", 1, "", 0)).EnsureSuccess();
        _ = (await plans.AddAsync("late", 1, "", 1e6)).EnsureSuccess();
        await Ambient.Delay(1000);

        // As if another command had overtaken each of them.
        foreach (string id in (string[])["due0", "late0", "gone"])
        {
            _ = await plans.InvokeCommandAsync(Subscriptions.Methods.Renew, new(id), null, null, default);
        }

        _ = await plans.InvokeCommandAsync(Subscriptions.Methods.Work, default, null, null, default);

        List<FeedItem> items = await plans.Group.ReadFeedAsync(default, follow: false).ToListAsync();
        Assert.Equal(3, items.Count);
        Assert.Contains(items, static it => Subscriptions.Methods.Renew.TryRead(it.Command.Span, out _));
        cluster.AssertHealthy();
    }

    private Task<RowCluster> StartAsync(int replicas) =>
        RowCluster.StartAsync(() => new Subscriptions(_runs.Add), replicas);
}
