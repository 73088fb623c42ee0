using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Load.Features;

namespace CoreEngine.Load.Cost;

/// <summary>Three instances of the README's counter, with the engine or without it.</summary>
internal sealed class CounterService(string directory, bool isBare) : IDisposable
{
    internal const int Instances = 3;

    private readonly IPEndPoint[] _addresses = FreePorts.Addresses(Instances + 1);
    private readonly HttpClient _http = new();

    internal List<ChildProcess> Processes { get; } = [];

    internal long FileBytes =>
        new DirectoryInfo(directory).EnumerateFiles("*", SearchOption.AllDirectories).Sum(static it => it.Length);

    /// <summary>Kills any running instances, and starts all.</summary>
    /// <returns>Where the time until the first write went, at the first instance.</returns>
    internal async Task<string> StartAsync(CancellationToken stop)
    {
        Processes.ForEach(static it => it.Dispose());
        Processes.Clear();
        var clock = Stopwatch.StartNew();
        ConcurrentQueue<(string Name, double End)> steps = new([("", 0)]);
        for (int id = 1; id <= Instances; id++)
        {
            Processes.Add(ChildProcess.Spawn(CommandOf(id), new() { OnOutput = id == 1 ? Record : static _ => { } }));
        }

        while (Enumerable.Range(0, Instances).Select(TryWrite).FirstOrDefault(it => it is not null) is { } problem)
        {
            if (clock.Elapsed > TimeSpan.FromMinutes(1))
            {
                throw new IOException($"the service did not start: {problem}");
            }

            await Task.Delay(50, stop);
        }

        Record("done: answer at every instance");
        return $"{clock.Elapsed.TotalSeconds:F1} s: "
            + string.Join(", ", steps.Zip(steps.Skip(1), (last, it) => $"{it.End - last.End:F1} to {it.Name}"));

        void Record(string line)
        {
            if (line.Split("done: ") is ["", var name])
            {
                steps.Enqueue((name, clock.Elapsed.TotalSeconds));
            }
        }
    }

    /// <summary>Sends requests to the instances in turn.</summary>
    internal Task<PacedCost> MeasureAsync(int rate, double seconds) =>
        PacedCost.MeasureAsync(Processes, rate, seconds, number => CostCommand.Require(TryWrite(number)));

    public void Dispose()
    {
        Processes.ForEach(static it => it.Dispose());
        _http.Dispose();
    }

    private string[] CommandOf(int id) =>
    [
        "dotnet", HttpRows.PathOf(HttpRows.Web), $"--urls=http://{_addresses[id - 1]}",
        $"--contentRoot={Path.GetDirectoryName(HttpRows.PathOf(HttpRows.Web))}",
        "--Logging:LogLevel:Default=Warning", isBare ? "--Bare=true" : "--Counter=true",
        "--CoreEngine:FormatIfEmpty=true",
        "--CoreEngine:Cluster=cost", $"--CoreEngine:Replicas={Instances}", $"--CoreEngine:Replica={id}",
        $"--CoreEngine:Address=127.0.0.{{id}}:{_addresses[^1].Port}", $"--CoreEngine:Directory={directory}/{{id}}",
    ];

    /// <returns>The problem, if any.</returns>
    private string? TryWrite(int number)
    {
        try
        {
            using var post = new HttpRequestMessage(HttpMethod.Post, $"http://{_addresses[number % Instances]}/visits");
            using HttpResponseMessage reply = _http.Send(post);
            return reply.IsSuccessStatusCode ? null : $"{reply.StatusCode}";
        }
        catch (HttpRequestException error)
        {
            return error.Message;
        }
    }
}
