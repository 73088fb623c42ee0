using System;
using System.CommandLine;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using Spectre.Console;

namespace CoreEngine.Load.Peers;

/// <summary><c>peers</c>: etcd and dotNext under the same load on the same machine.</summary>
internal static class PeersCommand
{
    private static readonly Option<double> Seconds = new("--seconds")
    {
        Description = "seconds per row",
        DefaultValueFactory = static _ => 5,
    };

    private static readonly Option<int> Repetitions = new("--repetitions")
    {
        Description = "repetitions; medians are shown",
        DefaultValueFactory = static _ => 3,
    };

    private static readonly Option<int[]> Payloads = new("--payloads")
    {
        Description = "bytes of a value",
        AllowMultipleArgumentsPerToken = true,
        DefaultValueFactory = static _ => [16, 256],
    };

    private static readonly Option<int[]> Outstanding = new("--outstanding")
    {
        Description = "puts in flight",
        AllowMultipleArgumentsPerToken = true,
        DefaultValueFactory = static _ => [1, 64, 1024],
    };

    private static readonly Option<string> Etcd = new("--etcd")
    {
        Description = "path of the etcd executable",
        DefaultValueFactory = static _ => "etcd",
    };

    private static readonly Option<string> EtcdCurrent = new("--etcd-current")
    {
        Description = "path of a second, newer etcd executable, which gets rows of its own",
    };

    private static readonly Option<string[]> Peers = new("--peers")
    {
        Description = "etcd (compared with the RESP server), dotnext (compared with the embedded engine)",
        AllowMultipleArgumentsPerToken = true,
        DefaultValueFactory = static _ => [PeerRun.Etcd, PeerRun.DotNext],
    };

    private static readonly Option<FileInfo> Json = new("--json") { Description = "also write the rows to this file" };

    private static readonly Option<FileInfo> Resp = new("--resp")
    {
        Description = "the command-line tool that serves RESP (default: out/coreengine, or the build's own)",
    };

    private static readonly Option<DirectoryInfo> Home = Shared.DirectoryOption();

    private static readonly Option<bool> AllowMemory = Shared.AllowMemoryOption();

    internal static Command Create()
    {
        Peers.AcceptOnlyFromAmong(PeerRun.Etcd, PeerRun.DotNext);
        var command = new Command("peers", "etcd and dotNext under the same load on the same machine")
        {
            Seconds, Repetitions, Payloads, Outstanding, Etcd, EtcdCurrent, Peers, Json, Resp, Home, AllowMemory,
        };
        command.SetAction(RunAsync);
        return command;
    }

    private static async Task<int> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        IAnsiConsole console = Report.Console();
        string? home = Shared.DirectoryOf(parsed.GetValue(Home), parsed.GetValue(AllowMemory), console);
        string? tool = Shared.RespTool(parsed.GetValue(Resp));
        if (tool is null)
        {
            await System.Console.Error.WriteLineAsync("no command-line tool is built; name it with --resp");
        }

        if (home is null || tool is null)
        {
            return 1;
        }

        var settings = new PeerSettings
        {
            Directory = home,
            EtcdProgram = parsed.GetRequiredValue(Etcd),
            CurrentEtcdProgram = parsed.GetValue(EtcdCurrent),
            Peers = parsed.GetRequiredValue(Peers),
            RespTool = tool,
            Seconds = double.Clamp(parsed.GetValue(Seconds), 0.2, 600),
            Repetitions = int.Clamp(parsed.GetValue(Repetitions), 1, 100),
            Payloads = parsed.GetRequiredValue(Payloads),
            Outstanding = parsed.GetRequiredValue(Outstanding),
        };
        var run = new PeerRun(settings, System.Console.Error.WriteLine);
        try
        {
            console.WriteLine($"peers:   {string.Join(", ", run.Versions())}");
            await run.RunAsync(cancellationToken);
        }
        catch (Exception error) when (error is IOException or OperationCanceledException or EngineOpenException)
        {
            await System.Console.Error.WriteLineAsync($"aborted: {error.Message}");
            return 1;
        }

        console.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"medians of {settings.Repetitions} repetitions of {settings.Seconds:0.##} s, closed loop"));
        console.WriteLine($"machine: {run.Others}");
        console.WriteLine();
        Report.WriteTable(console, run.Rows);
        foreach (string line in run.Comparisons())
        {
            console.WriteLine(line);
        }

        if (parsed.GetValue(Json) is { } json)
        {
            RowsJson.Write(json.FullName, run.Rows);
        }

        return run.Rows.Any(static row => row.IsBroken) ? 1 : 0;
    }
}
