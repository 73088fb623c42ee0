using System.IO;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using CoreEngine.IO.Transport.Tls;

namespace CoreEngine.IO.Tests.Transport.Tls;

/// <summary>The dialing side of a handshake, for a test that speaks TLS by itself: it trusts anybody.</summary>
internal static class TrialClient
{
    internal static X509Certificate2 WithKey(PemPair pair) =>
        X509Certificate2.CreateFromPem(pair.Certificate, pair.Key);

    /// <param name="below">Connected; goes with what is returned.</param>
    /// <param name="certificate">What is shown; null: nothing.</param>
    /// <param name="versions">Spoken; none: as the system likes.</param>
    internal static SslStream Shake(
        Stream below, PemPair? certificate, SslProtocols versions = SslProtocols.None)
    {
        var tls = new SslStream(below);
        tls.AuthenticateAsClient(new SslClientAuthenticationOptions
        {
            TargetHost = "anybody",
            EnabledSslProtocols = versions,
            ClientCertificates = certificate is { } pair ? [WithKey(pair)] : null,
#pragma warning disable CA5359 // The test's own side.
            RemoteCertificateValidationCallback = static (_, _, _, _) => true,
#pragma warning restore CA5359
        });
        return tls;
    }
}
