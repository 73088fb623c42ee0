using System;
using System.IO;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;

namespace CoreEngine.Tests.Support;

/// <summary>Certificates of a test's cluster, in files that change while it runs.</summary>
internal sealed class TrialCertificates(ClusterId cluster) : IDisposable
{
    private readonly ScratchDirectory _scratch = new();
    private readonly DateTimeOffset _now = Ambient.UtcNow;

    internal TestAuthority Authority { get; } = NewAuthority();

    internal static TestAuthority NewAuthority() => TestAuthority.Create(
        "trial", Ambient.UtcNow.AddDays(-2), Ambient.UtcNow.AddDays(60));

    /// <summary>Writes a replica's files, one after the other, as an operator's tool does.</summary>
    internal TransportSecurity Write(uint replica, TestAuthority authority, string trust)
    {
        TransportSecurity security = Of(replica);
        PemPair pair = authority.Issue(cluster, replica, _now.AddDays(-1), _now.AddDays(30));
        File.WriteAllText(security.TrustFile, trust);
        File.WriteAllText(security.CertificateFile, pair.Certificate);
        File.WriteAllText(security.KeyFile, pair.Key);
        return security;
    }

    internal TransportSecurity Of(uint replica)
    {
        string directory = _scratch.Sub("certificates");
        Directory.CreateDirectory(directory);
        return new TransportSecurity
        {
            CertificateFile = Path.Combine(directory, $"{replica}.pem"),
            KeyFile = Path.Combine(directory, $"{replica}.key"),
            TrustFile = Path.Combine(directory, $"{replica}.trust.pem"),
            ReloadEvery = TimeSpan.FromMilliseconds(100),
        };
    }

    public void Dispose()
    {
        Authority.Dispose();
        _scratch.Dispose();
    }
}
