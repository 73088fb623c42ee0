using System;
using System.Collections.Generic;
using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Clients;
using CoreEngine.Hosting;
using CoreEngine.Load.Features;
using CoreEngine.Web;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;

namespace CoreEngine.Load.Clients;

/// <summary>A round of keyed writes. The times are measured only for a single caller.</summary>
/// <param name="PauseMs">The longest time between two applied writes.</param>
/// <param name="Failed">Writes that were refused, or whose outcome is unknown.</param>
internal sealed record Writes(double Rate, double MedianUs, double PauseMs, long Failed);

/// <summary>A host of the measured application, as a replica or as a client.</summary>
internal sealed class Instance(IHost host) : IAsyncDisposable
{
    private static readonly TimeSpan Retention = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);
    private static readonly string[] Items = [.. Enumerable.Range(0, 1000).Select(static i => $"item-{i}")];

    private readonly IGroup<Totals> _totals = host.Services.GetRequiredService<IGroup<Totals>>();

    /// <summary>For a client, the ID of the replica that it first used.</summary>
    internal string? Replica { get; private init; }

    internal IDistributedCache Cache => host.Services.GetRequiredService<IDistributedCache>();

    public async ValueTask DisposeAsync()
    {
        await host.StopAsync();
        await ((IAsyncDisposable)host).DisposeAsync();
    }

    /// <summary>The process of an instance. It answers each line of its input with a line of JSON.</summary>
    internal static Command Create()
    {
        var settings = new Argument<string[]>("settings");
        var command = new Command("clients-instance") { settings };
        command.Hidden = true;
        command.SetAction((parsed, _) => ServeAsync(parsed.GetRequiredValue(settings)));
        return command;
    }

    /// <summary>Completes once the host is healthy.</summary>
    internal static async Task<Instance> StartAsync(string[] settings)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddCommandLine(settings);
        builder.Services.AddCoreEngine(builder.Configuration).AllowClients()
            .AddGroup<Totals>("totals").AddDistributedCache();
        IHost host = builder.Build();
        await host.StartAsync();
        for (long start = Stopwatch.GetTimestamp(); ; await Task.Delay(20))
        {
            HealthReport health = await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync();
            HealthReportEntry ready = health.Entries["coreengine-ready"];
            if (ready.Status == HealthStatus.Healthy)
            {
                return new(host) { Replica = $"{ready.Data.GetValueOrDefault("replica")}" };
            }

            if (Stopwatch.GetElapsedTime(start) > Patience)
            {
                throw new IOException($"an instance is not healthy: {ready.Description}");
            }
        }
    }

    /// <summary>After a failed write, a caller continues past the end of the round until one is applied.</summary>
    internal async Task<Writes> WriteAsync(int callers, double seconds)
    {
        List<double> gaps = [];
        long failed = 0;
        Throughput all = await Throughput.OfAsync(() => OverheadRows.RoundAsync(callers, seconds, CallAsync));
        var times = new Series(gaps.DefaultIfEmpty());
        return new(all.Rate, times.Median, times.Max / 1000, failed);

        async Task<long> CallAsync(CancellationToken stop)
        {
            (string caller, long applied, long last) = ($"{Guid.NewGuid():N}", 0, Stopwatch.GetTimestamp());
            for (bool isApplied = true; !stop.IsCancellationRequested || !isApplied;)
            {
                var key = IdempotencyKey.Of($"{caller}-{applied}", Retention);
                CommandResult<long> result =
                    await _totals.AddAsync(Items[applied % Items.Length], 1, key, CancellationToken.None);
                isApplied = result.Status == CommandStatus.Applied;
                if (!isApplied)
                {
                    _ = Stopwatch.GetElapsedTime(last) < Patience
                        ? Interlocked.Increment(ref failed)
                        : throw new IOException($"no write is applied: {result}");
                    continue;
                }

                long now = Stopwatch.GetTimestamp();
                if (callers == 1)
                {
                    gaps.Add(Stopwatch.GetElapsedTime(last, now).TotalMicroseconds);
                }

                (applied, last) = (applied + 1, now);
            }

            return applied;
        }
    }

    private static async Task ServeAsync(string[] settings)
    {
        await using Instance own = await StartAsync(settings);
        List<Instance> more = [];
        while (await Console.In.ReadLineAsync() is { } line)
        {
            object reply = line.Split(' ') switch
            {
                ["leads"] => own._totals.Group.Status.Role == "Leader",
                ["write", var callers, var ms] => await own.WriteAsync(Number(callers), Number(ms) / 1000.0),
                ["hosts", var count] => await ResizeAsync(Number(count)),
                _ => throw new IOException($"unknown request: {line}"),
            };
            Console.WriteLine(JsonSerializer.Serialize(reply));
        }

        static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);

        async Task<int> ResizeAsync(int count)
        {
            await Task.WhenAll(more.Select(static it => it.DisposeAsync().AsTask()));
            more = [.. await Task.WhenAll(Enumerable.Range(0, count).Select(_ => StartAsync(settings)))];
            return more.Count;
        }
    }
}
