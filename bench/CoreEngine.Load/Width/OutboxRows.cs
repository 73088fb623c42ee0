using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net.Http;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Load.Cluster;
using CoreEngine.Model.Signing;
using CoreEngine.Recipes.Outbox;
using Microsoft.AspNetCore.Builder;

namespace CoreEngine.Load.Width;

/// <summary>How fast three replicas deliver a backlog to Kestrel, against plain posts. All share one process.</summary>
/// <remarks>The time ends when the group has recorded the last delivery. It does not include filling the backlog.
/// </remarks>
internal static class OutboxRows
{
    private const int EffectsPerCommand = 1_000;

    internal static byte[] Payload { get; } = new byte[256];

    internal static IEnumerable<WidthRow> All =>
    [
        new("outbox/embedded/9k-effects", Figure.Rate, stage => AgainstPostsAsync(stage, 9000, 1000), 0.4),
        new("outbox/embedded/90k-effects", Figure.Rate, stage => AgainstPostsAsync(stage, 90_000, 1000), 0.4),
        new("outbox/embedded/9k-effects-4-keys", Figure.Rate, stage => AgainstPostsAsync(stage, 9000, 4)),
        new("outbox/embedded/9k-effects-signed", Figure.Rate, SignedAsync, 0.8),
        new("outbox/embedded/emit", Figure.Cpu, EmitAsync),
    ];

    private static Task<Uri> EndpointAsync(Stage stage) => stage.OnceAsync("sink", async () =>
    {
        WebApplication server = stage.Own(WebHosts.CreateBuilder().Build());
        server.Run(static call => call.Request.Body.CopyToAsync(Stream.Null));
        await server.StartAsync(stage.Stop);
        return new Uri($"{server.Urls.First()}/hook");
    });

    private static async Task<Side[]> AgainstPostsAsync(Stage stage, int effects, int keys)
    {
        Uri endpoint = await EndpointAsync(stage);
        Group[] groups = await (await stage.TrioAsync()).OpenGroupsAsync(stage.NewName(), static _ => new Emitter());
        var client = stage.Own(new HttpClient());
        int callers = int.Min(keys, new HttpEffectSink(endpoint).MaxConcurrency);
        var options = new ParallelOptions { MaxDegreeOfParallelism = callers };
        IGroup<Emitter> emitter = groups[0].As<Emitter>();
        return
        [
            Deliveries(stage, Side.Ours, groups, effects, () => emitter.FillAsync(EffectsPerCommand, keys)),
            Stage.Work("plain posts", effects, () => Parallel.ForAsync(0, effects, options, async (_, token) =>
            {
                using var content = new ByteArrayContent(Payload);
                using HttpResponseMessage response = await client.PostAsync(endpoint, content, token);
                response.EnsureSuccessStatusCode();
            })),
        ];
    }

    /// <summary>A group with keys needs a deterministic class.</summary>
    private static async Task<Side[]> SignedAsync(Stage stage)
    {
        EngineTrio trio = await stage.TrioAsync();
        IReadOnlyList<GroupKeys> keys = Ed25519Keys.Generate(1, 2, 3);
        return [await OpenAsync(Side.Ours, at => GroupOptions.Raft(keys[at])), await OpenAsync("unsigned", null)];

        async Task<Side> OpenAsync(string name, Func<int, GroupOptions>? options)
        {
            Group[] groups =
                await trio.OpenGroupsAsync(stage.NewName(), static _ => new DeterministicEmitter(), options);
            IGroup<DeterministicEmitter> emitter = groups[0].As<DeterministicEmitter>();
            return Deliveries(stage, name, groups, 9000, () => emitter.FillAsync(EffectsPerCommand, 1000));
        }
    }

    /// <summary>Commands with one effect each. Their delivery is not timed.</summary>
    private static async Task<Side[]> EmitAsync(Stage stage)
    {
        const int Callers = 64;
        Group[] groups = await (await stage.TrioAsync()).OpenGroupsAsync(stage.NewName(), static _ => new Emitter());
        IGroup<Emitter> leader = groups[await groups[0].WaitForLeaderAsync(stage.Stop) - 1].As<Emitter>();
        Side emits = stage.Commands(Side.Ours, Callers, _ => leader.FillAsync(1, 1000));
        return [new(Side.Ours, MeasureAsync), stage.Commands("no effect", Callers, _ => leader.FillAsync(0, 1))];

        async Task<Throughput> MeasureAsync()
        {
            Throughput round = await emits.Measure();
            await DrainAsync(stage, groups);
            return round;
        }
    }

    private static Side Deliveries(
        Stage stage, string name, Group[] groups, int effects, Func<ValueTask<CommandResult<long>>> fill) =>
        new(name, async () =>
        {
            for (int emitted = 0; emitted < effects; emitted += EffectsPerCommand)
            {
                _ = (await fill()).EnsureSuccess();
            }

            return await Stage.Work(name, effects, () => DrainAsync(stage, groups)).Measure();
        });

    private static async Task DrainAsync(Stage stage, Group[] groups)
    {
        var sink = new HttpEffectSink(await EndpointAsync(stage));
        OutboxDispatcher[] all =
            [.. groups.Zip((await stage.TrioAsync()).Engines, (group, it) => new OutboxDispatcher(it, group, sink))];
        while (await all[0].GetStatusAsync(stage.Stop) is not { IsGranted: true, Value.PendingEffects: 0 })
        {
            await Task.Delay(10, stage.Stop);
        }

        await Task.WhenAll(all.Select(static outbox => outbox.DisposeAsync().AsTask()));
    }
}

[Replicated]
internal sealed partial class Emitter : ReplicatedOutbox
{
    private long _count;

    [Command]
    public long Fill(int effects, int keys)
    {
        for (int i = 0; i < effects; i++)
        {
            Emit($"customer-{(_count + i) % keys}", OutboxRows.Payload);
        }

        return ++_count;
    }
}

[Replicated(Deterministic = true)]
internal sealed partial class DeterministicEmitter : ReplicatedOutbox
{
    private long _count;

    [Command]
    public long Fill(int effects, int keys)
    {
        for (int i = 0; i < effects; i++)
        {
            Emit($"customer-{(_count + i) % keys}", OutboxRows.Payload);
        }

        return ++_count;
    }
}
