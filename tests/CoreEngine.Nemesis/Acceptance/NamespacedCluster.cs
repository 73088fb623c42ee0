using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net.Http;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>A hosted service whose processes each have their own network and host name.</summary>
/// <remarks>Names resolve only through a hosts file that is mounted privately for each process.</remarks>
internal abstract class NamespacedCluster : ServiceCluster
{
    private const string SetUp =
        "mount --bind \"$0/hosts\" /etc/hosts && mount --bind \"$0/nsswitch\" /etc/nsswitch.conf "
        + "&& hostname \"$1\" && shift && exec \"$@\" >&2";

    private readonly SocketsHttpHandler _handler;

    protected NamespacedCluster(Scratch scratch, NetworkLab network)
        : base(scratch)
    {
        Network = network;
        File.WriteAllText(scratch.Sub("nsswitch"), "hosts: files\n");
        File.WriteAllText(scratch.Sub("hosts"), "");
        _handler = new SocketsHttpHandler { UseProxy = false, ConnectCallback = ConnectAsync };
        Http = new HttpClient(_handler) { Timeout = TimeSpan.FromSeconds(15) };
    }

    internal sealed override HttpClient Http { get; }

    internal NetworkLab Network { get; }

    public override void Dispose()
    {
        base.Dispose();
        Http.Dispose();
        _handler.Dispose();
    }

    internal override Uri Url(uint replica, string path) => new($"http://{Network.AddressOf(replica)}:8080{path}");

    /// <summary>Makes the names of these replicas, and no others, resolve to their current addresses.</summary>
    internal void Publish(IEnumerable<uint> replicas) => File.WriteAllLines(
        Scratch.Sub("hosts"), replicas.Select(replica => $"{Network.AddressOf(replica)} {DnsName(replica)}"));

    /// <summary>Its first label is the host name.</summary>
    protected abstract string DnsName(uint replica);

    protected string[] Through(uint replica) =>
    [
        .. Network.Through(replica), "unshare", "--mount", "--uts", "sh", "-c", SetUp, Scratch.Path,
        DnsName(replica).Split('.')[0], "env", "ASPNETCORE_URLS=http://0.0.0.0:8080",
    ];

    private async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken token)
    {
        Socket socket = Network.OpenSocket();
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
