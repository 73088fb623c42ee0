using System;

namespace CoreEngine;

/// <summary>The certificates for mutual TLS 1.3 between replicas.</summary>
/// <remarks>
/// A certificate needs exactly one DNS name of the form <c>replica-N.CLUSTER.coreengine</c>, with the replica ID and
/// the 32-digit cluster ID. It must allow server and client authentication and chain to a root in
/// <see cref="TrustFile"/>. The system trust store and revocation lists are not used. The files can be replaced while
/// the engine runs. To change the CA, trust both roots everywhere, replace the certificates, then remove the old root.
/// </remarks>
public sealed record TransportSecurity
{
    /// <summary>The PEM file with this replica's certificate, followed by any intermediates.</summary>
    public required string CertificateFile { get; init; }

    /// <summary>The PEM file with the unencrypted private key. The engine warns if other users can read it.</summary>
    public required string KeyFile { get; init; }

    /// <summary>The PEM file with the trusted root certificates.</summary>
    public required string TrustFile { get; init; }

    /// <summary>How often the files are checked, from 100 ms to a day. The default is 10 seconds.</summary>
    public TimeSpan ReloadEvery { get; init; } = TimeSpan.FromSeconds(10);
}
