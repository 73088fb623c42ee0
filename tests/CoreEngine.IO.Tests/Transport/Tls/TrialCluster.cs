using System;
using System.Collections.Concurrent;
using System.IO;
using System.Threading;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;

namespace CoreEngine.IO.Tests.Transport.Tls;

/// <summary>An authority, and a directory with the files of some replicas.</summary>
internal sealed class TrialCluster : IDisposable
{
    internal static readonly DateTimeOffset Now = DateTimeOffset.UtcNow;
    internal static readonly DateTimeOffset Begin = Now.AddDays(-10);
    internal static readonly DateTimeOffset End = Now.AddDays(30);

    private readonly string _directory = Directory.CreateTempSubdirectory("coreengine-tls-").FullName;

    internal TestAuthority Authority { get; } = NewAuthority();

    internal ConcurrentQueue<string> Lines { get; } = [];

    internal static ClusterId Cluster => TransportRig.Cluster;

    internal static TestAuthority NewAuthority() =>
        TestAuthority.Create("trial", Begin.AddDays(-10), End.AddDays(10));

    internal PemPair Good(uint replica) => Authority.Issue(Cluster, replica, Begin, End);

    internal CredentialFiles FilesOf(uint replica) => new(
        Path.Combine(_directory, $"replica-{replica}.pem"),
        Path.Combine(_directory, $"replica-{replica}.key"),
        Path.Combine(_directory, $"trust-{replica}.pem"));

    internal CredentialFiles Write(uint replica, PemPair pair, string? trust = null)
    {
        CredentialFiles files = FilesOf(replica);
        File.WriteAllText(files.Certificate, pair.Certificate);
        File.WriteAllText(files.Key, pair.Key);
        if (!OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(files.Key, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        }

        File.WriteAllText(files.Trust, trust ?? Authority.RootPem);
        return files;
    }

    internal CredentialStore Open(uint replica, TimeSpan? every = null) =>
        new(FilesOf(replica), Cluster, replica, every ?? Timeout.InfiniteTimeSpan, (_, line) => Lines.Enqueue(line));

    internal CredentialStore OpenGood(uint replica)
    {
        Write(replica, Good(replica));
        return Open(replica);
    }

    public void Dispose()
    {
        Authority.Dispose();
        Directory.Delete(_directory, recursive: true);
    }
}
