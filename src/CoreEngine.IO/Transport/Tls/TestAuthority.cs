using System;
using System.Globalization;
using System.Linq;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>A certificate and its private key as PEM.</summary>
internal readonly record struct PemPair(string Certificate, string Key);

/// <summary>A CA for trials and tests. Not for production: its key is stored beside the replicas' keys.</summary>
/// <remarks>Uses ECDSA P-256.</remarks>
internal sealed class TestAuthority : IDisposable
{
    private const int SerialBytes = 16;
    private const string ServerUsage = "1.3.6.1.5.5.7.3.1";
    private const string ClientUsage = "1.3.6.1.5.5.7.3.2";

    private readonly X509Certificate2 _root;

    private TestAuthority(X509Certificate2 root) => _root = root;

    /// <summary>The root's certificate, for trust files.</summary>
    internal string RootPem => _root.ExportCertificatePem() + "\n";

    internal DateTimeOffset End => _root.NotAfter.ToUniversalTime();

    internal string RootKeyPem
    {
        get
        {
            using ECDsa key = _root.GetECDsaPrivateKey()!;
            return key.ExportPkcs8PrivateKeyPem() + "\n";
        }
    }

    /// <summary>Creates a self-signed root with the given common name.</summary>
    internal static TestAuthority Create(string name, DateTimeOffset from, DateTimeOffset until)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var subject = new X500DistinguishedNameBuilder();
        subject.AddCommonName(name);
        subject.AddOrganizationName("CoreEngine, for tests and first steps");
        var request = new CertificateRequest(subject.Build(), key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, true, 0, true));
        request.CertificateExtensions.Add(
            new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign | X509KeyUsageFlags.CrlSign, true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, false));
        return new TestAuthority(request.CreateSelfSigned(from, until));
    }

    /// <summary>Loads an existing root.</summary>
    /// <exception cref="CryptographicException">The PEM texts are not a certificate and its key.</exception>
    internal static TestAuthority Load(PemPair root) =>
        new(X509Certificate2.CreateFromPem(root.Certificate, root.Key));

    internal PemPair Issue(ClusterId cluster, uint replica, DateTimeOffset from, DateTimeOffset until) =>
        Issue([PeerName.Of(cluster, replica)], from, until);

    /// <summary>Issues a certificate with arbitrary DNS names.</summary>
    /// <param name="extra">An extension to add or replace, for tests of invalid certificates.</param>
    internal PemPair Issue(
        ReadOnlySpan<string> names, DateTimeOffset from, DateTimeOffset until, X509Extension? extra = null)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var subject = new X500DistinguishedNameBuilder();
        subject.AddOrganizationName("CoreEngine, for tests and first steps");
        var request = new CertificateRequest(subject.Build(), key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(false, false, 0, true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, true));
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension(
            [new Oid(ServerUsage), new Oid(ClientUsage)], critical: false));

        // During a CA rotation two roots may share a name; the key identifier distinguishes them.
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, false));
        request.CertificateExtensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromCertificate(
            _root, includeKeyIdentifier: true, includeIssuerAndSerial: false));
        if (!names.IsEmpty)
        {
            var alternatives = new SubjectAlternativeNameBuilder();
            foreach (string name in names)
            {
                alternatives.AddDnsName(name);
            }

            request.CertificateExtensions.Add(alternatives.Build());
        }

        if (extra is not null)
        {
            if (request.CertificateExtensions.FirstOrDefault(own => own.Oid?.Value == extra.Oid?.Value) is { } usual)
            {
                request.CertificateExtensions.Remove(usual);
            }

            request.CertificateExtensions.Add(extra);
        }

        byte[] serial = RandomNumberGenerator.GetBytes(SerialBytes);
        serial[0] &= 0x7F;
        using X509Certificate2 made = request.Create(_root, from, until, serial);
        return new PemPair(made.ExportCertificatePem() + "\n", key.ExportPkcs8PrivateKeyPem() + "\n");
    }

    /// <inheritdoc/>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"authority {_root.Subject}");

    public void Dispose() => _root.Dispose();
}
