using System;
using System.CommandLine;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Load.Cluster;
using CoreEngine.Model;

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

    private static readonly Option<int> Id = Options.Of<int>(
        "--id", "this host's position in the list, from 1 (default: the one whose address it has)");

    private static readonly Option<bool> Trusted = Options.Of<bool>(
        "--trusted-network", "required outside loopback: the hosts exchange commands and throwaway keys in plaintext");

    private static readonly Option<GroupProtocol> Protocol = new("--protocol");
    private static readonly Option<PeerTransport> Transport = new("--transport");
    private static readonly Option<bool> Tls = new("--tls") { Description = "use TLS 1.3 between the replicas" };

    private static readonly Option<string> Provider =
        Options.Of("--provider", "for --transport fabric: libfabric's provider", "verbs;ofi_rxm");

    private static readonly Option<string> Interface = Options.Of<string>(
        "--interface", "for --transport fabric: this host's network interface, address or domain (FabricInterface)");

    private static readonly Option<int> Spin = Options.Of("--spin", "microseconds that an idle shard polls", 0);

    private static readonly Option<int> Election =
        Options.Of("--election", "ElectionMin in milliseconds", 300).Within(150, 10_000);

    private static readonly Option<double> Seconds =
        Options.Of("--seconds", "seconds per repetition of a row", 3.0).Within(0.1, 600);

    private static readonly Option<double> Warm =
        Options.Of("--warm", "seconds per warm-up round; 0 skips them", 2.0).Within(0, 600);

    private static readonly Option<int> Repetitions =
        Options.Of("--repetitions", "repetitions of every row", 3).Within(1, 100);

    private static readonly Option<int> Wait =
        Options.Of("--wait", "seconds to wait for the other hosts", 300).Within(1, 86_400);

    private static readonly Option<int[]> Payloads =
        Options.List("--payloads", "bytes per proposal", [16, 256]).Within(16, 65_536);

    private static readonly Option<int[]> Outstanding =
        Options.List("--outstanding", "proposals in flight", [1, 64, 1024]).Within(1, 32_768);

    private static readonly Option<FileInfo> Json = Options.Of<FileInfo>("--json", "the first host writes rows here");

    internal static Command Create()
    {
        var command = new Command("hosts", "measures a cluster across machines; run the same command on each")
        {
            Hosts, Id, Trusted, Protocol, Transport, Tls, Provider, Interface, Spin, Seconds, Warm, Repetitions, Wait,
            Payloads, Outstanding, Election, Json, Options.Home, Options.AllowMemory,
        };
        command.SetAction(RunAsync);
        return command;
    }

    private static async Task<int> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        try
        {
            IPEndPoint[] hosts = [.. parsed.GetRequiredValue(Hosts).Select(ParseHost)];
            HostsPlan plan = PlanOf(parsed, hosts);
            uint id = IdOf(parsed, hosts);
            return await BenchRun.RunAsync(parsed, run => RunAsync(run, plan, id), cancellationToken);
        }
        catch (Exception error) when (error is SocketException or ArgumentException)
        {
            BenchRun.Progress($"aborted: {error.Message}");
            return 1;
        }
    }

    private static Task<bool> RunAsync(BenchRun run, HostsPlan plan, uint id)
    {
        ReplicaSettings own = plan.SettingsOf(id, run.Home, run.Get(Interface));
        var wait = TimeSpan.FromSeconds(run.Get(Wait));
        return id == 1
            ? new HostsCoordinator(plan, own, run.Output).RunAsync(wait, run.Get(Json)?.FullName, run.Stop)
            : HostsAgent.RunAsync(plan, own, wait, run.Output, run.Stop);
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
