using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Channels;
using System.Threading.Tasks;
using CoreEngine.Simulation;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace CoreEngine.Hosting.Tests;

/// <summary>Goal: an application's test finds its own faults under a seed, and can replay them.</summary>
[Trait("Time", "Virtual")]
public sealed class HostSimulationTests
{
    private static readonly HostSimulation Tallies = new()
    {
        Configure = static builder => builder.Services.AddCoreEngine(builder.Configuration).AddGroup<Tally>("tally"),
        Test = static _ => Task.CompletedTask,
        Seeds = 1,
    };

    [Fact]
    public async Task A_sound_service_passes_and_the_same_seeds_give_the_same_report()
    {
        HostSimulation simulation = Tallies with { Test = static hosts => CountAsync(hosts, retriesBlindly: false) };
        SimulationReport report = await simulation.RunAsync();

        Assert.True(report.IsSound, $"{report}");
        Assert.True(report is { Seeds: 1, Faults: > 3, Acknowledged: > 100 }, $"{report}");
        Assert.True(report.Operations > report.Acknowledged, $"{report}");
        Assert.Equal(report, await simulation.RunAsync());
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_retry_without_a_key_is_found_and_its_seed_fails_alone_in_the_same_way()
    {
        HostSimulation simulation =
            Tallies with { Test = static hosts => CountAsync(hosts, retriesBlindly: true), Seeds = 50 };
        SimulationReport report = await simulation.RunAsync();
        Assert.Contains("was counted twice", report.Failure, StringComparison.Ordinal);
        Assert.Matches(@"\d s: .* replica \d", report.Failure);

        SimulationReport alone = await (simulation with { FirstSeed = report.FailedSeed!.Value, Seeds = 1 }).RunAsync();
        Assert.Equal(report.Failure, alone.Failure);
    }

    [Fact]
    public async Task Background_services_run_on_virtual_time()
    {
        List<DateTimeOffset> ticks = [];
        SimulationReport report = await (Tallies with
        {
            Configure = builder =>
            {
                Tallies.Configure(builder);
                builder.Services.AddHostedService(all => new Ticker(all.GetRequiredService<TimeProvider>(), ticks));
            },
            Test = static hosts => Task.Delay(TimeSpan.FromMinutes(2.5), hosts.Time),
        }).RunAsync();

        Assert.True(report.IsSound, $"{report}");
        Assert.Equal(6, ticks.Count);
    }

    [Fact]
    public async Task A_timer_on_the_systems_clock_fails_the_seed_and_names_the_remedy()
    {
        SimulationReport report = await (Tallies with { Test = AwaitSystemTimerAsync }).RunAsync();

        Assert.Equal(1UL, report.FailedSeed);
        Assert.Contains("TimeProvider", report.Failure, StringComparison.Ordinal);

        // A later step starts the timer. One that fired before the await would resume nothing on another thread.
        static async Task AwaitSystemTimerAsync(SimulatedHosts hosts)
        {
            var fired = new TaskCompletionSource();
            using var timer = new Timer(_ => fired.SetResult());
            using ITimer start = hosts.Time.CreateTimer(
                _ => timer.Change(0, Timeout.Infinite), null, TimeSpan.FromSeconds(1), Timeout.InfiniteTimeSpan);
            await fired.Task;
        }
    }

    [Fact]
    public async Task Hosts_without_an_engine_fail_the_seed_and_name_the_remedy()
    {
        SimulationReport report = await (Tallies with { Configure = static _ => { } }).RunAsync();

        Assert.Contains("AddCoreEngine", report.Failure, StringComparison.Ordinal);
    }

    /// <summary>Each order is to be counted once. A client that gets no answer leaves it to the next one.</summary>
    private static Task CountAsync(SimulatedHosts hosts, bool retriesBlindly)
    {
        Queue<long> unanswered = [];
        long orders = 0;
        return hosts.RunWithFaultsAsync(async (services, token) =>
        {
            long order = unanswered.TryDequeue(out long earlier) ? earlier : ++orders;
            IGroup<Tally> tally = services.GetRequiredService<IGroup<Tally>>();
            var key = new IdempotencyKey(1, (ulong)order, TimeSpan.FromHours(1));
            CommandResult<Total> result = retriesBlindly
                ? await tally.ProposeAsync(new Add($"{order}"), CancellationToken.None)
                : await tally.ProposeAsync(new Add($"{order}"), key, CancellationToken.None);
            if (result.Status != CommandStatus.Applied)
            {
                unanswered.Enqueue(order);
                return false;
            }

            return result.Reply.Value == 1 ? true : throw new InvalidOperationException($"{order} was counted twice");
        });
    }

    /// <summary>Passes each minute through a channel, which resumes its reader on the pool's shared queue.</summary>
    private sealed class Ticker(TimeProvider time, List<DateTimeOffset> ticks) : BackgroundService
    {
        private readonly Channel<DateTimeOffset> _due = Channel.CreateBounded<DateTimeOffset>(1);

        protected override async Task ExecuteAsync(CancellationToken stoppingToken)
        {
            TimeSpan minute = TimeSpan.FromMinutes(1);
            await using ITimer timer =
                time.CreateTimer(_ => _due.Writer.TryWrite(time.GetUtcNow()), null, minute, minute);
            while (true)
            {
                DateTimeOffset tick = await _due.Reader.ReadAsync(stoppingToken);
                await Task.Yield();
                ticks.Add(tick);
            }
        }
    }
}
