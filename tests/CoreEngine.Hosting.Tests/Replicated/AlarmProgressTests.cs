using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Generated;
using CoreEngine.Recipes.Outbox;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Hosting.Tests.Replicated;

/// <summary>Goal: with one due time, an alarm that gets somewhere runs at full speed, and any other backs off and is
/// named. Method: each way to work off a backlog, or to fail to, in virtual time.</summary>
public sealed class AlarmProgressTests
{
    [SimulatedTheory]
    [InlineData("remove", 100, 1, false)]
    [InlineData("remove", 6000, 1, false)]
    [InlineData("remove", 20_000, 500, false)]
    [InlineData("remove", 5000, 100, true)]
    [InlineData("renew", 100, 1, false)]
    [InlineData("renew", 5000, 100, false)]
    public async Task A_backlog_with_one_due_time_is_worked_off_at_once(string mode, int items, int step, bool hotStuff)
    {
        await using var cluster = new HostCluster(hotStuff ? 4 : 1, static it => it.AddGroup<Renewals>("renewals"));
        await (hotStuff ? cluster.PrepareHotStuffAsync("renewals") : Task.CompletedTask);
        await cluster.StartAllAsync();
        IGroup<Renewals> renewals = cluster.Group<Renewals>();
        _ = (await renewals.BeginAsync(mode, items, step)).EnsureSuccess();
        await Ambient.Delay(items / step > 1000 ? 60_000 : 8000);

        Assert.Equal(0, (await renewals.LeftAsync()).Value);
        Assert.Empty(renewals.Group.Problems);
    }

    [SimulatedTheory]
    [InlineData("idle", 5000, 30, "changes nothing")]
    [InlineData("count", 1, 30, "without shrinking")]
    [InlineData("oscillate", 1, 40, "without shrinking")]
    [InlineData("reject", 1, 30, "still due.*No funds")]
    [InlineData("remove and reject", 5000, 30, "No funds")]
    [InlineData("move and reject", 5000, 30, "moved all the same.*No funds")]
    [InlineData("remove and reject", 1, 1, "moved all the same.*No funds")]
    public async Task An_alarm_that_gets_nowhere_backs_off_and_is_named_beside_other_commands(
        string mode, int items, int runsMax, string problem)
    {
        await using var cluster = new HostCluster(1, static it => it.AddGroup<Renewals>("renewals"));
        await cluster.StartAllAsync();
        IGroup<Renewals> renewals = cluster.Group<Renewals>();
        _ = (await renewals.BeginAsync(mode, items, 1)).EnsureSuccess();
        for (int i = 0; i < 300; i++)
        {
            _ = (await renewals.TouchAsync()).EnsureSuccess();
            await Ambient.Delay(20);
        }

        Assert.Matches($"alarm 'Renew' .*{problem}", (await cluster.CheckAsync(1, "ready")).Description);
        await Ambient.Delay(30_000);
        Assert.InRange(renewals.Machine.Runs, 1, runsMax);

        _ = (await renewals.BeginAsync("remove", 100, 1)).EnsureSuccess();
        await UntilAsync(async () => (await renewals.LeftAsync()).Value == 0);
        await cluster.UntilAsync(1, "ready", HealthStatus.Healthy);
    }

    [SimulatedFact]
    public async Task A_rejection_that_cleared_the_due_time_is_named_for_ten_minutes()
    {
        await using var cluster = new HostCluster(1, static it => it.AddGroup<Renewals>("renewals"));
        await cluster.StartAllAsync();
        IGroup<Renewals> renewals = cluster.Group<Renewals>();
        _ = (await renewals.BeginAsync("remove and reject", 1, 1)).EnsureSuccess();

        await Ambient.Delay(TimeSpan.FromMinutes(9));
        Assert.Single(renewals.Group.Problems);
        await Ambient.Delay(TimeSpan.FromMinutes(2));
        Assert.Empty(renewals.Group.Problems);
    }

    [Theory]
    [InlineData("DELETE FROM jobs WHERE id = (SELECT min(id) FROM jobs)", true)]
    [InlineData("UPDATE jobs SET done = 1 WHERE id = (SELECT min(id) FROM jobs WHERE NOT done)", true)]
    [InlineData("DELETE FROM jobs WHERE id < 0", false)]
    public async Task A_database_makes_progress_by_writing_rows(string sql, bool ends)
    {
        await using var cluster = new HostCluster(1, static it => it.AddGroup<Jobs>("jobs"));
        await cluster.StartAllAsync();
        IGroup<Jobs> jobs = cluster.Group<Jobs>();
        _ = (await jobs.BeginAsync(sql)).EnsureSuccess();

        await UntilAsync(async () => (await jobs.LeftAsync()).Value == 0 || IsNamed());
        Assert.Equal((ends ? 0 : 100, !ends), ((await jobs.LeftAsync()).Value, IsNamed()));

        bool IsNamed() => jobs.Group.Problems.Any(static it => $"{it}".Contains("'Work'", StringComparison.Ordinal));
    }

