using System;
using System.CommandLine;
using System.ComponentModel;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Cluster;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;

namespace CoreEngine.Load.Features;

/// <summary>Loads three web servers with wrk: replicas with TLS between them, and the same endpoint without an engine.
/// </summary>
internal static class HttpRows
{
    private const int Servers = 3;

    /// <summary>Six processes share the cores while they compile their hot methods.</summary>
    private const int WarmUpRounds = 7;
    private const string Bare = "without the engine";
    private const string Replicated = "replicated";
    internal const string Web = "bench/CoreEngine.Web/bin/Release/net11.0/CoreEngine.Web.dll";

    private static readonly Service[] Known =
    [
        new("stock", Web, "/changes/", "amount", Target: 0.5),
        new("orders", "src/samples/Orders/bin/Release/net11.0/Orders.dll", "/orders/", "quantity", Target: null),
    ];

    internal static Option<string[]> Services { get; } = Options
        .List<string>("--services", "stock is Getting started, and orders the SQLite sample", ["stock", "orders"])
        .AcceptOnlyFromAmong("stock", "orders");

    internal static Option<int> Connections { get; } =
        Options.Of("--connections", "connections, spread over the three servers", 768).Within(Servers, 65_536);

    internal static async Task RunAsync(FeatureRun run)
    {
        foreach (Service service in Known.Where(service => run.Get(Services)!.Contains(service.Name)))
        {
            (Runner<Round> runner, Round? sustained) = await CompareAsync(run, service);
            Print(run, service, runner);
            if (sustained is not null)
            {
                await PrintSustainedAsync(run, service, runner, sustained);
            }
        }
    }

    private static async Task<(Runner<Round> Short, Round? Sustained)> CompareAsync(FeatureRun run, Service service)
    {
        using var bare = new ProcessGroup(run.PathOf("bare"));
        using var replicated = new ProcessGroup(run.PathOf("replicated"));
        string[][] settings = ReplicaSettings(service, run.PathOf("replicated"));
        IPEndPoint[] bareAddresses = await StartAsync(run, bare, Web, static _ => ["--Bare=true"]);
        IPEndPoint[] addresses = await StartAsync(run, replicated, service.Program, index => settings[index]);
        var runner = new Runner<Round>((int)run.Size) { WarmUpRounds = WarmUpRounds };
        runner.Add(Bare, async () => await LoadAsync(run, service, bare, bareAddresses, run.Seconds));
        runner.Add(Replicated, async () => await LoadAsync(run, service, replicated, addresses, run.Seconds));
        await runner.RunAsync(run.Stop);
        double seconds = run.Get(FeatureCommands.Sustain);
        return (runner, seconds > 0 ? await LoadAsync(run, service, replicated, addresses, seconds) : null);
    }

    private static async Task PrintSustainedAsync(FeatureRun run, Service service, Runner<Round> runner, Round all)
    {
        double seconds = run.Get(FeatureCommands.Sustain);
        run.Print($"{service.Name} for {seconds:N0} s: {all.Rate:N0} requests/s, "
            + $"{all.Rate / runner.Of(Replicated, static round => round.Rate).Median:F2} of the short runs; "
            + $"p99 {all.P99Ms:N0} ms, longest {all.LongestMs:N0} ms");

        // Shorter, because its log is never trimmed.
        Round without = await LoadWithoutSnapshotsAsync(run, service, seconds / 20);
        run.Print($"  that is {all.LongestMs / without.LongestMs:F1} times the {without.LongestMs:N0} ms "
            + $"of {seconds / 20:N0} s without snapshots");
    }

    private static async Task<Round> LoadWithoutSnapshotsAsync(FeatureRun run, Service service, double seconds)
    {
        string home = run.PathOf($"{service.Name}-without-snapshots");
        string section = $"--CoreEngine:Groups:{service.Name}:Snapshots";
        using var servers = new ProcessGroup(home);
        string[][] settings = ReplicaSettings(service, home);
        IPEndPoint[] addresses = await StartAsync(
            run, servers, service.Program, i => [.. settings[i], $"{section}:LogBytes=0", $"{section}:Age=00:00:00"]);
        _ = await LoadAsync(run, service, servers, addresses, WarmUpRounds * run.Seconds);
        return await LoadAsync(run, service, servers, addresses, seconds);
    }

    private static void Print(FeatureRun run, Service service, Runner<Round> runner)
    {
        run.Print($"{service.Name}: PUT {service.Path}ID, {run.Get(Connections):N0} connections");
        foreach (string name in runner.Names)
        {
            run.Print($"  {name,-18} {runner.Of(name, static round => round.Rate).Median,9:N0} requests/s, "
                + $"p50 {runner.Of(name, static round => round.P50Ms).Median:N1} ms, "
                + $"p99 {runner.Of(name, static round => round.P99Ms).Median:N1} ms, "
                + $"longest {runner.Of(name, static round => round.LongestMs).Median:N0} ms, "
                + $"{runner.Of(name, static round => round.CpuUs).Median:N1} CPU us/request in the servers");
        }

        Series ratio = runner.Ratio(Replicated, Bare, static round => round.Rate);
        run.Print($"  {Replicated} / {Bare}: {ratio}"
            + (service.Target is { } target ? $"; target {target}: {Verdict.Of(ratio.Median >= target)}" : ""));
    }

