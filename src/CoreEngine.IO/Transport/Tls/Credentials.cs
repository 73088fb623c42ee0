using System;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>
/// What a replica shows to others and what it believes of them: one consistent reading of three files. Immutable.
/// </summary>
/// <remarks>
/// Never disposed: handshakes under way hold it beyond the moment at which another takes its place; the collector
/// frees it with the last of them.
/// </remarks>
internal sealed class Credentials
{
    /// <summary>Counts the readings that were taken, from 1.</summary>
    internal required long Generation { get; init; }

    /// <summary>The oldest generation since which no trusted root has been removed.</summary>
    internal required long RootsKeptSince { get; init; }

    /// <summary>The certificate, its key, and what stands between it and a root.</summary>
    internal required SslStreamCertificateContext Context { get; init; }

    /// <summary>Certificates end in one of these, and in none of the system's.</summary>
    internal required X509Certificate2Collection Roots { get; init; }

    /// <summary>End of the certificate's time.</summary>
    internal required DateTime NotAfterUtc { get; init; }

    /// <summary>For people: whose certificate, of whom, until when.</summary>
    internal required string Text { get; init; }

    /// <summary>How a certificate is judged: our own roots, nothing fetched from anywhere.</summary>
    internal X509ChainPolicy NewPolicy() => PolicyOf(Roots);

    /// <summary>As <see cref="NewPolicy"/>, of roots that are being read.</summary>
    internal static X509ChainPolicy PolicyOf(X509Certificate2Collection roots)
    {
        // No revocation lists: a certificate is short-lived, and a root that must go is taken out of the file.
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
