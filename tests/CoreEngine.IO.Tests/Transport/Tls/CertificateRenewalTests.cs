using System;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using CoreEngine.IO.Transport;
using CoreEngine.IO.Transport.Tls;
using Xunit;

namespace CoreEngine.IO.Tests.Transport.Tls;

/// <summary>A renewal that cannot work leaves the current credentials and links in use.</summary>
public sealed class CertificateRenewalTests : IDisposable
{
    private readonly TrialCluster _trial = new();

    public void Dispose() => _trial.Dispose();

    [Theory]
    [InlineData("server only", "clientAuth")]
    [InlineData("client only", "serverAuth")]
    [InlineData("not yet valid", "clock")]
    [InlineData("truncated second root", "incomplete")]
    [InlineData("truncated key", "replica-1.key")]
    public void An_unusable_renewal_is_rejected_with_its_cause(string defect, string cause)
    {
        using CredentialStore store = _trial.OpenGood(1);
        Credentials before = store.Current;
        PemPair good = _trial.Good(1);
        string root = _trial.Authority.RootPem;
        _ = defect switch
        {
            "server only" => _trial.Write(1, WithUsage("1.3.6.1.5.5.7.3.1")),
            "client only" => _trial.Write(1, WithUsage("1.3.6.1.5.5.7.3.2")),
            "not yet valid" => _trial.Write(
                1, _trial.Authority.Issue(TrialCluster.Cluster, 1, TrialCluster.Now.AddDays(1), TrialCluster.End)),
            "truncated second root" => _trial.Write(1, good, root + root[..200]),
            _ => _trial.Write(1, good with { Key = good.Key[..100] }),
        };

        CredentialException error = Assert.Throws<CredentialException>(() => store.Reload());
        Assert.Contains(cause, error.Message, StringComparison.Ordinal);
        Assert.Same(before, store.Current);
    }

    [Theory]
    [InlineData("")]
    [InlineData("\r\n\uFEFF")]
    public void Concatenated_trust_files_keep_every_root(string joint)
    {
        using TestAuthority other = TrialCluster.NewAuthority();
        _trial.Write(1, _trial.Good(1), _trial.Authority.RootPem.TrimEnd() + joint + other.RootPem);
        using CredentialStore store = _trial.Open(1);
        Assert.Equal(2, store.Current.Roots.Count);
    }

    [Fact]
    public void A_link_survives_a_certificate_that_the_peer_rejects_but_not_the_removal_of_its_root()
    {
        using CredentialStore first = _trial.OpenGood(1);
        using CredentialStore second = _trial.OpenGood(2);
        using var two = new TransportRig(
            2, 202, options => options with { Credentials = second }, TransportRig.Silent(1));
        using var one = new TransportRig(
            1, 101, options => options with { Credentials = first }, new TransportPeer(2, two.Endpoint));
        two.UntilUp(1);
        one.UntilUp(2);
        foreach (Lane lane in new[] { Lane.Control, Lane.Bulk })
        {
            Assert.True(two.TrySend(1, lane, 1, [7]));
            two.Transport.Flush();
            Assert.Equal([7], one.Receive().Body);
        }

        using TestAuthority next = TrialCluster.NewAuthority();
        PemPair renewed = next.Issue(TrialCluster.Cluster, 1, TrialCluster.Begin, TrialCluster.End);
        CredentialFiles files = _trial.Write(1, renewed, _trial.Authority.RootPem + next.RootPem);
        Assert.True(first.Reload());
        one.Until(
            () => one.Lines.Any(static line => line.Contains("keeps the previous", StringComparison.Ordinal)),
            "a warning");
        Assert.True(Assert.Single(one.Events).Connected);

        File.WriteAllText(files.Trust, next.RootPem);
        Assert.True(first.Reload());
        one.UntilDown(2);
    }

    private PemPair WithUsage(string usage) => _trial.Authority.Issue(
        [PeerName.Of(TrialCluster.Cluster, 1)],
        TrialCluster.Begin,
        TrialCluster.End,
        new X509EnhancedKeyUsageExtension([new Oid(usage)], critical: false));
}
