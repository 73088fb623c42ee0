using System;
using System.CommandLine;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;
using CoreEngine.Model;
using Spectre.Console;

namespace CoreEngine.Load.Hosts;

/// <summary>The command that every host runs to measure the embedded engine across machines.</summary>
internal static class HostsCommand
{
    private const int DefaultPort = 7100;

    private static readonly Argument<string[]> Hosts = new("addresses")
    {
        Description = $"the IP address of each host, with an optional port (default {DefaultPort}), in the same order "
            + "everywhere; the first one coordinates and prints the results",
        Arity = new ArgumentArity(2, Limits.ReplicasMax),
    };

    private static readonly Option<int> Id = new("--id")
    {
        Description = "this host's position in the list, from 1 (default: the one whose address it has)",
    };

    private static readonly Option<bool> Trusted = new("--trusted-network")
    {
        Description = "required outside loopback: the hosts exchange commands and throwaway keys in plaintext",
    };

    private static readonly Option<GroupProtocol> Protocol = new("--protocol");
    private static readonly Option<PeerTransport> Transport = new("--transport");
    private static readonly Option<bool> Tls = new("--tls") { Description = "use TLS 1.3 between the replicas" };

    private static readonly Option<string> Provider =
        Optional("--provider", "for --transport fabric: libfabric's provider", "verbs;ofi_rxm");

    private static readonly Option<string> Interface = new("--interface")
    {
        Description = "for --transport fabric: this host's network interface, address or domain (FabricInterface)",
    };

    private static readonly Option<int> Spin = Optional("--spin", "microseconds that an idle shard polls", 0);
    private static readonly Option<int> Election = Optional("--election", "ElectionMin in milliseconds", 300);
    private static readonly Option<double> Seconds = Optional("--seconds", "seconds per repetition of a row", 3.0);
    private static readonly Option<double> Warm = Optional("--warm", "seconds per warm-up round; 0 skips them", 2.0);
    private static readonly Option<int> Repetitions = Optional("--repetitions", "repetitions of every row", 3);
    private static readonly Option<int> Wait = Optional("--wait", "seconds to wait for the other hosts", 300);
    private static readonly Option<int[]> Payloads = BenchCommand.List("--payloads", "bytes per proposal", [16, 256]);

    private static readonly Option<int[]> Outstanding =
        BenchCommand.List("--outstanding", "proposals in flight", [1, 64, 1024]);

    private static readonly Option<FileInfo> Json = new("--json") { Description = "the first host writes rows here" };
    private static readonly Option<DirectoryInfo> Home = Shared.DirectoryOption();
    private static readonly Option<bool> AllowMemory = Shared.AllowMemoryOption();

    internal static Command Create()
    {
        BenchCommand.Require(Seconds, static value => value is >= 0.1 and <= 600, "must be from 0.1 to 600");
        BenchCommand.Require(Warm, static value => value is >= 0 and <= 600, "must be from 0 to 600");
        BenchCommand.Require(Repetitions, static value => value is >= 1 and <= 100, "must be from 1 to 100");
        BenchCommand.Require(Election, static value => value is >= 150 and <= 10_000, "must be from 150 to 10000");
        BenchCommand.Require(Wait, static value => value is >= 1 and <= 86_400, "must be from 1 to 86400");
        BenchCommand.Require(Payloads, static all => AreIn(all, 16, 65_536), "must be from 16 to 65536");
        BenchCommand.Require(Outstanding, static all => AreIn(all, 1, 32_768), "must be from 1 to 32768");
        var command = new Command("hosts", "measures a cluster across machines; run the same command on each")
        {
            Hosts, Id, Trusted, Protocol, Transport, Tls, Provider, Interface, Spin, Seconds, Warm, Repetitions, Wait,
            Payloads, Outstanding, Election, Json, Home, AllowMemory,
        };
        command.SetAction(RunAsync);
        return command;
    }

    private static bool AreIn(int[] values, int min, int max) =>
        values.Length > 0 && values.Min() >= min && values.Max() <= max;

