using System;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>An immutable, consistent set of a replica's certificate, key and trusted roots.</summary>
/// <remarks>Left to the garbage collector, because handshakes in flight may use it after a reload.</remarks>
internal sealed class Credentials
{
    /// <summary>Starts at 1 and increases with each reload that changes the credentials.</summary>
    internal required long Generation { get; init; }

    /// <summary>The oldest generation since which no trusted root has been removed.</summary>
    internal required long RootsKeptSince { get; init; }

    /// <summary>The certificate, its key and its intermediates.</summary>
    internal required SslStreamCertificateContext Context { get; init; }

    /// <summary>The only trusted roots. The system's roots are not used.</summary>
    internal required X509Certificate2Collection Roots { get; init; }

    internal required DateTime NotAfterUtc { get; init; }

    internal required TimeSpan Lifetime { get; init; }

    /// <summary>The name, serial number, issuer and expiry, for the log.</summary>
    internal required string Text { get; init; }

    /// <summary>A chain policy that trusts only <see cref="Roots"/> and downloads nothing.</summary>
    internal X509ChainPolicy NewPolicy() => PolicyOf(Roots);

    internal static X509ChainPolicy PolicyOf(X509Certificate2Collection roots)
    {
        // No revocation lists: certificates are short-lived, and a root is revoked by removing it from the file.
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
            DisableCertificateDownloads = true,
        };
        policy.CustomTrustStore.AddRange(roots);
        return policy;
    }
}
