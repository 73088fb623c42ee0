using System;
using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>Performs the handshake: TLS 1.3 only, with mutual authentication and no resumption.</summary>
/// <remarks>
/// Blocks the connection's thread. Resumption would outlast a certificate's expiry or its root's removal.
/// </remarks>
[SuppressMessage("Security", "CA5398", Justification = "one version, on purpose: the peers are our own")]
internal static class TlsHandshake
{
    /// <summary>The protocol_version alert (RFC 8446, section 6).</summary>
    private const byte ProtocolVersionAlert = 70;

    private const SslProtocols Protocol = SslProtocols.Tls13;

    /// <summary>A fatal unexpected_message alert, which shows a plaintext peer that this side uses TLS.</summary>
    private static ReadOnlySpan<byte> UnexpectedMessage => [21, 3, 3, 0, 2, 2, 10];

    /// <summary>Authenticates as the client. The peer must be <paramref name="replica"/>.</summary>
    /// <exception cref="TlsRefusedException">The handshake failed, and the port is unusable.</exception>
    internal static TlsSession Dial(
        SocketPort port, Credentials own, ClusterId cluster, uint replica, TimeSpan timeout)
    {
        var validator = new PeerCertificateValidator(cluster, replica);
        SslClientAuthenticationOptions options = ClientOptions(own, validator, PeerName.Of(cluster, replica));
        return Authenticate(port, own, validator, timeout, stream => stream.AuthenticateAsClient(options));
    }

    /// <summary>Authenticates as the server.</summary>
    /// <exception cref="TlsRefusedException">The handshake failed, and the port is unusable.</exception>
    internal static TlsSession Accept(SocketPort port, Credentials own, ClusterId cluster, TimeSpan timeout)
    {
        var validator = new PeerCertificateValidator(cluster, replica: null);
        SslServerAuthenticationOptions options = ServerOptions(own, validator);
        return Authenticate(port, own, validator, timeout, stream => stream.AuthenticateAsServer(options));
    }

    internal static SslClientAuthenticationOptions ClientOptions(
        Credentials own, PeerCertificateValidator validator, string host) =>
        new()
        {
            TargetHost = host,
            ClientCertificateContext = own.Context,
            EnabledSslProtocols = Protocol,
            CertificateRevocationCheckMode = X509RevocationMode.NoCheck,
            CertificateChainPolicy = own.NewPolicy(),
            RemoteCertificateValidationCallback = validator.Validate,
            AllowTlsResume = false,
            AllowRenegotiation = false,
        };

    internal static SslServerAuthenticationOptions ServerOptions(
        Credentials own, PeerCertificateValidator validator) =>
        new()
        {
            ServerCertificateContext = own.Context,
            ClientCertificateRequired = true,
            EnabledSslProtocols = Protocol,
            CertificateRevocationCheckMode = X509RevocationMode.NoCheck,
            CertificateChainPolicy = own.NewPolicy(),
            RemoteCertificateValidationCallback = validator.Validate,
            AllowTlsResume = false,
            AllowRenegotiation = false,
        };

    private static string VersionText => "it does not support TLS 1.3, which replicas require";

    [SuppressMessage("Reliability", "CA2000", Justification = "stream and wire go with the session")]
    private static TlsSession Authenticate(
        SocketPort port,
        Credentials own,
        PeerCertificateValidator validator,
        TimeSpan timeout,
        Action<SslStream> authenticate)
    {
        var wire = new TlsWire(port);
        var stream = new SslStream(wire, leaveInnerStreamOpen: true);
        wire.SetTimeout(timeout);
        try
        {
            authenticate(stream);
            return stream.IsMutuallyAuthenticated
                ? new TlsSession(stream, wire, validator.Replica, own.Generation)
                : throw new TlsRefusedException(
                    HelloRefusal.TlsFailed, "it did not request a client certificate, so it is not a replica");
        }
        catch (Exception error) when (error is IOException
            or AuthenticationException
            or InvalidOperationException
            or NotSupportedException
            or CryptographicException
            or Win32Exception)
        {
            stream.Dispose();
            TlsRefusedException refusal = Explain(wire, validator, error);
            if (refusal.Refusal == HelloRefusal.Plaintext)
            {
                _ = port.SendRawNow(UnexpectedMessage);
            }

            throw refusal;
        }
    }

    /// <summary>Explains a failure, preferring this code's own diagnosis to the TLS library's message.</summary>
    private static TlsRefusedException Explain(TlsWire wire, PeerCertificateValidator validator, Exception error)
    {
        if (validator.Refusal != HelloRefusal.None)
        {
            return new TlsRefusedException(validator.Refusal, validator.Text, error);
        }

        for (Exception? cause = error; cause is not null; cause = cause.InnerException)
        {
            if (cause is TlsRefusedException refused)
            {
                return refused;
            }
        }

        if (wire.AlertReceived == ProtocolVersionAlert || wire.AlertSent == ProtocolVersionAlert)
        {
            return new TlsRefusedException(HelloRefusal.TlsVersion, VersionText, error);
        }

        return wire.IsEnded
            ? new TlsRefusedException(
                HelloRefusal.Closed,
                "it closed the TLS handshake; it may use plaintext or reject this replica: its log says why",
                error)
            : new TlsRefusedException(
                HelloRefusal.TlsFailed,
                $"{TlsSession.Innermost(error)}; both sides need TLS 1.3 and certificates of this cluster",
                error);
    }
}
