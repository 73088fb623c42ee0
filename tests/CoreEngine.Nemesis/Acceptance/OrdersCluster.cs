using System;
using System.Collections.Concurrent;
using System.IO;
using System.Linq;
using System.Net.Http;
using System.Net.Sockets;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>Three processes of the Orders sample, each in a network namespace, with host names and TLS.</summary>
/// <remarks>Names resolve only through a hosts file that is mounted privately for each process.</remarks>
internal sealed class OrdersCluster : ServiceCluster
{
    internal static readonly uint[] Replicas = [1, 2, 3];

    private const string Mounts =
        "mount --bind \"$0/hosts\" /etc/hosts && mount --bind \"$0/nsswitch\" /etc/nsswitch.conf && exec \"$@\" >&2";

    private static readonly ClusterId Id = new(0x0DE5, 1);

    private readonly string _password = Guid.NewGuid().ToString("N");
    private readonly NetworkLab _network;
    private readonly TestCertificateFiles _certificates;
    private readonly SocketsHttpHandler _handler;
    private readonly string _builds;

    internal OrdersCluster(Scratch scratch, NetworkLab network, string builds)
        : base(scratch)
    {
        (_network, _builds, InService) = (network, builds, Replicas);
        _certificates = new TestCertificateFiles(scratch.Sub("certificates"));
        _certificates.EnsureAuthority(Id);
        Array.ForEach(Replicas, replica => _certificates.Issue(Id, replica, TimeSpan.FromDays(100)));
        File.WriteAllText(scratch.Sub("nsswitch"), "hosts: files\n");
        PublishAddresses();
        _handler = new SocketsHttpHandler { UseProxy = false, ConnectCallback = ConnectAsync };
        Http = new HttpClient(_handler) { Timeout = TimeSpan.FromSeconds(15) };
        Http.DefaultRequestHeaders.Authorization =
            new("Basic", Convert.ToBase64String(Encoding.ASCII.GetBytes($"admin:{_password}")));
    }

    internal override HttpClient Http { get; }

    /// <summary>The release that each replica starts with.</summary>
    internal ConcurrentDictionary<uint, int> Releases { get; } = new(Replicas.ToDictionary(id => id, _ => 0));

    public override void Dispose()
    {
        base.Dispose();
        Http.Dispose();
        _handler.Dispose();
    }

    internal override Uri Url(uint replica, string path) =>
        new($"http://{_network.AddressOf(replica)}:8080{path}");

    internal override void Start(uint replica, params string[] extra)
    {
        string program = Path.Combine(_builds, $"{Releases[replica]}", "Orders");
        CredentialFiles tls = _certificates.Of(replica);
        string[] settings =
        [
            "Replicas=", "Address=",
            $"Cluster={Id}", .. Replicas.Select(static peer => $"Peers__{peer}={HostName(peer)}:7101"),
            $"TransportSecurity__CertificateFile={tls.Certificate}", $"TransportSecurity__KeyFile={tls.Key}",
            $"TransportSecurity__TrustFile={tls.Trust}", "Groups__orders__MaxIdempotencyKeys=1000000",
            "Groups__orders__Snapshots__LogBytes=200000", "Groups__orders__Snapshots__KeptLogBytes=0", .. extra,
        ];
        string[] through =
        [
            .. _network.Through(replica), "unshare", "--mount", "sh", "-c", Mounts, Scratch.Path, "env",
            "ASPNETCORE_URLS=http://0.0.0.0:8080", $"AdminPassword={_password}",
        ];
        Launch(replica, program, through, settings);
    }

    internal void Move(uint replica)
    {
        _network.Move(replica);
        PublishAddresses();
    }

    private static string HostName(uint replica) => $"orders-{replica}.test";

    private void PublishAddresses() => File.WriteAllLines(
        Scratch.Sub("hosts"), Replicas.Select(replica => $"{_network.AddressOf(replica)} {HostName(replica)}"));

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