    /// <summary>Issues certificates, and returns each replica's arguments.</summary>
    private static string[][] ReplicaSettings(Service service, string home)
    {
        var files = new TestCertificateFiles(Path.Combine(home, "certificates"));
        ClusterId cluster = ClusterName.Parse(service.Name)!.Value;
        _ = files.EnsureAuthority(cluster);
        string[] peers = [.. FreePorts.Addresses(Servers).Select(static (at, index) => $"Peers:{index + 1}={at}")];
        return [.. Enumerable.Range(1, Servers).Select(replica =>
        {
            files.Issue(cluster, (uint)replica, TimeSpan.FromDays(90));
            string[] settings =
            [
                $"Cluster={service.Name}", $"Replica={replica}", $"Directory={Path.Combine(home, $"{replica}")}",
                "FormatIfEmpty=true", "Replicas=", "Address=", .. peers,
                $"TransportSecurity:CertificateFile={files.Of((uint)replica).Certificate}",
                $"TransportSecurity:KeyFile={files.Of((uint)replica).Key}",
                $"TransportSecurity:TrustFile={files.Trust}",

                // The Orders sample lowers the capacity.
                $"Groups:{service.Name}:MaxIdempotencyKeys=0",
            ];
            return settings.Select(static setting => $"--CoreEngine:{setting}").ToArray();
        })];
    }

    internal static string PathOf(string program, string builder = "./build.sh")
    {
        string path = Path.GetFullPath(Path.Combine(AppContext.BaseDirectory, "..", "..", "..", "..", "..", program));
        if (!File.Exists(path))
        {
            throw new IOException($"{path} is missing; run {builder}, which builds it");
        }

        return path;
    }

    private static async Task<IPEndPoint[]> StartAsync(
        FeatureRun run, ProcessGroup servers, string program, Func<int, string[]> settings)
    {
        string path = PathOf(program);
        IPEndPoint[] addresses = FreePorts.Addresses(Servers);
        for (int i = 0; i < Servers; i++)
        {
            servers.Start(
            [
                "dotnet", path, $"--urls=http://{addresses[i]}", $"--contentRoot={Path.GetDirectoryName(path)}",
                "--Logging:LogLevel:Microsoft.AspNetCore=Warning", .. settings(i),
            ]);
        }

        using var http = new HttpClient();
        foreach (IPEndPoint address in addresses)
        {
            _ = await servers.FindLeaderAsync(program, [address], server => IsReadyAsync(run, http, server), run.Stop);
        }

        return addresses;
    }

    internal static async Task<bool> IsReadyAsync(BenchRun run, HttpClient http, IPEndPoint server)
    {
        try
        {
            using HttpResponseMessage reply = await http.GetAsync(new Uri($"http://{server}/health/ready"), run.Stop);
            return reply.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            // It does not listen yet.
            return false;
        }
    }

    private static async Task<Round> LoadAsync(
        FeatureRun run, Service service, ProcessGroup servers, IPEndPoint[] at, double seconds)
    {
        string script = run.PathOf("load.lua");
        await File.WriteAllTextAsync(script, ScriptOf(service, at), run.Stop);
        Counters before = ProcessGroup.CostsOf(servers.Members);
        string output = await WrkAsync(
            $"-t{Servers}", $"-c{run.Get(Connections)}", $"-d{Math.Ceiling(seconds)}s", "--timeout=30s",
            $"--script={script}", $"http://{at[0]}");
        Usage usage = ProcessGroup.CostsOf(servers.Members).Since(before);
        double[] figures = [.. output.TrimEnd().Split('\n')[^1].Split(' ')
            .Select(static text => double.Parse(text, CultureInfo.InvariantCulture))];
        return figures is [> 0 and var requests, var microseconds, var p50, var p99, var longest, 0]
            ? new Round(requests / microseconds * 1e6, p50 / 1000, p99 / 1000, longest / 1000, usage.CpuUs / requests)
            : throw new IOException($"requests to {service.Name} failed:\n{output}{servers.LastLines}");
    }

    private static async Task<string> WrkAsync(params string[] arguments)
    {
        try
        {
            return (await ChildProcess.RunAsync(["wrk", .. arguments])).RequireSuccess();
        }
        catch (Win32Exception error)
        {
            throw new IOException($"wrk cannot be started ({error.Message}): apt-get install wrk", error);
        }
    }

    /// <summary>Each of wrk's threads loads one server. Every request has a new ID, and one of 900 items.</summary>
    private static string ScriptOf(Service service, IPEndPoint[] servers) => $$"""
        local ports, threads = { {{string.Join(", ", servers.Select(static server => server.Port))}} }, 0
        function setup(thread)
          threads = threads + 1
          thread.addr = wrk.lookup("{{servers[0].Address}}", ports[threads])[1]
          thread:set("start", "PUT {{service.Path}}{{Guid.NewGuid():n}}-" .. threads .. "-")
        end

        local count = 0
        local body = '{"item": "item-%d", "{{service.Number}}": 1}'
        local rest = " HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: "
          .. #body:format(100) .. "\r\n\r\n"
        function request()
          count = count + 1
          return start .. count .. rest .. body:format(100 + count % 900)
        end

        function done(summary, latency)
          local e = summary.errors
          print(string.format("%d %d %d %d %d %d", summary.requests, summary.duration, latency:percentile(50),
            latency:percentile(99), latency.max, e.connect + e.read + e.write + e.status + e.timeout))
        end
        """;

    /// <param name="Program">Relative to the repository's root.</param>
    /// <param name="Number">The name of the number in a request's body.</param>
    private sealed record Service(string Name, string Program, string Path, string Number, double? Target);

    private sealed record Round(double Rate, double P50Ms, double P99Ms, double LongestMs, double CpuUs);
}
