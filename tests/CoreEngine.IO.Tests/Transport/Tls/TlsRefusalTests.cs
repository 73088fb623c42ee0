using System;
using System.Linq;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Threading;
using CoreEngine.IO.Transport;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.IO.Tests.Transport.Tls;

/// <summary>Who is not a replica of this cluster gets no link, and the log says why.</summary>
/// <remarks>
/// Goal: every way to be wrong is counted under its own name, on the side that refuses, with cause and remedy. Method:
/// a transport against bare sockets and bare TLS streams, in both directions; waits are for conditions.
/// </remarks>
public sealed class TlsRefusalTests : IDisposable
{
    private readonly TrialCluster _trial = new();

    public void Dispose() => _trial.Dispose();

    [Fact]
    public void Io_Tls_AcceptorRefusesWhoShowsNoCertificate() =>
        Accepting(HelloRefusal.NoCertificate, "TransportSecurity", certificate: null);

    [Fact]
    public void Io_Tls_AcceptorRefusesAForeignAuthority()
    {
        using TestAuthority other = TrialCluster.NewAuthority();
        PemPair pair = other.Issue(TrialCluster.Cluster, 1, TrialCluster.Begin, TrialCluster.End);
        Accepting(HelloRefusal.CertificateUntrusted, "does not chain to a trusted root", pair);
    }

    [Fact]
    public void Io_Tls_AcceptorRefusesAnExpiredCertificate()
    {
        PemPair pair = _trial.Authority.Issue(
            TrialCluster.Cluster, 1, TrialCluster.Begin, TrialCluster.Now.AddMinutes(-1));
        Accepting(HelloRefusal.CertificateExpired, "renew it there", pair);
    }

    [Fact]
    public void Io_Tls_AcceptorRefusesACertificateOfTheFuture()
    {
        PemPair pair = _trial.Authority.Issue(
            TrialCluster.Cluster, 1, TrialCluster.Now.AddHours(1), TrialCluster.End);
        Accepting(HelloRefusal.CertificateNotYetValid, "correct the clocks", pair);
    }

    [Fact]
    public void Io_Tls_AcceptorRefusesACertificateOfAnotherCluster()
    {
        PemPair pair = _trial.Authority.Issue(new ClusterId(1, 2), 1, TrialCluster.Begin, TrialCluster.End);
        Accepting(HelloRefusal.CertificateName, "belongs to replica 1 of cluster 0000", pair);
    }

    [Fact]
    public void Io_Tls_AcceptorRefusesACertificateThatNamesNoReplica()
    {
        PemPair pair = _trial.Authority.Issue(["db.example.org"], TrialCluster.Begin, TrialCluster.End);
        Accepting(HelloRefusal.CertificateName, "names no replica", pair);
    }

    [Fact]
    public void Io_Tls_AcceptorRefusesACertificateThatNamesTwoReplicas()
    {
        string[] names = [PeerName.Of(TrialCluster.Cluster, 1), PeerName.Of(TrialCluster.Cluster, 2)];
        PemPair pair = _trial.Authority.Issue(names, TrialCluster.Begin, TrialCluster.End);
        Accepting(HelloRefusal.CertificateName, "more than one replica", pair);
    }

    [Fact]
    public void Io_Tls_AcceptorRefusesNamesThatCannotBeRead()
    {
        var damaged = new X509Extension("2.5.29.17", [0x30, 0x7F, 1, 2, 3], critical: false);
        PemPair pair = _trial.Authority.Issue([], TrialCluster.Begin, TrialCluster.End, damaged);
        Accepting(HelloRefusal.CertificateUntrusted, "from this cluster's CA", pair);
    }

    /// <summary>The right certificate, but it does not want ours: no replica. The dialer lives on.</summary>
    [Fact]
    public void Io_Tls_DialerRefusesWhoDoesNotAskForItsCertificate() =>
        Dialing(HelloRefusal.TlsFailed, "did not request", _trial.Good(5), attempts: 3);