    private static Option<T> Optional<T>(string name, string description, T value) =>
        new(name) { Description = description, DefaultValueFactory = _ => value };

    private static async Task<int> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        IAnsiConsole console = Report.Console();
        string? home = null;
        try
        {
            IPEndPoint[] hosts = [.. parsed.GetRequiredValue(Hosts).Select(ParseHost)];
            HostsPlan plan = PlanOf(parsed, hosts);
            uint id = IdOf(parsed, hosts);
            home = Shared.DirectoryOf(parsed.GetValue(Home), parsed.GetValue(AllowMemory), console);
            if (home is null)
            {
                return 1;
            }

            ReplicaSettings own = plan.SettingsOf(id, home, parsed.GetValue(Interface));
            var wait = TimeSpan.FromSeconds(parsed.GetValue(Wait));
            bool passed = id == 1
                ? await new HostsCoordinator(plan, own, console)
                    .RunAsync(wait, parsed.GetValue(Json)?.FullName, cancellationToken)
                : await HostsAgent.RunAsync(plan, own, wait, console, cancellationToken);
            return passed ? 0 : 1;
        }
        catch (Exception error) when (
            error is IOException or SocketException or OperationCanceledException or ArgumentException)
        {
            await System.Console.Error.WriteLineAsync($"aborted: {error.Message}");
            return 1;
        }
        finally
        {
            if (Directory.Exists(home))
            {
                Directory.Delete(home, recursive: true);
            }
        }
    }

    private static IPEndPoint ParseHost(string text) => IPEndPoint.TryParse(text, out IPEndPoint? host)
        ? new IPEndPoint(host.Address, host.Port == 0 ? DefaultPort : host.Port)
        : throw new ArgumentException($"'{text}' is not an IP address, such as 10.9.0.1 or 10.9.0.1:{DefaultPort}");

    private static HostsPlan PlanOf(ParseResult parsed, IPEndPoint[] hosts)
    {
        if (hosts.Distinct().Count() != hosts.Length)
        {
            throw new ArgumentException("an address is listed twice; replicas on one host need different ports");
        }

        if (!parsed.GetValue(Trusted) && !hosts.All(static host => IPAddress.IsLoopback(host.Address)))
        {
            throw new ArgumentException(
                "the hosts exchange commands and throwaway keys in plaintext, even with --tls; pass --trusted-network "
                + "if nobody else can read or send on this network");
        }

        var shape = new ReplicaShape
        {
            Addresses = [.. hosts.Select(static host => host.Address.ToString())],
            Protocol = parsed.GetValue(Protocol),
            Transport = parsed.GetValue(Transport),
            Provider = parsed.GetRequiredValue(Provider),
            IsTls = parsed.GetValue(Tls),
            IsTrusted = parsed.GetValue(Trusted),
            ElectionMs = parsed.GetValue(Election),
            SpinMicros = parsed.GetValue(Spin),
        };
        return new HostsPlan(
            shape,
            [.. hosts.Select(static host => host.Port)],
            parsed.GetRequiredValue(Payloads),
            parsed.GetRequiredValue(Outstanding),
            parsed.GetValue(Seconds),
            parsed.GetValue(Warm),
            parsed.GetValue(Repetitions));
    }

    private static uint IdOf(ParseResult parsed, IPEndPoint[] hosts)
    {
        if (parsed.GetResult(Id) is { Implicit: false })
        {
            return parsed.GetValue(Id) is var id && id >= 1 && id <= hosts.Length
                ? (uint)id
                : throw new ArgumentException($"--id must be from 1 to {hosts.Length}");
        }

        IPAddress[] local = [.. NetworkInterface.GetAllNetworkInterfaces()
            .SelectMany(static one => one.GetIPProperties().UnicastAddresses).Select(static one => one.Address)];
        int[] own = [.. Enumerable.Range(0, hosts.Length).Where(i => local.Contains(hosts[i].Address))];
        return own.Length == 1 ? (uint)own[0] + 1 : throw new ArgumentException(
            $"this host has {own.Length} of the listed addresses; list exactly one of its own, or pass --id");
    }
}
