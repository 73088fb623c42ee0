using System;
using System.Globalization;
using System.IO;
using System.Security.Cryptography;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>A directory of PEM files with a test CA and replica certificates, for trials and tests.</summary>
/// <remarks>Files are replaced atomically by rename, and keys are owner-only. Supports one writer.</remarks>
internal sealed class TestCertificateFiles(string directory)
{
    /// <summary>Long, so that a root outlives the certificates it issues.</summary>
    private static readonly TimeSpan RootLifetime = TimeSpan.FromDays(3650);

    /// <summary>The allowance for clock skew between replicas.</summary>
    private static readonly TimeSpan ClockSkew = TimeSpan.FromHours(1);

    /// <summary>The roots that replicas trust.</summary>
    internal string Trust => Path.Combine(directory, "trust.pem");

    /// <summary>The current CA's certificate.</summary>
    internal string Authority => Path.Combine(directory, "authority.pem");

    internal string AuthorityKey => Path.Combine(directory, "authority.key");

    /// <summary>The three files of a replica, or of <see cref="PeerName.Client"/>.</summary>
    internal CredentialFiles Of(uint replica)
    {
        string name = replica == PeerName.Client
            ? "client"
            : string.Create(CultureInfo.InvariantCulture, $"replica-{replica}");
        return new CredentialFiles(
            Path.Combine(directory, name + ".pem"), Path.Combine(directory, name + ".key"), Trust);
    }

    /// <summary>Creates the CA unless it exists.</summary>
    /// <returns>True if it was created.</returns>
    /// <exception cref="IOException">The directory cannot be written to.</exception>
    internal bool EnsureAuthority(ClusterId cluster)
    {
        if (File.Exists(AuthorityKey))
        {
            return false;
        }

        Directory.CreateDirectory(directory);
        WriteAuthority(cluster, trustedBefore: string.Empty);
        return true;
    }

    /// <summary>Adds a new CA to the trust file. Its certificates work once all replicas reload that file.</summary>
    internal void ReplaceAuthority(ClusterId cluster) =>
        WriteAuthority(cluster, File.Exists(Trust) ? File.ReadAllText(Trust) : string.Empty);

    /// <summary>Removes all but the current CA from the trust file.</summary>
    internal void DropOldAuthorities() => Put(Trust, File.ReadAllText(Authority), isSecret: false);

    /// <summary>Issues or reissues a replica's certificate.</summary>
    /// <returns>When it expires, which is no later than its CA.</returns>
    /// <exception cref="CryptographicException">The CA is unreadable or has expired.</exception>
    internal DateTimeOffset Issue(ClusterId cluster, uint replica, TimeSpan lifetime)
    {
        using var authority = TestAuthority.Load(
            new PemPair(File.ReadAllText(Authority), File.ReadAllText(AuthorityKey)));
        DateTimeOffset now = DateTimeOffset.UtcNow;
        DateTimeOffset end = now + lifetime < authority.End ? now + lifetime : authority.End;
        PemPair pair = authority.End > now ? authority.Issue(cluster, replica, now - ClockSkew, end)
            : throw new CryptographicException("it has expired, and --new-authority replaces it");
        CredentialFiles files = Of(replica);
        Put(files.Key, pair.Key, isSecret: true);
        Put(files.Certificate, pair.Certificate, isSecret: false);
        return end;
    }

    private void WriteAuthority(ClusterId cluster, string trustedBefore)
    {
        DateTimeOffset now = DateTimeOffset.UtcNow;
        string name = string.Create(CultureInfo.InvariantCulture, $"cluster {cluster}, {now:yyyy-MM-dd HH:mm:ss}");
        using var authority = TestAuthority.Create(name, now - (2 * ClockSkew), now + RootLifetime);
        Put(Trust, trustedBefore + authority.RootPem, isSecret: false);
        Put(Authority, authority.RootPem, isSecret: false);
        Put(AuthorityKey, authority.RootKeyPem, isSecret: true);
    }

    private static void Put(string path, string text, bool isSecret)
    {
        string beside = path + ".new";
        File.Delete(beside);
        using (FileStream file = isSecret ? Ring.PrivateFiles.Create(beside) : new(beside, FileMode.CreateNew))
        {
            file.Write(System.Text.Encoding.ASCII.GetBytes(text));
        }

        File.Move(beside, path, overwrite: true);
    }
}
