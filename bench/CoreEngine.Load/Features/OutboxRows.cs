using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Cluster;
using CoreEngine.Crypto;
using CoreEngine.Load.Cluster;
using CoreEngine.Model.Signing;
using CoreEngine.Recipes.Outbox;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;

namespace CoreEngine.Load.Features;

/// <summary>Times how fast three replicas deliver a backlog to Kestrel, against plain posts. All share one process.
/// </summary>
/// <remarks>The time ends when the group has recorded the last delivery. It does not include filling the backlog.
/// </remarks>
internal static class OutboxRows
{
    private const int Effects = 20_000;
    private const int EffectsPerCommand = 1_000;
    private const int Rounds = 5;
    private const string Plain = "HttpClient";
    private const string Unsigned = "outbox";
    private const string Signed = "outbox, signed";

    internal static async Task RunAsync(FeatureRun run)
    {
        IPEndPoint address = FreePorts.Addresses(1)[0];
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        _ = builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(address));
        await using WebApplication server = builder.Build();
        server.Run(static call => call.Request.Body.CopyToAsync(Stream.Null));
        await server.StartAsync(run.Stop);

        var endpoint = new Uri($"http://{address}/hook");
        var sink = new HttpEffectSink(endpoint);
        int keys = (int)run.Size;
        Queue<GroupKeys> signers = new(Ed25519Keys.Generate(1, 2, 3));
        await using var unsigned = new LocalCluster();
        await using var signed = new LocalCluster { Configure = options => options with { Keys = signers.Dequeue() } };
        await unsigned.OpenAsync(static () => new Emitter());
        await signed.OpenAsync(static () => new Emitter());

        int callers = int.Min(keys, sink.MaxConcurrency);
        var runner = new Runner<Throughput>(Rounds) { WarmUpRounds = 2 };
        runner.Add(Plain, () => Throughput.OfAsync(() => PostAsync(endpoint, callers, run.Stop)));
        runner.Add(Unsigned, () => DeliverAsync(unsigned, sink, keys, run.Stop));
        runner.Add(Signed, () => DeliverAsync(signed, sink, keys, run.Stop));
        await runner.RunAsync(run.Stop);
        foreach (string name in runner.Names)
        {
            run.Print($"{name,-15} {runner.Of(name, static row => row.Rate).Median,8:N0} a second, "
                + $"{runner.Of(name, static row => row.CpuUs).Median:N0} us of CPU and "
                + $"{runner.Of(name, static row => row.Bytes).Median:N0} B each");
        }

        Print("HTTP delivery / plain posts", Unsigned, Plain, 0.4);
        Print("signed / unsigned", Signed, Unsigned, 0.8);

        void Print(string label, string name, string baseline, double target)
        {
            Series ratio = runner.Ratio(name, baseline, static row => row.Rate);
            run.Print($"{label}: {ratio}; target {target}: {Verdict.Of(ratio.Median >= target)}");
        }
    }

    private static async Task<long> PostAsync(Uri endpoint, int callers, CancellationToken stop)
    {
        using var client = new HttpClient();
        var options = new ParallelOptions { MaxDegreeOfParallelism = callers, CancellationToken = stop };
        await Parallel.ForAsync(0, Effects, options, async (_, _) =>
        {
            using var content = new ByteArrayContent(Emitter.Payload);
            using HttpResponseMessage response = await client.PostAsync(endpoint, content, CancellationToken.None);
            response.EnsureSuccessStatusCode();
        });
        return Effects;
    }

    private static async Task<Throughput> DeliverAsync(
        LocalCluster cluster, HttpEffectSink sink, int keys, CancellationToken stop)
    {
        for (int emitted = 0; emitted < Effects; emitted += EffectsPerCommand)
        {
            CommandResult<long> result =
                await cluster.Leader.As<Emitter>().FillAsync(EffectsPerCommand, keys, stop);
            _ = result.Status == CommandStatus.Applied ? 0 : throw new IOException($"a command failed: {result.Error}");
        }

        return await Throughput.OfAsync(async () =>
        {
            OutboxDispatcher[] all =
                [.. cluster.Groups.Zip(cluster.Engines, (group, engine) => new OutboxDispatcher(engine, group, sink))];
            while (await all[0].GetStatusAsync(stop) is not { IsGranted: true, Value.PendingEffects: 0 })
            {
                await Task.Delay(10, stop);
            }

            await Task.WhenAll(all.Select(static outbox => outbox.DisposeAsync().AsTask()));
            return Effects;
        });
    }
}

[Replicated(Deterministic = true)]
internal sealed partial class Emitter : ReplicatedOutbox
{
    private long _emitted;

    internal static byte[] Payload { get; } = new byte[256];

    [Command]
    public long Fill(int effects, int keys)
    {
        for (int i = 0; i < effects; i++)
        {
            Emit($"customer-{_emitted++ % keys}", Payload);
        }

        return _emitted;
    }
}
