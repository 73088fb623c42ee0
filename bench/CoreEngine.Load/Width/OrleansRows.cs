using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Load.Features;
using CoreEngine.Load.Peers;

namespace CoreEngine.Load.Width;

/// <summary>A round of calls, which the process of the silos reads as a line of JSON.</summary>
internal sealed record GrainLoad(bool IsWrite, int Callers, int Keys, double Seconds);

/// <summary>Rows of a table against Orleans grains that store their state in one Redis with fsync.</summary>
/// <remarks>Each side has three members in one process, and callers spread over them. The reads of the table are
/// linearizable.</remarks>
internal static class OrleansRows
{
    private const string Program = "bench/CoreEngine.Orleans/bin/Release/net11.0/CoreEngine.Orleans.dll";

    internal static IEnumerable<WidthRow> All =>
    [
        Row("write", 1, Note.UsualCount), Row("write", 64, Note.UsualCount), Row("write", 64, 1),
        Row("read", 1, Note.UsualCount, 0.7), Row("read", 64, Note.UsualCount, 2), Row("read", 64, 1, 1),
    ];

    private static WidthRow Row(string verb, int callers, int keys, double? target = null) => new(
        $"orleans/embedded/{verb}-{callers}-on-{WidthRow.Short(keys)}",
        Figure.Rate,
        stage => OpenAsync(stage, new(verb == "write", callers, keys, stage.Seconds)),
        target);

    private static async Task<Side[]> OpenAsync(Stage stage, GrainLoad load)
    {
        IGroup<Notes>[] notes = await stage.OnceAsync("replicas", async () =>
        {
            IGroup<Notes>[] all = [.. (await stage.GroupsAsync(static _ => new Notes())).Select(it => it.As<Notes>())];
            await Note.FillAsync(Note.UsualCount, (first, count) => all[0].FillAsync(first, count));
            return all;
        });
        ChildProcess? silos = null;
        return
        [
            load.IsWrite
                ? stage.Commands(Side.Ours, load.Callers, at => notes[at % 3].PutAsync(Key(), "x"))
                : stage.Calls(Side.Ours, load.Callers, at => notes[at % 3].CentsAsync(Key()), it => it.IsGranted),
            new("Orleans", AskAsync) { Processes = () => silos is { HasExited: false } ? [silos] : [] },
        ];

        int Key() => Random.Shared.Next(load.Keys);

        async Task<Throughput> AskAsync()
        {
            silos = await stage.OnceAsync("silos", () => StartAsync(stage));
            silos.WriteLine(JsonSerializer.Serialize(load));
            return JsonSerializer.Deserialize<Throughput>(
                await silos.ReadLineAsync() ?? throw new IOException($"the silos have exited: {silos.Tail()}"));
        }
    }

    private static async Task<ChildProcess> StartAsync(Stage stage)
    {
        string program = HttpRows.PathOf(Program, "./build.sh bench width");
        var redis = stage.Own(new RedisServers(stage.NewPath(), replicas: 0, stage.Stop));
        await redis.StartAsync();
        return stage.Own(
            ChildProcess.Spawn(["dotnet", program, $"{redis.Primary}"], new() { OnError = static _ => { } }));
    }
}
