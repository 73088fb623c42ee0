using System;
using System.CommandLine;
using System.Globalization;
using System.IO;
using System.Linq;
using CoreEngine.Cli.Bench;

namespace CoreEngine.Load.Raw;

/// <summary>What the kernel's ways to send and to accept cost on loopback: why those are used that are.</summary>
internal static class SocketsCommand
{
    private static readonly int[] FrameBytes = [4096, 16 * 1024, 64 * 1024, 256 * 1024, 1024 * 1024];

    internal static Command Create()
    {
        var seconds = new Option<double>("--seconds")
        {
            Description = "seconds per repetition",
            DefaultValueFactory = static _ => 0.5,
        };
        var repetitions = new Option<int>("--repetitions")
        {
            Description = "repetitions in turn; medians are shown",
            DefaultValueFactory = static _ => 5,
        };
        var command = new Command("sockets", "sends with and without the kernel's copy, and ways to accept")
        {
            seconds, repetitions,
        };
        command.SetAction(parsed => Run(
            double.Max(0.1, parsed.GetValue(seconds)), int.Max(1, parsed.GetValue(repetitions))));
        return command;
    }

    private static int Run(double seconds, int repetitions)
    {
        try
        {
            Console.WriteLine($"machine: {Machine.Describe()}");
            foreach (int bytes in FrameBytes)
            {
                Print(
                    $"send {bytes >> 10} KiB, MiB/s, CPU us per MiB",
                    repetitions,
                    ("copied", () => SendCosts.Measure(bytes, copies: true, seconds)),
                    ("not copied", () => SendCosts.Measure(bytes, copies: false, seconds)));
            }

            Print(
                "accept, connections per second, CPU us of both ends for each",
                repetitions,
                ("thread", () => AcceptCosts.ByThread(seconds)),
                ("ring", () => AcceptCosts.ByRing(seconds)),
                ("thread and hello", () => AcceptCosts.WithHello(seconds)));
            return 0;
        }
        catch (IOException error)
        {
            Console.Error.WriteLine(error.Message);
            return 1;
        }
    }

    /// <summary>The ways in turn, so that the machine's mood is the same for all.</summary>
    private static void Print(
        string title, int repetitions, params (string Name, Func<(double Rate, double Cpu)> Measure)[] ways)
    {
        (double Rate, double Cpu)[][] all = [.. Enumerable.Range(0, repetitions).Select(
            _ => ways.Select(static way => way.Measure()).ToArray())];
        Console.WriteLine(title);
        for (int i = 0; i < ways.Length; i++)
        {
            double rate = all.Select(round => round[i].Rate).Order().ElementAt(repetitions / 2);
            double cpu = all.Select(round => round[i].Cpu).Order().ElementAt(repetitions / 2);
            Console.WriteLine(string.Create(
                CultureInfo.InvariantCulture, $"  {ways[i].Name,-16} {rate,10:N0} {cpu,10:N1}"));
        }
    }
}
