using System;
using System.Globalization;
using System.Linq;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>Validates one peer's certificate and keeps the reason for a refusal.</summary>
/// <param name="cluster">The cluster that the certificate must name.</param>
/// <param name="replica">The replica that it must name; null accepts any, which the hello must then match.
/// <see cref="PeerName.Client"/> accepts only a client.</param>
internal sealed class PeerCertificateValidator(ClusterId cluster, uint? replica)
{
    internal HelloRefusal Refusal { get; private set; }

    /// <summary>The cause of <see cref="Refusal"/> and its remedy, for the log.</summary>
    internal string Text { get; private set; } = string.Empty;

    /// <summary>The replica ID in the certificate, once it has been accepted.</summary>
    internal uint Replica { get; private set; }

    internal bool Validate(object sender, X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors)
    {
        if (certificate is not X509Certificate2 shown)
        {
            Refusal = HelloRefusal.NoCertificate;
            Text = "it sent no certificate; configure TransportSecurity there with one for this cluster";
            return false;
        }

        try
        {
            (Refusal, Text) = ValidateChain(shown, chain, errors);
        }
        catch (CryptographicException error)
        {
            // The certificate is untrusted input; refuse it if it cannot be parsed.
            Refusal = HelloRefusal.CertificateName;
            Text = $"its certificate cannot be read: {error.Message}; reissue it";
        }

        return Refusal == HelloRefusal.None;
    }

    private (HelloRefusal Refusal, string Text) ValidateChain(
        X509Certificate2 certificate, X509Chain? chain, SslPolicyErrors errors)
    {
        X509ChainStatusFlags flags = chain is null
            ? X509ChainStatusFlags.PartialChain
            : chain.ChainStatus.Aggregate(X509ChainStatusFlags.NoError, static (all, one) => all | one.Status);
        X509ChainStatusFlags untrusted = flags & ~X509ChainStatusFlags.NotTimeValid;
        if (untrusted == X509ChainStatusFlags.NotValidForUsage)
        {
            return (HelloRefusal.CertificateUntrusted,
                $"{About(certificate)} or its issuer lacks a required usage; every replica is both a TLS client and a "
                + "server, so issue it with the extended key usages serverAuth and clientAuth");
        }

        if (untrusted != 0)
        {
            return (HelloRefusal.CertificateUntrusted,
                $"{About(certificate)} does not chain to a trusted root ({untrusted}); issue it from this cluster's "
                + "CA, or add its root to the trust file of this replica");
        }

        if (flags != 0)
        {
            return ExplainValidity(certificate);
        }

        // Refuse any other platform error. The name is checked below, by a stricter rule.
        if ((errors & ~SslPolicyErrors.RemoteCertificateNameMismatch) != 0)
        {
            return (HelloRefusal.CertificateUntrusted, $"{About(certificate)} was refused: {errors}");
        }

        return replica == PeerName.Client ? ValidateClient(certificate) : ValidateName(certificate);
    }

    private (HelloRefusal Refusal, string Text) ValidateClient(X509Certificate2 certificate) =>
        PeerName.WhyNotClient(certificate, cluster) is { } error
            ? (HelloRefusal.CertificateName,
                $"{About(certificate)} {error}; it must have the DNS name {PeerName.Of(cluster, PeerName.Client)}")
            : (HelloRefusal.None, string.Empty);

    private static (HelloRefusal Refusal, string Text) ExplainValidity(X509Certificate2 certificate)
    {
        DateTime now = DateTime.UtcNow;
        string time = string.Create(
            CultureInfo.InvariantCulture,
            $"{About(certificate)} is valid from {certificate.NotBefore.ToUniversalTime():u} to "
            + $"{certificate.NotAfter.ToUniversalTime():u}, and the time here is {now:u}");
        return now < certificate.NotBefore.ToUniversalTime()
            ? (HelloRefusal.CertificateNotYetValid, $"{time}: correct the clocks or reissue it")
            : (HelloRefusal.CertificateExpired, $"{time}: it or its issuer has expired; renew it there");
    }

    private (HelloRefusal Refusal, string Text) ValidateName(X509Certificate2 certificate)
    {
        bool isRead = PeerName.TryRead(
            certificate, out ClusterId itsCluster, out uint itsReplica, out string? error);
        if (isRead && itsCluster == cluster && (replica is null || itsReplica == replica))
        {
            Replica = itsReplica;
            return (HelloRefusal.None, string.Empty);
        }

        string wanted = replica is { } one ? PeerName.Of(cluster, one) : $"replica-N.{cluster}.coreengine";
        error ??= $"belongs to replica {itsReplica} of cluster {itsCluster}";
        return (HelloRefusal.CertificateName,
            $"{About(certificate)} {error}; it must have the DNS name {wanted}: check for a wrong address, a wrong "
            + "file or an impostor");
    }

    private static string About(X509Certificate2 certificate) =>
        $"its certificate (serial {certificate.SerialNumber}, subject {certificate.Subject})";
}
