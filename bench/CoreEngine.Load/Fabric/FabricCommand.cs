using System;
using System.Collections.Generic;
using System.CommandLine;
using System.Globalization;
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
    private static readonly int[] BodyBytes = [0, 64, 1024, 4096];

    internal static Command Create()
    {
        var providers = new Option<string[]>("--provider")
        {
            Description = "libfabric's providers",
            AllowMultipleArgumentsPerToken = true,
            DefaultValueFactory = static _ => [FabricOptions.SharedMemory, "tcp;ofi_rxm"],
        };
        var seconds = new Option<double>("--seconds")
        {
            Description = "seconds per repetition",
            DefaultValueFactory = static _ => 1,
        };
        var repetitions = new Option<int>("--repetitions")
        {
            Description = "repetitions; the row is their median",
            DefaultValueFactory = static _ => 5,
        };
        var command = new Command("fabric", "round trips through libfabric, one thread driving both ends")
        {
            providers, seconds, repetitions,
        };
        command.SetAction((parsed, cancellationToken) => Task.FromResult(Run(
            parsed.GetRequiredValue(providers),
            double.Max(0.1, parsed.GetValue(seconds)),
            int.Max(1, parsed.GetValue(repetitions)),
            cancellationToken)));
        return command;
    }

    private static int Run(
        string[] providers, double seconds, int repetitions, CancellationToken cancellationToken)
    {
        IAnsiConsole console = Report.Console();
        var rows = new List<Row>();
        try
        {
            foreach (string provider in providers)
            {
                rows.AddRange(BodyBytes.Select(
                    bytes => Measure(provider, bytes, seconds, repetitions, cancellationToken)));
            }
        }
        catch (Exception error) when (error is InvalidOperationException or IOException)
        {
            Console.Error.WriteLine(error.Message);
            return 1;
        }

        console.WriteLine($"machine: {Machine.Describe()}");
        console.WriteLine($"commit:  {Machine.Commit()}");
        Report.WriteTable(console, rows);
        foreach (Row row in rows.Where(static row => row.Key is { Layer: "fabric-shm", Payload: 64 }))
        {
            const double gate = 2;
            string verdict = row.P50Us <= gate ? "met" : "missed";
            console.WriteLine(string.Create(
                CultureInfo.InvariantCulture,
                $"gate: 64 B over shm {row.P50Us:0.00} us, at most {gate:0} us: {verdict}"));
        }

        return 0;
    }

    private static Row Measure(
        string provider, int bytes, double seconds, int repetitions, CancellationToken cancellationToken)
    {
        Row? row = null;
        for (int i = 0; i < repetitions; i++)
        {
            using var trip = new FabricRoundTrip(provider, bytes);
            Measurement measurement = trip.Measure(seconds, cancellationToken);
            row ??= new Row(measurement.Key);
            row.Add(measurement);
        }

        return row!;
    }
}
