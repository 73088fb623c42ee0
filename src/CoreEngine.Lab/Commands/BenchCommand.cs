using System;
using System.Collections.Generic;
using System.CommandLine;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Bench.Page;
using CoreEngine.Cli.Config;
using CoreEngine.Settings;
using Spectre.Console;

namespace CoreEngine.Cli.Commands;

/// <summary><c>coreengine-lab bench --peers</c>: measures running replicas as a client sees them.</summary>
internal static class BenchCommand
{
    private static readonly Option<string> Peers = Syntax.Required<string>(
        "--peers", "Client addresses of all replicas: ADDRESS:PORT, separated by commas. SETs go to the leader.");

    private static readonly Option<double> Seconds =
        Syntax.Option<double>("--seconds", 5, "Seconds to measure each row.");

    private static readonly Option<int> Repetitions =
        Syntax.Option<int>("--repetitions", 3, "Number of repetitions; the median is reported.");

    private static readonly Option<int[]> Payloads = new("--payloads")
    {
        Description = "Value sizes in bytes.",
        AllowMultipleArgumentsPerToken = true,
        DefaultValueFactory = static _ => [16, 256],
    };

    private static readonly Option<int[]> Outstanding = new("--outstanding")
    {
        Description = "Numbers of SETs in flight.",
        AllowMultipleArgumentsPerToken = true,
        DefaultValueFactory = static _ => [1, 16, 64, 256, 1024, 4096],
    };

    private static readonly Option<string?> Cores = Syntax.Option<string?>(
        "--cores",
        "CPU cores for the load threads, such as 2,3 or 4-7. To pin a replica's shards, set \"cores\" in "
        + "its configuration.");

    private static readonly Option<string?> Bind =
        Syntax.Option<string?>("--bind", "The name or local address of the network interface to send from.");

    private static readonly Option<FileInfo?> Page = Syntax.Option<FileInfo?>(
        "--report", "Also runs open-loop tests and writes an HTML report with charts to this file.");

    private static readonly Option<FileInfo?> Json =
        Syntax.Option<FileInfo?>("--json", "Writes the rows to this file.");

    internal static Command Create()
    {
        var command = new Command(
            "bench", "Benchmarks running replicas, local or remote, as a client. Writes 16-digit keys.")
        {
            Peers, Seconds, Repetitions, Payloads, Outstanding, Cores, Bind, Page, Json,
        };
        if (!OperatingSystem.IsLinux())
        {
            command.Validators.Add(static result => result.AddError("bench reads /proc; run it from a Linux client"));
        }

        command.SetAction((parsed, _) => RunAsync(parsed));
        return command;
    }

    /// <summary>Reads 2,3 or 4-7.</summary>
    internal static IReadOnlyList<int> ReadCores(string text)
    {
        var cores = new SortedSet<int>();
        foreach (string part in text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            string[] ends = part.Split('-', 2);
            if (!TryReadCore(ends[0], out int first) || !TryReadCore(ends[^1], out int last) || last < first)
            {
                throw new BadInputException($"--cores: \"{part}\" is not a core or range; use a form like 2,3 or 4-7");
            }

            cores.UnionWith(Enumerable.Range(first, last - first + 1));
        }

        return cores.Count > 0
            ? [.. cores]
            : throw new BadInputException("--cores: is empty; use a form like 2,3 or 4-7");
    }

    /// <summary>Reads a local address, or the name of a network interface.</summary>
    internal static IPAddress ReadBind(string text)
    {
        if ((AddressText.ParseLocal($"{text}:1") ?? AddressText.ParseLocal($"[{text}]:1")) is { } local)
        {
            return local.Address;
        }

        NetworkInterface[] all = NetworkInterface.GetAllNetworkInterfaces();
        NetworkInterface? named = Array.Find(all, network => network.Name == text);
        IPAddress? own = named?.GetIPProperties().UnicastAddresses
            .Select(static unicast => unicast.Address)
            .FirstOrDefault(static address => address.AddressFamily == AddressFamily.InterNetwork);
        return own ?? throw new BadInputException(
            $"--bind: \"{text}\" is neither an address nor a network interface with one; there are "
            + string.Join(", ", all.Select(static network => network.Name)));
    }

