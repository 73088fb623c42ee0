using System;
using System.Diagnostics;
using System.IO;
using System.Net;
using System.Net.Http;
using System.Runtime.InteropServices;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Load.Features;

namespace CoreEngine.Load.Clients;

/// <summary>A start of the web application.</summary>
/// <param name="ResidentMiB">After the first requests.</param>
internal sealed record Start(double ReadyMs, double ResidentMiB);

/// <summary>Starts the web application with the precompiled assemblies of the packages.</summary>
internal sealed class StartRows(BenchRun run)
{
    private const int Requests = 100;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    private readonly string _program = LayOut(run.PathOf("web"));

    /// <summary>CoreEngine.targets changes the JIT's delay, so this restores the runtime's 100 ms.</summary>
    internal Task<Start> WithoutEngineAsync() => MeasureAsync(["DOTNET_TC_CallCountingDelayMs=0x64"], ["Totals=local"]);

    internal Task<Start> AsClientAsync(string[] settings) => MeasureAsync([], ["Totals=client", .. settings]);

    private async Task<Start> MeasureAsync(string[] variables, string[] settings)
    {
        IPEndPoint address = FreePorts.Addresses(1)[0];
        using var http = new HttpClient { BaseAddress = new($"http://{address}") };
        using var server = new ProcessGroup(run.PathOf("content"));
        var clock = Stopwatch.StartNew();
        server.Start(
        [
            "env", .. variables, "dotnet", _program, $"--urls=http://{address}",
            $"--contentRoot={run.PathOf("content")}", "--Logging:LogLevel:Microsoft.AspNetCore=Warning", .. settings,
        ]);
        while (!await HttpRows.IsReadyAsync(run, http, address))
        {
            await (clock.Elapsed < Patience
                ? Task.Delay(5, run.Stop)
                : throw new IOException($"the application is not ready: {server.LastLines}"));
        }

        double readyMs = clock.Elapsed.TotalMilliseconds;
        for (int i = 0; i < Requests; i++)
        {
            using HttpResponseMessage reply =
                await http.PutAsync(new Uri($"/totals/tea/{Guid.NewGuid():N}", UriKind.Relative), null, run.Stop);
            Cost.CostCommand.Require(reply.IsSuccessStatusCode ? null : $"{reply.StatusCode}");
        }

        return new(readyMs, server.Members[0].Process.WorkingSet64 / (1024.0 * 1024));
    }

    private static string LayOut(string target)
    {
        string built = HttpRows.PathOf(HttpRows.Web);
        string platform = $"linux-{RuntimeInformation.ProcessArchitecture}".ToLowerInvariant();
        string images = Path.GetFullPath(
            $"../../../../../tools/ReadyToRun/bin/packed/{platform}/lib/net11.0", AppContext.BaseDirectory);
        if (!Directory.Exists(images))
        {
            throw new IOException($"{images} is missing; run ./build.sh pack, which precompiles the assemblies");
        }

        Directory.CreateDirectory(target);
        foreach (string file in Directory.GetFiles(Path.GetDirectoryName(built)!))
        {
            string image = Path.Combine(images, Path.GetFileName(file));
            File.Copy(File.Exists(image) ? image : file, Path.Combine(target, Path.GetFileName(file)));
        }

        return Path.Combine(target, Path.GetFileName(built));
    }
}