    [Fact]
    public void Io_Tls_AcceptorRefusesAHelloThatClaimsAnotherReplicaThanTheCertificate()
    {
        using CredentialStore store = _trial.OpenGood(5);
        using TransportRig rig = Rig(store);
        using SslStream tls = Dial(rig.Endpoint, _trial.Good(2));
        tls.Write(RawPeer.Bytes(RawPeer.GoodHello(1, 5, Lane.Control)));
        byte[] answer = new byte[Hello.FrameBytes];
        tls.ReadExactly(answer);
        Assert.True(Hello.TryReadBody(answer.AsSpan(FrameCodec.HeaderBytes), out Hello said));
        Assert.Equal(HelloRefusal.CertificateClaim, said.Verdict);
        AssertOnly(rig, HelloRefusal.CertificateClaim, "its certificate is for 2");
        Assert.Equal(0, rig.Counters.ConnectionsOpened);
    }

    [Fact]
    public void Io_Tls_AcceptorTakesTheRightCertificate()
    {
        using CredentialStore store = _trial.OpenGood(5);
        using TransportRig rig = Rig(store);
        using SslStream tls = Dial(rig.Endpoint, _trial.Good(1));
        tls.Write(RawPeer.Bytes(RawPeer.GoodHello(1, 5, Lane.Control)));
        byte[] answer = new byte[Hello.FrameBytes];
        tls.ReadExactly(answer);
        Assert.True(Hello.TryReadBody(answer.AsSpan(FrameCodec.HeaderBytes), out Hello said));
        Assert.Equal(HelloRefusal.None, said.Verdict);
        rig.Until(() => rig.Counters.ConnectionsOpened == 1, "opened");
        Assert.Equal(0, rig.Counters.RefusedHellosInAll);
    }

    [Fact]
    public void Io_Tls_AcceptorRefusesAnOlderTls()
    {
        using CredentialStore store = _trial.OpenGood(5);
        using TransportRig rig = Rig(store);
        Exception? error = Record.Exception(
            () => Dial(rig.Endpoint, _trial.Good(1), Older).Dispose());
        Assert.NotNull(error);
        AssertOnly(rig, HelloRefusal.TlsVersion, "does not support TLS 1.3");
    }

    [Fact]
    public void Io_Tls_AcceptorRefusesPlaintextAndSaysSoInTls()
    {
        using CredentialStore store = _trial.OpenGood(5);
        using TransportRig rig = Rig(store);
        using RawPeer peer = new(rig.Endpoint);
        peer.Send(RawPeer.Bytes(RawPeer.GoodHello(1, 5, Lane.Control)));
        Assert.Equal([21, 3, 3, 0, 2, 2, 10], peer.ReceiveExactly(7));
        Assert.True(peer.IsEnded());
        AssertOnly(rig, HelloRefusal.Plaintext, "configure TransportSecurity on every replica");
    }

    [Fact]
    public void Io_Tls_SilentAndHalfHandshakesEndByTheTimeout()
    {
        using CredentialStore store = _trial.OpenGood(5);
        using TransportRig rig = Rig(store, TimeSpan.FromMilliseconds(200));
        using RawPeer silent = new(rig.Endpoint);
        using RawPeer half = new(rig.Endpoint);
        half.Send([22, 3, 1, 1, 0, 1]);
        using SslStream mute = Dial(rig.Endpoint, _trial.Good(1));
        rig.Until(() => rig.Counters.Refused(HelloRefusal.Timeout) == 3, "timeouts counted");
        Assert.True(silent.IsEnded());
        Assert.True(half.IsEnded());
        Assert.Equal(3, rig.Counters.RefusedHellosInAll);
    }

    [Fact]
    public void Io_Tls_GarbageAfterTheFirstRecordIsRefused()
    {
        using CredentialStore store = _trial.OpenGood(5);
        using TransportRig rig = Rig(store);
        using RawPeer peer = new(rig.Endpoint);
        byte[] garbage = new byte[600];
        garbage.AsSpan().Fill(0xA5);
        ((byte[])[22, 3, 1, 2, 0]).CopyTo(garbage, 0);
        peer.Send(garbage);
        Assert.True(peer.IsEnded());
        AssertOnly(rig, HelloRefusal.TlsFailed, "both sides need TLS 1.3");
    }

