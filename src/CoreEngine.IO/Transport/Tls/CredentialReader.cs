using System;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Linq;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>Parses PEM texts into credentials, and rejects any that peers would refuse.</summary>
internal static class CredentialReader
{
    /// <summary>Parses and validates a replica's credentials.</summary>
    /// <param name="files">Used only in error messages.</param>
    /// <param name="previous">The credentials that these replace, if any.</param>
    /// <exception cref="CredentialException">The credentials are unusable.</exception>
    [SuppressMessage("Reliability", "CA2000", Justification = "goes with the credentials, which the collector frees")]
    internal static Credentials Read(
        CredentialFiles files,
        CredentialTexts texts,
        ClusterId cluster,
        uint replica,
        Credentials? previous,
        DateTime nowUtc)
    {
        if (OperatingSystem.IsMacOS())
        {
            throw new CredentialException(
                "replicas require TLS 1.3, which .NET cannot serve on macOS; use loopback addresses without TLS");
        }

        X509Certificate2Collection chain = CertificatesOf(files.Certificate, texts.Certificate);
        X509Certificate2Collection roots = CertificatesOf(files.Trust, texts.Trust);
        X509Certificate2 leaf = WithKey(files, texts);
        chain.RemoveAt(0);
        VerifyName(files, leaf, cluster, replica);
        VerifyTime(files, leaf, nowUtc);
        VerifyChain(files, leaf, chain, roots);
        DateTime end = leaf.NotAfter.ToUniversalTime();
        long generation = (previous?.Generation ?? 0) + 1;
        bool keepsRoots = previous is not null && previous.Roots.All(
            old => roots.Any(root => root.RawDataMemory.Span.SequenceEqual(old.RawDataMemory.Span)));
        var credentials = new Credentials
        {
            Generation = generation,
            RootsKeptSince = keepsRoots ? previous!.RootsKeptSince : generation,
            Context = ContextOf(files, leaf, chain),
            Roots = roots,
            NotAfterUtc = end,
            Lifetime = end - leaf.NotBefore.ToUniversalTime(),
            Text = string.Create(
                CultureInfo.InvariantCulture,
                $"{PeerName.Of(cluster, replica)}, serial {leaf.SerialNumber}, issued by {leaf.Issuer}, valid until "
                + $"{end:yyyy-MM-dd HH:mm:ss} UTC"),
        };

        // The test plays both sides, and a client's certificate need not be fit for a server.
        return replica != PeerName.Client && TlsSelfTest.FindProblem(credentials, cluster, replica) is { } problem
            ? throw new CredentialException(
                $"a test handshake with {files.Certificate} failed, so other replicas would reject it: {problem}")
            : credentials;
    }

    /// <summary>Reads an ordinary server certificate, whose name and issuer only its clients check.</summary>
    /// <exception cref="CredentialException">The files cannot be used.</exception>
    [SuppressMessage("Reliability", "CA2000", Justification = "the context owns the certificate")]
    internal static SslStreamCertificateContext ReadServer(string certificate, string key)
    {
        var files = new CredentialFiles(certificate, key, Trust: certificate);
        CredentialTexts texts = files.Read();
        X509Certificate2Collection chain = CertificatesOf(certificate, texts.Certificate);
        X509Certificate2 leaf = WithKey(files, texts);
        VerifyTime(files, leaf, DateTime.UtcNow);
        chain.RemoveAt(0);
        return ContextOf(files, leaf, chain);
    }

    private static SslStreamCertificateContext ContextOf(
        CredentialFiles files, X509Certificate2 leaf, X509Certificate2Collection chain)
    {
        try
        {
            return SslStreamCertificateContext.Create(leaf, chain, offline: true);
        }
        catch (Exception error) when (error is NotSupportedException or CryptographicException)
        {
            throw new CredentialException(
                $"the certificate in {files.Certificate} cannot be used for TLS ({error.Message}); "
                + TlsSelfTest.KeyRemedy,
                error);
        }
    }

