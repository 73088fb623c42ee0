using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Load.Peers;

/// <summary>One HTTP/2 connection for unary gRPC calls whose messages the caller has encoded. Any thread.</summary>
/// <remarks>
/// The frames of gRPC are five bytes before a message, and a status behind the answer: no library stands between the
/// load and the connection.
/// </remarks>
internal sealed class GrpcChannel : IDisposable
{
    private const int PrefixBytes = 5;

    private static readonly MediaTypeHeaderValue MessageType = new("application/grpc");

    private readonly SocketsHttpHandler _handler;
    private readonly HttpMessageInvoker _connection;
    private readonly Uri _method;

    /// <param name="address">Plain text.</param>
    /// <param name="method">Such as /etcdserverpb.KV/Put.</param>
    /// <param name="open">Makes the TCP socket; null makes one in the network of this process.</param>
    internal GrpcChannel(IPEndPoint address, string method, Func<Socket>? open = null)
    {
        _handler = CreateHandler(open);
        _connection = new HttpMessageInvoker(_handler, disposeHandler: false);
        _method = new Uri($"http://{address}{method}");
    }

    /// <summary>A handler for one lasting connection, on a socket that <paramref name="open"/> makes.</summary>
    internal static SocketsHttpHandler CreateHandler(Func<Socket>? open) => new()
    {
        EnableMultipleHttp2Connections = false,
        PooledConnectionLifetime = Timeout.InfiniteTimeSpan,
        UseProxy = false,
        UseCookies = false,
        ConnectCallback = open is null ? null : (context, stop) => ConnectAsync(open(), context.DnsEndPoint, stop),
    };

    /// <summary>A message with the bytes that gRPC puts before it.</summary>
    internal static byte[] Frame(ReadOnlySpan<byte> message)
    {
        byte[] frame = new byte[PrefixBytes + message.Length];
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), message.Length);
        message.CopyTo(frame.AsSpan(PrefixBytes));
        return frame;
    }

    /// <summary>Calls, and waits for the whole answer.</summary>
    /// <returns>Null when the server says that it was done; else what it says.</returns>
    /// <exception cref="IOException">The connection broke.</exception>
    internal async Task<string?> CallAsync(byte[] frame, CancellationToken cancellationToken)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, _method)
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent(frame),
        };
        request.Content.Headers.ContentType = MessageType;
        request.Headers.TE.Add(new TransferCodingWithQualityHeaderValue("trailers"));
        try
        {
            using HttpResponseMessage answer = await _connection.SendAsync(request, cancellationToken)
                .ConfigureAwait(false);
            await answer.Content.CopyToAsync(Stream.Null, cancellationToken).ConfigureAwait(false);
            return StatusOf(answer);
        }
        catch (HttpRequestException error)
        {
            throw new IOException($"the call of {_method} failed: {error.Message}", error);
        }
    }

    public void Dispose()
    {
        _connection.Dispose();
        _handler.Dispose();
    }

    private static async ValueTask<Stream> ConnectAsync(Socket socket, DnsEndPoint server, CancellationToken stop)
    {
        try
        {
            await socket.ConnectAsync(IPAddress.Parse(server.Host), server.Port, stop);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>The status stands behind the answer, or in its head when there is no answer.</summary>
    private static string? StatusOf(HttpResponseMessage answer)
    {
        const string Status = "grpc-status";
        bool isThere = answer.TrailingHeaders.TryGetValues(Status, out IEnumerable<string>? values)
            || answer.Headers.TryGetValues(Status, out values);
        string status = isThere ? values!.First() : $"no status (HTTP {(int)answer.StatusCode})";
        return status == "0" ? null : $"gRPC status {status}";
    }
}