    [Fact]
    public void Io_Tls_PlaintextAcceptorNamesTls()
    {
        using TransportRig rig = new(5, 505, null, TransportRig.Silent(1));
        Exception? error = Record.Exception(() => Dial(rig.Endpoint, _trial.Good(1)).Dispose());
        Assert.NotNull(error);
        AssertOnly(rig, HelloRefusal.SpeaksTls, "configure TransportSecurity here");
    }

    [Fact]
    public void Io_Tls_DialerRefusesAForeignAuthority()
    {
        using TestAuthority other = TrialCluster.NewAuthority();
        PemPair pair = other.Issue(TrialCluster.Cluster, 5, TrialCluster.Begin, TrialCluster.End);
        Dialing(HelloRefusal.CertificateUntrusted, "does not chain to a trusted root", pair);
    }

    [Fact]
    public void Io_Tls_DialerRefusesAnExpiredCertificate()
    {
        PemPair pair = _trial.Authority.Issue(
            TrialCluster.Cluster, 5, TrialCluster.Begin, TrialCluster.Now.AddMinutes(-1));
        Dialing(HelloRefusal.CertificateExpired, "renew it there", pair);
    }

    [Fact]
    public void Io_Tls_DialerRefusesAnotherReplicaOfTheSameCluster() =>
        Dialing(HelloRefusal.CertificateName, "belongs to replica 4", _trial.Good(4));

    [Fact]
    public void Io_Tls_DialerRefusesAnOlderTls() =>
        Dialing(HelloRefusal.TlsVersion, "does not support TLS 1.3", _trial.Good(5), Older);

    [Fact]
    [Trait("Category", "Slow")]
    public void Io_Tls_RefusedDialerIsToldThatItIsRefused()
    {
        using TestAuthority other = TrialCluster.NewAuthority();
        PemPair foreign = other.Issue(TrialCluster.Cluster, 1, TrialCluster.Begin, TrialCluster.End);
        _trial.Write(1, foreign, other.RootPem + _trial.Authority.RootPem);
        using CredentialStore one = _trial.Open(1);
        using CredentialStore five = _trial.OpenGood(5);
        using TransportRig acceptor = Rig(five);
        using TransportRig dialer = new(
            1, 101, options => options with { Credentials = one }, new TransportPeer(5, acceptor.Endpoint));
        dialer.Until(
            () => dialer.Counters.Refused(HelloRefusal.CredentialsRefused)
                + dialer.Counters.Refused(HelloRefusal.Closed) > 0,
            "the dialer hears it");
        acceptor.Until(
            () => acceptor.Counters.Refused(HelloRefusal.CertificateUntrusted) > 0, "the acceptor counts");
        UntilTold(dialer, "log says why");
        Assert.Empty(dialer.Events);
        Assert.Empty(acceptor.Events);
    }

    [Fact]
    public void Io_Tls_PlaintextDialerNamesTls()
    {
        using CredentialStore five = _trial.OpenGood(5);
        using TransportRig acceptor = Rig(five);
        using TransportRig dialer = new(1, 101, null, new TransportPeer(5, acceptor.Endpoint));
        dialer.Until(() => dialer.Counters.Refused(HelloRefusal.SpeaksTls) > 0, "the dialer names it");
        UntilTold(dialer, "configure TransportSecurity here");
    }

    [Fact]
    public void Io_Tls_AddressesOffLoopbackAreAllowedWithCredentialsOnly()
    {
        using CredentialStore store = _trial.OpenGood(5);
        var away = new TransportPeer(7, new IPEndPoint(IPAddress.Parse("192.0.2.7"), 7101));
        using TransportRig rig = new(
            5, 505, options => options with { Credentials = store, Peers = [TransportRig.Silent(1)] });
        TransportOptions plain = rig.Options with { Credentials = null, Peers = [away] };
        Assert.Contains("TransportSecurity", Assert.Throws<ArgumentException>(plain.Validate).Message);
        (rig.Options with { Peers = [away] }).Validate();
    }

