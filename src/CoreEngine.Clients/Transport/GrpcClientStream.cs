using System;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using CoreEngine.IO;
using CoreEngine.IO.Transport;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;
using Grpc.Core;
using Grpc.Net.Client;

namespace CoreEngine.Clients.Transport;

/// <summary>One stream on a connection of its own. gRPC neither retries nor balances it, because only the caller
/// knows what may be sent twice.</summary>
[SuppressMessage("Design", "CA1001", Justification = "Abort disposes them")]
internal sealed class GrpcClientStream : IClientStream
{
    private readonly EndPoint _address;
    private readonly HostNames _names;
    private readonly bool _checksUser;
    private readonly PeerCertificateValidator? _validator;
    private readonly GrpcChannel _channel;
    private readonly AsyncDuplexStreamingCall<Calls, Replies> _call;
    private volatile CountingStream? _socket;
    private volatile bool _isResolving;

    [SuppressMessage("Reliability", "CA2000", Justification = "the channel owns the handler")]
    internal GrpcClientStream(
        EndPoint address, ClusterId cluster, Credentials? credentials, bool isTrusted, HostNames names)
    {
        (_address, _names, _checksUser) = (address, names, credentials is null && !isTrusted);
        var handler = new SocketsHttpHandler
        {
            ConnectCallback = (_, token) => ConnectAsync(token),
            UseProxy = false,
            UseCookies = false,
            AllowAutoRedirect = false,
            ActivityHeadersPropagator = null,
            InitialHttp2StreamWindowSize = ClientLimits.MiB,
        };
        if (credentials is not null)
        {
            _validator = new(cluster, replica: null);
            handler.SslOptions = TlsHandshake.ClientOptions(credentials, _validator, "replica");
        }

        // The callback knows the address, and the certificate is checked against the cluster.
        _channel = GrpcChannel.ForAddress(credentials is null ? "http://replica" : "https://replica", new()
        {
            HttpHandler = handler,
            DisposeHttpClient = true,
            MaxReceiveMessageSize = ClientLimits.MessageBytesMax,
        });
        _call = new Replica.ReplicaClient(_channel).Connect();
    }

    public long Progress => _socket?.Reads ?? 0;

    public bool IsResolving => _isResolving;

    public string? NameProblem { get; private set; }

    public Task SendAsync(Calls message) => _call.RequestStream.WriteAsync(message);

    public async Task<Replies?> ReceiveAsync()
    {
        try
        {
            return await _call.ResponseStream.MoveNext(default).ConfigureAwait(false) ? _call.ResponseStream.Current
                : null;
        }
        catch (RpcException error)
        {
            throw new IOException(Explain(error), error);
        }
    }

    public void Abort()
    {
        _call.Dispose();
        _channel.Dispose();
        _socket?.Dispose();
    }

    private string Explain(RpcException error)
    {
        string cause = error.Status.DebugException?.GetBaseException().Message ?? error.Status.Detail;
        return _validator?.Text is [_, ..] refusal ? refusal
            : error.StatusCode == StatusCode.PermissionDenied ? cause
            : _socket is null || _call.ResponseStream.Current is not null ? cause
            : $"{cause} (check that this is a replica's ClientAddress, that both sides use TLS or neither, and whether "
                + "its log refuses this client's certificate)";
    }

    /// <summary>Resolves the name each time, and tries its addresses in a random order.</summary>
    private async ValueTask<Stream> ConnectAsync(CancellationToken token)
    {
        (IPAddress[] all, int port) = _address is DnsEndPoint name
            ? (await ResolveAsync(name.Host, token).ConfigureAwait(false), name.Port)
            : ([((IPEndPoint)_address).Address], ((IPEndPoint)_address).Port);
        Ambient.Random.Shuffle(all);
        Exception failure = new SocketException((int)SocketError.HostNotFound);
        foreach (IPEndPoint target in all.Select(it => new IPEndPoint(it, port))
            .Where(it => _validator is not null || MemberAddress.IsLoopback(it)))
        {
            try
            {
                return _socket = await CountingStream.ConnectAsync(target, _checksUser, token).ConfigureAwait(false);
            }
            catch (Exception error) when (error is SocketException or IOException)
            {
                failure = failure as IOException ?? error;
            }
        }

        throw failure;
    }

    private async Task<IPAddress[]> ResolveAsync(string host, CancellationToken token)
    {
        _isResolving = true;
        (IPAddress[] all, NameProblem) = await _names.ResolveAsync(host, token).ConfigureAwait(false);
        _isResolving = false;
        return all;
    }

    private sealed class CountingStream(Socket socket) : NetworkStream(socket, ownsSocket: true)
    {
        private const int AcceptPollMsMax = 50;

        internal long Reads { get; private set; }

        public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken)
        {
            int count = await base.ReadAsync(buffer, cancellationToken).ConfigureAwait(false);
            Reads++;
            return count;
        }

        internal static async Task<CountingStream> ConnectAsync(
            IPEndPoint target, bool checksUser, CancellationToken token)
        {
            Socket? socket = new(target.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            try
            {
                socket.NoDelay = true;
                await socket.ConnectAsync(target, token).ConfigureAwait(false);
                await (checksUser ? CheckUserAsync(socket, token) : Task.CompletedTask).ConfigureAwait(false);
                var stream = new CountingStream(socket);
                socket = null;
                return stream;
            }
            finally
            {
                socket?.Dispose();
            }
        }

        /// <summary>Another user can listen on the port of a replica that is down, and would get calls and keys.
        /// </summary>
        private static async Task CheckUserAsync(Socket socket, CancellationToken token)
        {
            // The other end has no owner until it is accepted. A server sends nothing first, so input means its close.
            string? cause;
            for (int ms = 1; ; ms = int.Min(2 * ms, AcceptPollMsMax))
            {
                cause = LocalUserRule.Check(socket.LocalEndPoint, socket.RemoteEndPoint);
                if (cause != LocalUserRule.Closed || socket.Poll(0, SelectMode.SelectRead))
                {
                    break;
                }

                await Ambient.Delay(ms, token).ConfigureAwait(false);
            }

            if (cause is not null)
            {
                throw new IOException(cause == LocalUserRule.Closed ? "the connection was closed at once"
                    : $"the client left a connection without TLS, because {GrpcListener.ExplainUser(cause)}");
            }
        }
    }
}