    [SimulatedFact]
    public async Task An_alarm_that_emits_beyond_the_backlog_loses_no_effect_and_then_waits_for_space()
    {
        await using var cluster = new HostCluster(1, static it => it.AddGroup<Reminders>("reminders"));
        await cluster.StartAllAsync();
        IGroup<Reminders> reminders = cluster.Group<Reminders>();
        _ = (await reminders.BeginAsync()).EnsureSuccess();
        await Ambient.Delay(10_000);

        Assert.Equal(5, (await reminders.LeftAsync()).Value);
        Assert.Matches("alarm 'Remind' .*BacklogFull", (await cluster.CheckAsync(1, "ready")).Description);
    }
}

[Replicated(Deterministic = true)]
internal sealed partial class Renewals
{
    private readonly List<DateTimeOffset> _dues = [];
    private readonly List<int> _history = [];
    private DateTimeOffset _begun;
    private string _mode = "";
    private int _step;
    private int _touches;

#pragma warning disable CE1007, CE1009 // The mistakes under test.
    [NotStored]
    internal int Runs { get; private set; }

    private DateTimeOffset? Next => _dues.Count == 0 ? null : _mode == "renew" ? _dues.Min() : _dues[^1];

    [Command]
    public void Begin(string mode, int items, int step, CommandContext context)
    {
        (_mode, _step, _begun) = (mode, step, context.Time);
        _dues.Clear();
        _dues.AddRange(Enumerable.Repeat(context.Time, items));
    }

    [Command]
    public void Touch() => _touches++;

    [Query]
    public int Left() => _dues.Count(it => it <= _begun);

    /// <summary>Works from the end of the list, which a look at its start does not see.</summary>
    [Alarm(nameof(Next))]
    private void Renew()
    {
        Runs++;
        switch (_mode)
        {
            case "remove" or "remove and reject":
                _dues.RemoveRange(_dues.Count - _step, _step);
                break;
            case "renew":
                int end = _dues.LastIndexOf(_begun);
                Enumerable.Range(0, _step).ToList().ForEach(i => _dues[end - i] = _begun.AddDays(30));
                break;
            case "move and reject":
                _dues[^1] = _dues[^1].AddTicks(1);
                break;
            case "oscillate" when _history.Count > 2:
                _history.Clear();
                break;
            case "count" or "oscillate":
                _history.Add(0);
                break;
        }

        if (_mode.EndsWith("reject", StringComparison.Ordinal))
        {
            throw new CommandRejectedException("No funds.");
        }
    }
#pragma warning restore CE1007, CE1009
}

[Replicated]
internal sealed partial class Jobs(EngineOptions options)
    : ReplicatedDatabase(() => new SqliteConnection($"Data Source={Path.Combine(options.Directory, "jobs.db")}"))
{
    protected override string Schema => "CREATE TABLE jobs (id INTEGER PRIMARY KEY, done INTEGER, step TEXT)";

    private DateTimeOffset? Next => Left() > 0 ? DateTimeOffset.UnixEpoch : null;

    [Command]
    public void Begin(string step)
    {
        for (int id = 0; id < 100; id++)
        {
            _ = Execute("INSERT INTO jobs VALUES ($1, 0, $2)", id, step);
        }
    }

    [Query]
    public int Left() => Query("SELECT count(*) FROM jobs WHERE NOT done", static row => row.GetInt32(0))[0];

    [Alarm(nameof(Next))]
    private void Work() => Execute(Query("SELECT step FROM jobs LIMIT 1", static row => row.GetString(0))[0]);
}

[Replicated(Deterministic = true)]
internal sealed partial class Reminders() : ReplicatedOutbox(new() { MaxEffects = 10, HeadroomEffects = 1 })
{
    private int _left;

    private DateTimeOffset? Next => _left > 0 ? DateTimeOffset.UnixEpoch : null;

    [Command]
    public void Begin() => _left = 20;

    [Query]
    public int Left() => _left;

    [Alarm(nameof(Next))]
    private void Remind()
    {
        for (int i = 0; i < 15; i++, _left--)
        {
            Emit("key", "reminder");
        }
    }
}