    internal static X509Certificate2Collection CertificatesOf(string path, string text)
    {
        var found = new X509Certificate2Collection();
        try
        {
            found.ImportFromPem(text);
        }
        catch (CryptographicException error)
        {
            throw new CredentialException($"{path} contains a corrupt certificate: {error.Message}", error);
        }

        // The importer skips blocks that it cannot parse, which would silently drop a root or an intermediate.
        const string Begin = "-----BEGIN CERTIFICATE-----";
        string[] lines = text.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        if (lines.Count(static line => line == Begin) > found.Count
            || (lines is [.., var last] && Begin.StartsWith(last, StringComparison.Ordinal)))
        {
            throw new CredentialException(
                $"{path} contains an incomplete or malformed certificate; write the whole file again");
        }

        return found.Count > 0
            ? found
            : throw new CredentialException(
                $"{path} contains no certificate; it must be PEM, -----BEGIN CERTIFICATE-----");
    }

    private static X509Certificate2 WithKey(CredentialFiles files, CredentialTexts texts)
    {
        try
        {
            X509Certificate2 made = X509Certificate2.CreateFromPem(texts.Certificate, texts.Key);
            if (!OperatingSystem.IsWindows())
            {
                return made;
            }

            // Windows cannot use an in-memory key for TLS.
            byte[] bytes = made.Export(X509ContentType.Pkcs12);
            made.Dispose();
            return X509CertificateLoader.LoadPkcs12(bytes, password: null);
        }
        catch (Exception error) when (error is CryptographicException or ArgumentException)
        {
            throw new CredentialException(
                $"{files.Key} does not contain the key of the first certificate in {files.Certificate}: "
                + $"{error.Message}; use the matching unencrypted PEM private key",
                error);
        }
    }

    private static void VerifyName(
        CredentialFiles files, X509Certificate2 leaf, ClusterId cluster, uint replica)
    {
        if (replica == PeerName.Client)
        {
            _ = PeerName.WhyNotClient(leaf, cluster) is not { } cause ? 0 : throw new CredentialException(
                $"the certificate in {files.Certificate} {cause}; a client's must have the DNS name "
                + $"{PeerName.Of(cluster, replica)}, and 'coreengine certificates --client' issues one");
            return;
        }

        bool isRead = PeerName.TryRead(leaf, out ClusterId itsCluster, out uint itsReplica, out string? error);
        if (!isRead || itsCluster != cluster || itsReplica != replica)
        {
            error ??= $"belongs to replica {itsReplica} of cluster {itsCluster}";
            throw new CredentialException(
                $"the certificate in {files.Certificate} {error}; this replica's must have the DNS name "
                + PeerName.Of(cluster, replica));
        }
    }

    private static void VerifyTime(CredentialFiles files, X509Certificate2 leaf, DateTime nowUtc)
    {
        DateTime start = leaf.NotBefore.ToUniversalTime();
        DateTime end = leaf.NotAfter.ToUniversalTime();
        if (nowUtc < start || nowUtc > end)
        {
            throw new CredentialException(string.Create(
                CultureInfo.InvariantCulture,
                $"the certificate in {files.Certificate} {(nowUtc < start ? "is not yet valid" : "has expired")} "
                + $"(valid from {start:u} to {end:u}, now {nowUtc:u}); renew it or correct the clock"));
        }
    }

    private static void VerifyChain(
        CredentialFiles files,
        X509Certificate2 leaf,
        X509Certificate2Collection between,
        X509Certificate2Collection roots)
    {
        using var chain = new X509Chain { ChainPolicy = Credentials.PolicyOf(roots) };
        chain.ChainPolicy.ExtraStore.AddRange(between);
        if (!chain.Build(leaf))
        {
            string why = string.Join(", ", chain.ChainStatus.Select(static status => status.Status));
            throw new CredentialException(
                $"the certificate in {files.Certificate} does not chain to a root in {files.Trust} ({why}), so other "
                + "replicas would reject it; during a CA rotation that file needs both roots");
        }
    }
}
