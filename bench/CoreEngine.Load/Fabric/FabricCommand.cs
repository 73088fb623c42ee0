using System;
using System.CommandLine;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.IO.Fabric;
using Spectre.Console;

namespace CoreEngine.Load.Fabric;

/// <summary>Round trips through libfabric, a row per provider and size.</summary>
internal static class FabricCommand
{
    private const double GateUs = 2;

    private static readonly int[] BodyBytes = [0, 64, 1024, 4096];
    private static readonly Option<double> Seconds = Options.Of("--seconds", "seconds per repetition", 1.0);

    private static readonly Option<string[]> Providers =
        Options.List("--provider", "libfabric's providers", [FabricOptions.SharedMemory, "tcp;ofi_rxm"]);

    private static readonly Option<int> Repetitions =
        Options.Of("--repetitions", "repetitions; the row is their median", 5);

    internal static Command Create()
    {
        var command = new Command("fabric", "round trips through libfabric, one thread driving both ends")
        {
            Providers, Seconds, Repetitions,
        };
        command.SetAction(RunAsync);
        return command;
    }

    private static async Task<int> RunAsync(ParseResult parsed, CancellationToken stop)
    {
        var rows = new RowSet();
        var runner = new Runner<Measurement>(int.Max(1, parsed.GetValue(Repetitions))) { IsOrderFixed = true };
        foreach (string provider in parsed.GetRequiredValue(Providers).Distinct())
        {
            Array.ForEach(BodyBytes, bytes => runner.Add($"{provider}/{bytes}", () =>
            {
                using var trip = new FabricRoundTrip(provider, bytes);
                return Task.FromResult(rows.Add(trip.Measure(double.Max(0.1, parsed.GetValue(Seconds)), stop)));
            }));
        }

        try
        {
            await runner.RunAsync(stop);
        }
        catch (Exception error) when (error is InvalidOperationException or IOException)
        {
            BenchRun.Progress(error.Message);
            return 1;
        }

        IAnsiConsole console = Report.Console();
        console.WriteLine($"machine: {Machine.Describe()}");
        console.WriteLine($"commit:  {BuildInfo.Commit()}");
        Report.WriteTable(console, rows.All);
        foreach (Row row in rows.All.Where(static row => row.Key is { Layer: "fabric-shm", Payload: 64 }))
        {
            string verdict = row.P50Us <= GateUs ? "met" : "missed";
            console.WriteLine($"gate: 64 B over shm {row.P50Us:0.00} us, at most {GateUs:0} us: {verdict}");
        }

        return 0;
    }
}
