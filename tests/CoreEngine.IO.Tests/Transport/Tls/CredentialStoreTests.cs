using System;
using System.IO;
using System.Linq;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.IO.Tests.Transport.Tls;

/// <summary>What can be known of credentials is known before a peer refuses them; half a set changes nothing.</summary>
/// <remarks>Goal: no reading of the files ever makes a replica unreachable. Method: files in every bad state.</remarks>
public sealed class CredentialStoreTests : IDisposable
{
    private readonly TrialCluster _trial = new();

    public void Dispose() => _trial.Dispose();

    [Theory]
    [InlineData(1)]
    [InlineData(4_294_967_295)]
    public void Io_Tls_NameSurvivesTheRoundTrip(uint replica)
    {
        string name = PeerName.Of(TrialCluster.Cluster, replica);
        Assert.True(PeerName.TryParse(name.ToUpperInvariant(), out ClusterId cluster, out uint read));
        Assert.Equal((TrialCluster.Cluster, replica), (cluster, read));
    }

    [Theory]
    [InlineData("")]
    [InlineData("replica-.0123456789abcdeffedcba9876543210.coreengine")]
    [InlineData("replica-01.0123456789abcdeffedcba9876543210.coreengine")]
    [InlineData("replica-+1.0123456789abcdeffedcba9876543210.coreengine")]
    [InlineData("replica-1.0123456789abcdeffedcba987654321.coreengine")]
    [InlineData("replica-1.0123456789abcdeffedcba9876543210.coreengine.org")]
    [InlineData("x.replica-1.0123456789abcdeffedcba9876543210.coreengine")]
    [InlineData("*.0123456789abcdeffedcba9876543210.coreengine")]
    [InlineData("replica-4294967296.0123456789abcdeffedcba9876543210.coreengine")]
    public void Io_Tls_OtherNamesNameNobody(string name) =>
        Assert.False(PeerName.TryParse(name, out _, out _));

    [Fact]
    public void Io_Tls_FilesThatCannotWorkAreNamedAtOnce()
    {
        CredentialFiles files = _trial.Write(1, _trial.Good(1));
        AssertRefused("belongs to replica 2", () => _trial.Write(1, _trial.Good(2)));
        AssertRefused("does not contain the key of the", () => _trial.Write(
            1, _trial.Good(1) with { Key = _trial.Good(1).Key }));
        AssertRefused("does not chain to a root", () =>
        {
            using TestAuthority other = TrialCluster.NewAuthority();
            _trial.Write(1, _trial.Good(1), other.RootPem);
        });
        AssertRefused("renew it", () => _trial.Write(1, _trial.Authority.Issue(
            TrialCluster.Cluster, 1, TrialCluster.Begin, TrialCluster.Now.AddSeconds(-5))));
        AssertRefused("contains no certificate", () => File.WriteAllText(files.Trust, "nothing"));
        AssertRefused("corrupt certificate", () => File.WriteAllText(
            files.Trust, "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"));
        AssertRefused("does not exist", () => File.Delete(files.Key));
    }

    [Fact]
    public void Io_Tls_HalfANewSetLeavesTheOldOneInUse()
    {
        using CredentialStore store = _trial.OpenGood(1);
        Credentials first = store.Current;
        int changes = 0;
        store.Changed += () => changes++;
        PemPair next = _trial.Good(1);
        CredentialFiles files = _trial.FilesOf(1);

        Assert.False(store.Reload());
        File.WriteAllText(files.Certificate, next.Certificate);
        Assert.Throws<CredentialException>(() => store.Reload());
        Assert.Same(first, store.Current);
        Assert.Equal(0, changes);

        File.WriteAllText(files.Key, next.Key);
        Assert.True(store.Reload());
        Assert.NotSame(first, store.Current);
        Assert.Equal(first.Generation + 1, store.Current.Generation);
        Assert.Equal(1, changes);
        Assert.False(store.Reload());
    }

    [Fact]
    public void Io_Tls_FilesAreLookedAtWithoutBeingAsked()
    {
        _trial.Write(1, _trial.Good(1));
        using CredentialStore store = _trial.Open(1, TimeSpan.FromMilliseconds(20));
        using var changed = new System.Threading.ManualResetEventSlim();
        store.Changed += changed.Set;

        // Half a set is told once, however often it is looked at; the whole one is then taken.
        PemPair next = _trial.Good(1);
        Put(_trial.FilesOf(1).Certificate, next.Certificate);
        Until(() => _trial.Lines.Any(IsComplaint));
        Put(_trial.FilesOf(1).Key, next.Key);
        Assert.True(changed.Wait(TimeSpan.FromSeconds(30)));
        Assert.Single(_trial.Lines, IsComplaint);
        Assert.Single(
            _trial.Lines, static line => line.StartsWith("credentials were renewed", StringComparison.Ordinal));
    }

    [Fact]
    public void Io_Tls_AKeyThatOthersCanReadAndACertificateThatEndsSoonAreTold()
    {
        PemPair brief = _trial.Authority.Issue(
            TrialCluster.Cluster, 1, TrialCluster.Begin, TrialCluster.Now.AddDays(2));
        CredentialFiles files = _trial.Write(1, brief);
        if (!OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(files.Key, UnixFileMode.UserRead | UnixFileMode.OtherRead);
        }

        using CredentialStore store = _trial.Open(1);
        Assert.Contains(_trial.Lines, static line => line.Contains("chmod 600", StringComparison.Ordinal));
        Assert.Contains(_trial.Lines, static line => line.Contains("expires soon", StringComparison.Ordinal));

        // Once, not with every look.
        int told = _trial.Lines.Count;
        Assert.False(store.Reload());
        Assert.Equal(told, _trial.Lines.Count);
    }

    /// <summary>Whole at once: half a file is another complaint than half a set.</summary>
    private static void Put(string path, string text)
    {
        string next = path + ".next";
        File.WriteAllText(next, text);
        File.Move(next, path, overwrite: true);
    }

    private static bool IsComplaint(string line) =>
        line.StartsWith("the credentials in use stay", StringComparison.Ordinal);

    private static void Until(Func<bool> condition) =>
        Assert.True(System.Threading.SpinWait.SpinUntil(condition, TimeSpan.FromSeconds(30)));

    private void AssertRefused(string text, Action spoil)
    {
        _trial.Write(1, _trial.Good(1));
        spoil();
        CredentialException error = Assert.Throws<CredentialException>(() => _trial.Open(1).Dispose());
        Assert.Contains(text, error.Message, StringComparison.Ordinal);
    }
}
