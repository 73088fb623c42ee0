using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>Opens many clients' streams at once, each on a TLS connection of its own.</summary>
internal sealed class ConnectionBurst : IDisposable
{
    private const int AttemptsMax = 3;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly NetworkLab _network;
    private readonly ClusterId _cluster;
    private readonly CredentialStore _credentials;
    private readonly List<Socket> _sockets = [];
    private readonly TaskCompletionSource _allServed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _count;
    private int _served;
    private int _repeats;

    internal ConnectionBurst(NetworkLab network, string certificates)
    {
        var files = new TestCertificateFiles(certificates);
        using var certificate = X509Certificate2.CreateFromPem(File.ReadAllText(files.Of(1).Certificate));
        _network = PeerName.TryRead(certificate, out _cluster, out _, out string? error)
            ? network
            : throw new ClusterException($"the certificate of replica 1 {error}");
        _credentials = new(files.Of(PeerName.Client), _cluster, PeerName.Client, Patience, static (_, _) => { });
    }

    public void Dispose()
    {
        _sockets.ForEach(static socket => socket.Dispose());
        _credentials.Dispose();
    }

    /// <summary>Completes when the replica has sent its first message on each stream.</summary>
    /// <returns>How many connections had to be made again.</returns>
    internal async Task<int> OpenAsync(uint replica, int port, int count)
    {
        _count = count;
        _sockets.AddRange(Enumerable.Range(0, count).Select(_ => _network.OpenSocket()));
        var address = new IPEndPoint(_network.AddressOf(replica), port);
        try
        {
            await Task.WhenAll(_sockets.Select(socket => socket.ConnectAsync(address))).WaitAsync(Patience);

            // Each stream stays open until all are served, so only a failed one ends earlier.
            Task[] streams = [.. _sockets.Select(socket => Task.Run(() => JoinAsync(socket, address)))];
            await await Task.WhenAny(streams).WaitAsync(Patience);
            await Task.WhenAll(streams);
            return _repeats;
        }
        catch (Exception error) when (error is HttpRequestException or SocketException)
        {
            throw new ClusterException($"one of {count} connections failed: {error.GetBaseException().Message}");
        }
    }

    /// <summary>Opens one stream, sends a gRPC message on it, and leaves the replies to the caller.</summary>
    internal async Task SendAsync(uint replica, int port, byte[] message, Func<Stream, Task> read)
    {
        _sockets.Add(_network.OpenSocket());
        await _sockets[^1].ConnectAsync(new IPEndPoint(_network.AddressOf(replica), port)).WaitAsync(Patience);
        await UseAsync(_sockets[^1], message, read).WaitAsync(Patience);
    }

    /// <summary>A replica ends a handshake after 5 s, which a busy machine can exceed. A client then connects again.
    /// </summary>
    private async Task JoinAsync(Socket first, IPEndPoint address)
    {
        for (int attempt = 1; ; attempt++)
        {
            using Socket socket = attempt == 1 ? first : _network.OpenSocket();
            try
            {
                await (attempt == 1 ? Task.CompletedTask : socket.ConnectAsync(address));
                await UseAsync(socket, [], HoldAsync);
                return;
            }
            catch (Exception error) when (error is HttpRequestException or IOException && attempt < AttemptsMax)
            {
                // The drop surfaces as either type. It is counted and printed, and the last attempt throws.
                _ = Interlocked.Increment(ref _repeats);
            }
        }
    }

    private async Task UseAsync(Socket socket, byte[] message, Func<Stream, Task> read)
    {
        using var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            ConnectCallback = (_, _) => new(new NetworkStream(socket, ownsSocket: false)),
            SslOptions = TlsHandshake.ClientOptions(_credentials.Current, new(_cluster, replica: null), "replica"),
        };
        using var http = new HttpMessageInvoker(handler, disposeHandler: false);
        using var request = new HttpRequestMessage(HttpMethod.Post, "https://replica/coreengine.v1.Replica/Connect")
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new OpenBody(message) { Headers = { ContentType = new("application/grpc") } },
        };
        using HttpResponseMessage response = await http.SendAsync(request, CancellationToken.None);
        await read(await response.EnsureSuccessStatusCode().Content.ReadAsStreamAsync());
    }

    private async Task HoldAsync(Stream replies)
    {
        await replies.ReadExactlyAsync(new byte[1]);
        if (Interlocked.Increment(ref _served) == _count)
        {
            _allServed.SetResult();
        }

        await _allServed.Task;
    }

    /// <summary>A request body that stays open.</summary>
    private sealed class OpenBody(byte[] message) : HttpContent
    {
        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
            SerializeToStreamAsync(stream, context, CancellationToken.None);

        protected override async Task SerializeToStreamAsync(
            Stream stream, TransportContext? context, CancellationToken cancellationToken)
        {
            await stream.WriteAsync(message, cancellationToken);
            await stream.FlushAsync(cancellationToken);
            await Task.Delay(Timeout.Infinite, cancellationToken);
        }

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }
    }
}
