using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Load;

namespace CoreEngine.CrdtBench;

/// <summary>Three processes that serve Yjs rooms from disk, beside @y/websocket-server in memory.</summary>
internal static class YjsRows
{
    private const string Web = "../../../../CoreEngine.Web/bin/Release/net11.0/CoreEngine.Web.dll";

    internal static async Task RunAsync(Report report, string directory)
    {
        if (Environment.GetEnvironmentVariable("COREENGINE_DATA") is not { Length: > 0 } data)
        {
            Console.WriteLine("\nYjs server: skipped. COREENGINE_DATA does not name the editing traces.");
            return;
        }

        Dictionary<string, double> results = await MeasureAsync(directory, data);
        report.Heading("Yjs server, automerge-paper", "CoreEngine", "Node");
        Row("relayed, reader on the same replica", "sameRate", "nodeRate", "updates/s", atLeast: 1);
        Row("relayed, reader on another replica", "otherRate", "nodeRate", "updates/s", atLeast: 1);
        Row("the load generator's use of one core", "sameLoad", "nodeLoad", "%");
        Row("a single edit, same replica", "sameDelay", "nodeDelay", "ms");
        Row("a single edit, another replica", "otherDelay", "nodeDelay", "ms");
        Row("stored, beside Y.encodeStateAsUpdate", "stored", "own", "bytes", atMost: 2);
        Row("resident memory, no rooms", "oursIdle", "nodeIdle", "MiB");
        Row("resident memory, 1,000 connected rooms", "oursRooms", "nodeRooms", "MiB");

        void Row(string name, string ours, string theirs, string unit, double? atLeast = null, double? atMost = null) =>
            report.Ratio(name, results[ours], results[theirs], unit, results[ours] / results[theirs], atLeast, atMost);
    }

    private static async Task<Dictionary<string, double>> MeasureAsync(string directory, string data)
    {
        string packages = Environment.GetEnvironmentVariable("COREENGINE_NPM_PEERS")
            ?? throw new InvalidOperationException("Run ./build.sh bench crdt-peers yjs, which installs the server.");
        using var servers = new ProcessGroup(directory);
        IPEndPoint[] ports = FreePorts.Addresses(7);
        for (int replica = 1; replica <= 3; replica++)
        {
            string[] settings =
            [
                "Cluster=yjs", $"Replica={replica}", $"Directory={Path.Combine(directory, $"{replica}")}",
                "FormatIfEmpty=true", .. ports[4..].Select(static (at, index) => $"Peers:{index + 1}={at}"),
            ];
            servers.Start(
            [
                "dotnet", Path.GetFullPath(Web, AppContext.BaseDirectory), "--Yjs=true",
                $"--urls=http://{ports[replica]}", $"--contentRoot={packages}", "--Logging:LogLevel:Default=Warning",
                .. settings.Select(static setting => $"--CoreEngine:{setting}"),
            ]);
        }

        servers.Start(["node", Path.Combine(packages, "yjs-server.mjs"), $"{ports[0].Port}"]);
        ChildResult load = await ChildProcess.RunAsync(
        [
            "node", Path.Combine(packages, "yjs-load.mjs"), $"{data}/editing-traces/automerge-paper.json.gz",
            $"{ports[1]}", $"{ports[2]}", $"{ports[0]}", $"{servers.Members[0].Id}", $"{servers.Members[3].Id}",
        ], timeout: TimeSpan.FromMinutes(10));
        return load.ExitCode == 0
            ? JsonSerializer.Deserialize<Dictionary<string, double>>(load.Output)!
            : throw new IOException($"{load}\n{servers.LastLines}");
    }
}
