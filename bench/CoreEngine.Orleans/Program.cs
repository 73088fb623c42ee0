using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Load;
using CoreEngine.Load.Width;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans;
using Orleans.Hosting;
using Orleans.Runtime;
using StackExchange.Redis;

namespace CoreEngine.Orleans;

public interface INoteGrain : IGrainWithIntegerKey
{
    ValueTask<long> Put(string text);

    ValueTask<long> Cents();
}

/// <summary>Three silos whose grains write to the Redis that the argument names. Each line of input is a
/// <see cref="GrainLoad"/>, and is answered with its <see cref="Throughput"/>.</summary>
internal static class Program
{
    private const int Silos = 3;

    internal static async Task Main(string[] arguments)
    {
        int[] ports = FreePorts.Find(2 * Silos);
        var redis = ConfigurationOptions.Parse(arguments[0]);
        List<INoteGrain[]> grains = [];
        for (int at = 0; at < Silos; at++)
        {
            HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
            _ = builder.UseOrleans(silo => silo
                .UseLocalhostClustering(ports[at], ports[Silos + at], new(IPAddress.Loopback, ports[0]))
                .AddRedisGrainStorageAsDefault(it => it.ConfigurationOptions = redis));
            IHost host = builder.Build();
            await host.StartAsync();
            IGrainFactory factory = host.Services.GetRequiredService<IGrainFactory>();
            grains.Add([.. Enumerable.Range(0, Note.UsualCount).Select(key => factory.GetGrain<INoteGrain>(key))]);
        }

        // No round pays for an activation, or for finding one.
        foreach (INoteGrain[] chunk in grains.SelectMany(static all => all.Chunk(256)))
        {
            _ = await Task.WhenAll(chunk.Select(static grain => grain.Cents().AsTask()));
        }

        while (await Console.In.ReadLineAsync() is { } line)
        {
            GrainLoad load = JsonSerializer.Deserialize<GrainLoad>(line)!;
            Console.WriteLine(JsonSerializer.Serialize(await Throughput.OfAsync(
                () => Stage.LoopAsync(load.Callers, load.Seconds, CallAsync, static cents => cents >= 0))));

            ValueTask<long> CallAsync(int caller)
            {
                INoteGrain grain = grains[caller % Silos][Random.Shared.Next(load.Keys)];
                return load.IsWrite ? grain.Put("x") : grain.Cents();
            }
        }
    }
}

public sealed class NoteState
{
    public string Text { get; set; } = "";

    public long Cents { get; set; }
}

public sealed class NoteGrain([PersistentState("note")] IPersistentState<NoteState> note) : Grain, INoteGrain
{
    public async ValueTask<long> Put(string text)
    {
        (note.State.Text, note.State.Cents) = (text, Random.Shared.Next());
        await note.WriteStateAsync();
        return note.State.Cents;
    }

    public ValueTask<long> Cents() => new(note.State.Cents);
}