    private static SslProtocols Older =>
#pragma warning disable CA5398, CA5397 // An older peer is what the test is about.
        SslProtocols.Tls12;
#pragma warning restore CA5398, CA5397

    private static TransportRig Rig(CredentialStore store, TimeSpan? timeout = null) => new(
        5,
        505,
        options => options with
        {
            Credentials = store,
            HandshakeTimeout = timeout ?? options.HandshakeTimeout,
        },
        TransportRig.Silent(1));

    /// <summary>Dials as a client that trusts anybody.</summary>
    private static SslStream Dial(IPEndPoint address, PemPair? certificate, SslProtocols versions = SslProtocols.None)
    {
        var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp)
        {
            ReceiveTimeout = 30_000,
        };
        socket.Connect(address);
        return TrialClient.Shake(new NetworkStream(socket, ownsSocket: true), certificate, versions);
    }

    private static void UntilTold(TransportRig rig, string text) => rig.Until(
        () => rig.Lines.Any(line => line.Contains(text, StringComparison.Ordinal)), $"a line that holds: {text}");

    private static void AssertOnly(TransportRig rig, HelloRefusal refusal, string text)
    {
        // Counted first, then told.
        rig.Until(() => rig.Counters.Refused(refusal) == 1, $"{refusal} counted");
        UntilTold(rig, refusal.ToString());
        Assert.Equal(1, rig.Counters.RefusedHellosInAll);
        string line = Assert.Single(rig.Lines, line => line.Contains(refusal.ToString(), StringComparison.Ordinal));
        Assert.Contains(text, line, StringComparison.Ordinal);
    }

    private void Accepting(HelloRefusal refusal, string text, PemPair? certificate)
    {
        using CredentialStore store = _trial.OpenGood(5);
        using TransportRig rig = Rig(store);

        // With TLS 1.3 the dialer may believe that it is through before it is refused.
        _ = Record.Exception(() =>
        {
            using SslStream tls = Dial(rig.Endpoint, certificate);
            tls.Write(RawPeer.Bytes(RawPeer.GoodHello(1, 5, Lane.Control)));
            Assert.Equal(0, tls.Read(new byte[1]));
        });
        AssertOnly(rig, refusal, text);
        Assert.Equal(0, rig.Counters.ConnectionsOpened);
    }

    /// <summary>A transport dials a server with this certificate.</summary>
    private void Dialing(
        HelloRefusal refusal,
        string text,
        PemPair certificate,
        SslProtocols versions = SslProtocols.None,
        int attempts = 1)
    {
        using var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen();
        using X509Certificate2 own = TrialClient.WithKey(certificate);
        var server = new SslServerAuthenticationOptions { ServerCertificate = own, EnabledSslProtocols = versions };
        var serving = new Thread(() => Record.Exception(() => Serve(listener, server)));
        serving.Start();
        using CredentialStore store = _trial.OpenGood(1);
        using (TransportRig rig = new(
            1,
            101,
            options => options with { Credentials = store },
            new TransportPeer(5, (IPEndPoint)listener.LocalEndPoint!)))
        {
            rig.Until(() => rig.Counters.Refused(refusal) >= attempts, $"{refusal} counted");

            UntilTold(rig, refusal.ToString());

            // One copy for both figures: the dialer goes on meanwhile.
            TransportCounters counters = rig.Counters;
            Assert.Equal(counters.Refused(refusal), counters.RefusedHellosInAll);
            Assert.All(
                rig.Lines.Where(static line => line.Contains("refused", StringComparison.Ordinal)),
                line => Assert.Contains(text, line, StringComparison.Ordinal));
        }

        listener.Dispose();
        Assert.True(serving.Join(TimeSpan.FromSeconds(30)));
    }

    /// <summary>Shakes hands with everybody, until the listener is closed.</summary>
    private static void Serve(Socket listener, SslServerAuthenticationOptions options)
    {
        while (true)
        {
            using var stream = new NetworkStream(listener.Accept(), ownsSocket: true);
            using var tls = new SslStream(stream);
            _ = Record.Exception(() => tls.AuthenticateAsServer(options));
        }
    }
}