    private static bool TryReadCore(string text, out int core) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out core)
        && core < IO.Ring.NativeMethods.CoresMax;

    private static async Task<int> RunAsync(ParseResult parsed)
    {
        RemoteBenchSettings settings = ReadSettings(parsed);
        using var stop = new StopSignal { HasDeadline = true };
        var bench = new RemoteBench(settings, Console.Error.WriteLine);

        // Use a dedicated thread, which keeps its CPU affinity. The load threads pin themselves.
        await Task.Factory.StartNew(
            () => Drive(settings, bench, stop.Token),
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default);
        Show(settings, bench);
        if (parsed.GetValue(Json) is { } json)
        {
            RowsJson.Write(json.FullName, bench.Rows);
        }

        if (parsed.GetValue(Page) is { } page)
        {
            PageWriter.Write(page.FullName, RemotePage.Make(settings, bench));
            await Console.Error.WriteLineAsync($"report written to {page.FullName}");
        }

        return bench.Difference is null ? ExitCode.Ok : ExitCode.Fault;
    }

    private static void Drive(RemoteBenchSettings settings, RemoteBench bench, CancellationToken stop)
    {
        if (settings.Cores.Count > 0)
        {
            RemoteBenchSettings.PinThisThread([.. settings.Cores]);
        }

        try
        {
            bench.Run(stop);
        }
        catch (OperationCanceledException)
        {
            throw new IOException("interrupted");
        }
        catch (SocketException error)
        {
            throw new IOException($"a connection failed: {error.Message}", error);
        }
    }

    private static void Show(RemoteBenchSettings settings, RemoteBench bench)
    {
        IAnsiConsole console = Report.Console();
        console.WriteLine($"client:  {Machine.Describe()}");
        foreach (RemoteReplica replica in bench.Replicas)
        {
            console.WriteLine(
                $"replica {replica["replica"]}: {replica.Address}, {replica["role"]}; {replica["backends"]}");
        }

        console.WriteLine(
            $"medians of {settings.Repetitions} repetitions of {settings.Seconds:0.##} s, "
            + $"acknowledged {bench.Durability}");
        Report.WriteTable(console, bench.Rows);
        foreach (OpenRun run in bench.OpenRuns)
        {
            console.WriteLine(run.Line);
        }

        console.WriteLine(bench.Difference is { } difference
            ? $"BROKEN: {difference}"
            : "the replicas agree at the same index");
    }

    private static RemoteBenchSettings ReadSettings(ParseResult parsed)
    {
        double seconds = parsed.GetValue(Seconds);
        int repetitions = parsed.GetValue(Repetitions);
        int[] payloads = parsed.GetRequiredValue(Payloads);
        int[] outstanding = parsed.GetRequiredValue(Outstanding);
        Syntax.Check(seconds is >= 0.1 and <= 3600, "--seconds: use 0.1 to 3600");
        Syntax.Check(repetitions is >= 1 and <= 100, "--repetitions: use 1 to 100");
        Syntax.Check(payloads.All(static value => value is >= 16 and <= 65_000), "--payloads: use 16 to 65000");
        Syntax.Check(outstanding.All(static value => value is >= 1 and <= 65_536), "--outstanding: use 1 to 65536");
        return new RemoteBenchSettings
        {
            Peers = EndpointText.ResolveAll("--peers", parsed.GetRequiredValue(Peers)),
            Seconds = seconds,
            Repetitions = repetitions,
            Payloads = payloads,
            Outstanding = outstanding,
            Cores = parsed.GetValue(Cores) is { } cores ? ReadCores(cores) : [],
            Local = parsed.GetValue(Bind) is { } bind ? ReadBind(bind) : null,
            WithOpenLoops = parsed.GetValue(Page) is not null,
        };
    }
}
