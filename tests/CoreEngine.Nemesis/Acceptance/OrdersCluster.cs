using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net.Http;
using System.Net.Sockets;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Demo;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>Three processes of the Orders sample, each in a network namespace, with host names and TLS.</summary>
/// <remarks>Names resolve only through a hosts file that is mounted privately for each process.</remarks>
internal sealed class OrdersCluster : IDisposable
{
    internal static readonly uint[] Replicas = [1, 2, 3];

    private const int SignalTerminate = 15;
    private const string Mounts =
        "mount --bind \"$0/hosts\" /etc/hosts && mount --bind \"$0/nsswitch\" /etc/nsswitch.conf && exec \"$@\" >&2";

    private static readonly ClusterId Id = new(0x0DE5, 1);

    private readonly string _password = Guid.NewGuid().ToString("N");
    private readonly Dictionary<uint, ToolProcess> _running = [];
    private readonly Scratch _scratch;
    private readonly NetworkLab _network;
    private readonly TrialFiles _certificates;
    private readonly SocketsHttpHandler _handler;
    private readonly string _builds;

    internal OrdersCluster(Scratch scratch, NetworkLab network, string builds)
    {
        (_scratch, _network, _builds) = (scratch, network, builds);
        _certificates = new TrialFiles(scratch.Sub("certificates"));
        _certificates.EnsureAuthority(Id);
        Array.ForEach(Replicas, replica => _certificates.Issue(Id, replica, TimeSpan.FromDays(100)));
        File.WriteAllText(scratch.Sub("nsswitch"), "hosts: files\n");
        PublishAddresses();
        _handler = new SocketsHttpHandler { UseProxy = false, ConnectCallback = ConnectAsync };
        Http = new HttpClient(_handler) { Timeout = TimeSpan.FromSeconds(15) };
        Http.DefaultRequestHeaders.Authorization =
            new("Basic", Convert.ToBase64String(Encoding.ASCII.GetBytes($"admin:{_password}")));
    }

    internal HttpClient Http { get; }

    /// <summary>The release that each replica starts with.</summary>
    internal ConcurrentDictionary<uint, int> Releases { get; } = new(Replicas.ToDictionary(id => id, _ => 0));

    internal string Logs => string.Concat(_running.Select(static p => $"\nreplica {p.Key}:\n{p.Value.Tail()}"));

    public void Dispose()
    {
        Kill([.. _running.Keys]);
        Http.Dispose();
        _handler.Dispose();
    }

    internal Uri Url(uint replica, string path) => new($"http://{_network.AddressOf(replica)}:8080{path}");

    /// <param name="extra">More settings of the CoreEngine section, as <c>Key=value</c>.</param>
    internal void Start(uint replica, params string[] extra)
    {
        string program = Path.Combine(_builds, $"{Releases[replica]}", "Orders");
        CredentialFiles tls = _certificates.Of(replica);
        string[] settings =
        [
            $"Replica={replica}", $"Cluster={Id}", $"Directory={Disk(replica)}",
            .. Replicas.Select(static peer => $"Peers__{peer}={HostName(peer)}:7101"),
            $"TransportSecurity__CertificateFile={tls.Certificate}", $"TransportSecurity__KeyFile={tls.Key}",
            $"TransportSecurity__TrustFile={tls.Trust}", "Groups__orders__MaxIdempotencyKeys=1000000",
            "Groups__orders__Snapshots__LogBytes=200000", "Groups__orders__Snapshots__KeptLogBytes=0", .. extra,
        ];
        string[] through =
        [
            .. _network.Through(replica), "unshare", "--mount", "sh", "-c", Mounts, _scratch.Path, "env",
            "ASPNETCORE_URLS=http://0.0.0.0:8080", $"ASPNETCORE_CONTENTROOT={Path.GetDirectoryName(program)}",
            $"AdminPassword={_password}", .. settings.Select(static setting => $"CoreEngine__{setting}"),
        ];
        _running[replica] = ToolProcess.Start([], _scratch.Sub($"{replica}.log"), static _ => { }, through, program);
    }

    internal void Kill(params uint[] replicas)
    {
        Array.ForEach(replicas, replica => _running[replica].Kill());
        foreach (uint replica in replicas)
        {
            _running[replica].Dispose();
            _ = _running.Remove(replica);
        }
    }

    internal async Task StopAsync(uint replica)
    {
        _ = NativeMethods.Kill(_running[replica].Id, SignalTerminate);
        int code = await _running[replica].WaitAsync().WaitAsync(TimeSpan.FromMinutes(1));
        if (code != 0)
        {
            throw new NemesisException($"replica {replica} exited with code {code} after SIGTERM{Logs}");
        }

        Kill(replica);
    }

    internal void Move(uint replica)
    {
        _network.Move(replica);
        PublishAddresses();
    }

    internal void Wipe(uint replica) => Directory.Delete(Disk(replica), recursive: true);

    internal void RequireRunning()
    {
        if (_running.Values.Any(static process => process.HasExited))
        {
            throw new NemesisException($"a replica exited unexpectedly{Logs}");
        }
    }

    private static string HostName(uint replica) => $"orders-{replica}.test";

    private string Disk(uint replica) => _scratch.Sub($"disk-{replica}");

    private void PublishAddresses() => File.WriteAllLines(
        _scratch.Sub("hosts"), Replicas.Select(replica => $"{_network.AddressOf(replica)} {HostName(replica)}"));

    private async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken token)
    {
        Socket socket = _network.OpenSocket();
        try
        {
            socket.NoDelay = true;
            await socket.ConnectAsync(context.DnsEndPoint.Host, context.DnsEndPoint.Port, token);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch (Exception error) when (error is SocketException or OperationCanceledException)
        {
            socket.Dispose();
            throw;
        }
    }
}
