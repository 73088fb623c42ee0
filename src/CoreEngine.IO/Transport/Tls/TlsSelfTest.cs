using System;
using System.IO;
using System.IO.Pipelines;
using System.Net.Security;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>Runs both sides of a handshake in memory with one set of credentials.</summary>
/// <remarks>Only the TLS library knows all its rules on key usages, key sizes, curves and signatures.</remarks>
internal static class TlsSelfTest
{
    /// <summary>Advice for a certificate that the TLS library rejects.</summary>
    internal const string KeyRemedy = "use an ECDSA P-256 or P-384 key or an RSA key of at least 2048 bits, a SHA-256 "
        + "or stronger signature, and the key usage digitalSignature";

    /// <summary>Returns why the handshake fails, or null if it succeeds.</summary>
    internal static string? FindProblem(Credentials own, ClusterId cluster, uint replica)
    {
        var inline = new PipeOptions(
            null, PipeScheduler.Inline, PipeScheduler.Inline, 0, 0, useSynchronizationContext: false);
        Pipe toServer = new(inline);
        Pipe toClient = new(inline);
        PeerCertificateValidator ofServer = new(cluster, replica);
        PeerCertificateValidator ofClient = new(cluster, replica);
        Task<string?> server = RunAsync(
            toServer, toClient, tls => tls.AuthenticateAsServerAsync(TlsHandshake.ServerOptions(own, ofClient)));
        SslClientAuthenticationOptions options =
            TlsHandshake.ClientOptions(own, ofServer, PeerName.Of(cluster, replica));
        Task<string?> client = RunAsync(toClient, toServer, tls => tls.AuthenticateAsClientAsync(options));
        string?[] errors = Task.WhenAll(server, client).GetAwaiter().GetResult();
        return ofServer.Refusal != HelloRefusal.None ? ofServer.Text
            : ofClient.Refusal != HelloRefusal.None ? ofClient.Text
            : (errors[0] ?? errors[1]) is { } error ? $"{error}; {KeyRemedy}"
            : null;
    }

    private static async Task<string?> RunAsync(Pipe input, Pipe output, Func<SslStream, Task> authenticate)
    {
        try
        {
            using var wire = new DuplexStream(input.Reader.AsStream(), output.Writer.AsStream());
            using var tls = new SslStream(wire);
            await authenticate(tls).ConfigureAwait(false);
            return null;
        }
        catch (Exception error)
        {
            // Any failure is the result of the test handshake.
            return TlsSession.Innermost(error);
        }
        finally
        {
            // Ends the other side's wait if this side has failed.
            await output.Writer.CompleteAsync().ConfigureAwait(false);
        }
    }

    private sealed class DuplexStream(Stream input, Stream output) : Stream
    {
        public override bool CanRead => true;

        public override bool CanWrite => true;

        public override bool CanSeek => false;

        public override long Length => input.Length;

        public override long Position { get => input.Position; set => input.Position = value; }

        public override int Read(byte[] buffer, int offset, int count) => input.Read(buffer, offset, count);

        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            input.ReadAsync(buffer, cancellationToken);

        public override void Write(byte[] buffer, int offset, int count) => output.Write(buffer, offset, count);

        public override ValueTask WriteAsync(
            ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
            output.WriteAsync(buffer, cancellationToken);

        public override void Flush() => output.Flush();

        public override Task FlushAsync(CancellationToken cancellationToken) => output.FlushAsync(cancellationToken);

        public override long Seek(long offset, SeekOrigin origin) => input.Seek(offset, origin);

        public override void SetLength(long value) => input.SetLength(value);
    }
}
