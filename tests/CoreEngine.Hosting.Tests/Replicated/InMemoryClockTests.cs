using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Generated;
using CoreEngine.Recipes.Outbox;
using Microsoft.AspNetCore.Mvc.Testing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace CoreEngine.Hosting.Tests.Replicated;

// What an application's unit test does: move the time, run the alarms, and read the effects.
public sealed partial class InMemoryClockTests
{
    private static readonly DateTimeOffset Start = new(2001, 1, 1, 0, 0, 0, TimeSpan.Zero);

    [Fact]
    public async Task Alarms_of_rows_and_of_the_class_run_in_order_at_their_own_times()
    {
        await using var clock = new InMemoryClock(Start);
        IGroup<Plans> plans = await clock.OpenAsync(new Plans());
        Assert.Equal(Start, (await plans.SubscribeAsync("ten", 10)).Reply);
        _ = (await plans.SubscribeAsync("seven", 7)).EnsureSuccess();
        _ = (await plans.RemindAsync(12, 2)).EnsureSuccess();

        await clock.AdvanceAsync(TimeSpan.FromDays(20));
        Assert.Equal(["seven 7", "ten 10", "note 12", "note 12", "seven 14", "ten 20"], EffectsOf(plans));
        await clock.AdvanceAsync(TimeSpan.FromHours(1));
        Assert.Equal(Start.AddDays(20).AddHours(1), (await plans.SubscribeAsync("late", 1)).Reply);
        Assert.Equal(6, EffectsOf(plans).Length);
    }

    [Fact]
    public async Task A_failing_alarm_is_rolled_back_named_and_tried_again_while_the_others_run()
    {
        await using var clock = new InMemoryClock(Start);
        IGroup<Plans> plans = await clock.OpenAsync(new Plans());
        foreach ((string name, int days) in new[] { ("broken", 1), ("stuck", 0), ("sound", 2) })
        {
            _ = (await plans.SubscribeAsync(name, days)).EnsureSuccess();
        }

        InvalidOperationException error =
            await Assert.ThrowsAsync<InvalidOperationException>(() => clock.AdvanceAsync(TimeSpan.FromDays(4)));
        Assert.Contains("'Charge' for the row 'broken': No card.", error.Message, StringComparison.Ordinal);
        Assert.Contains("'stuck': Its method must move", error.Message, StringComparison.Ordinal);
        Assert.Equal(["sound 2", "sound 4"], EffectsOf(plans));
        Assert.Equal(Start.AddDays(4), clock.GetUtcNow());
        error = await Assert.ThrowsAsync<InvalidOperationException>(() => clock.AdvanceAsync(TimeSpan.Zero));
        Assert.Contains("'broken'", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_deterministic_class_and_a_step_back_are_refused()
    {
        await using var clock = new InMemoryClock(Start);
        _ = await Assert.ThrowsAsync<ArgumentException>("machine", () => clock.OpenAsync(new Logged()));
        _ = await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => clock.AdvanceAsync(TimeSpan.FromTicks(-1)));
    }

    [Fact]
    public async Task A_web_application_follows_a_registered_test_clock()
    {
        await using var clock = new InMemoryClock(Start);
        await using var factory = new WebApplicationFactory<Program>();
        WebApplicationFactory<Program> app = factory.WithWebHostBuilder(web => web
            .UseInMemoryCoreEngine()
            .ConfigureServices(services => services.AddSingleton<TimeProvider>(clock)
                .Select(static it => it.ImplementationInstance).OfType<CoreEngineBuilder>().Single()
                .AddGroup<Plans>("plans")));
        IGroup<Plans> plans = app.Services.GetRequiredService<IGroup<Plans>>();
        _ = (await plans.SubscribeAsync("ann", 30)).EnsureSuccess();
        await clock.AdvanceAsync(TimeSpan.FromDays(61));
        Assert.Equal(["ann 30", "ann 60"], EffectsOf(plans));
    }

    [Fact]
    public async Task A_host_follows_any_other_time_provider_in_the_background()
    {
        var clock = new SetClock();
        using IHost host = await StartAsync(clock);
        IGroup<Plans> plans = host.Services.GetRequiredService<IGroup<Plans>>();
        Assert.Equal(Start, (await plans.SubscribeAsync("ann", 30)).Reply);
        clock.Set(30);
        await UntilAsync(() => EffectsOf(plans) is ["ann 30"]);
        for (int count = 2; count <= 3; count++)
        {
            _ = (await plans.RemindAsync(0, 1)).EnsureSuccess();
            await UntilAsync(() => EffectsOf(plans).Length == count);
        }

        await host.StopAsync();
    }

    private static async Task<IHost> StartAsync(TimeProvider clock)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        _ = builder.Services.AddSingleton(clock).UseInMemoryCoreEngine().AddCoreEngine(builder.Configuration)
            .AddGroup<Plans>("plans");
        IHost host = builder.Build();
        await host.StartAsync();
        return host;
    }

    private static string[] EffectsOf(IGroup<Plans> plans) =>
        [.. plans.Machine.GetEmittedEffects().Select(static it => $"{it.Key} {it.Text}")];

    internal sealed record Plan(DateTimeOffset? Next, int Days);

    /// <summary>Each alarm emits the day on which it runs.</summary>
    [Replicated]
    internal sealed partial class Plans : ReplicatedOutbox
    {
        private readonly Table<string, Plan> _plans = [];
        private DateTimeOffset? _noteAt;
        private int _notes;

        [Command]
        public DateTimeOffset Subscribe(string name, int days, CommandContext context)
        {
            _plans[name] = new(context.Time.AddDays(days), days);
            return context.Time;
        }

        [Command]
        public void Remind(int days, int notes, CommandContext context) =>
            (_noteAt, _notes) = (context.Time.AddDays(days), notes);

        [Alarm(nameof(Plan.Next), Table = nameof(_plans))]
        private void Charge(string name, Plan plan, CommandContext context)
        {
            Emit(name, $"{(context.Time - Start).TotalDays}");
            _plans[name] = name == "broken"
                ? throw new InvalidOperationException("No card.")
                : plan with { Next = plan.Next!.Value.AddDays(plan.Days) };
        }

        [Alarm(nameof(_noteAt))]
        private void Note(CommandContext context)
        {
            Emit("note", $"{(context.Time - Start).TotalDays}");
            _noteAt = --_notes > 0 ? _noteAt : null;
        }
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Logged
    {
        private int _count;

        [Command]
        public int Add() => ++_count;
    }

    private sealed class SetClock : TimeProvider
    {
        private int _days;

        public override DateTimeOffset GetUtcNow() => Start.AddDays(Volatile.Read(ref _days));

        internal void Set(int days) => Volatile.Write(ref _days, days);
    }
}
