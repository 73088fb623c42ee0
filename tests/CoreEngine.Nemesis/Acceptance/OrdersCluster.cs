using System;
using System.Collections.Concurrent;
using System.IO;
using System.Linq;
using System.Text;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>Three processes of the Orders sample with TLS, which list their peers by name.</summary>
internal sealed class OrdersCluster : NamespacedCluster
{
    internal static readonly uint[] Replicas = [1, 2, 3];

    private static readonly ClusterId Id = new(0x0DE5, 1);

    private readonly string _password = Guid.NewGuid().ToString("N");
    private readonly TestCertificateFiles _certificates;
    private readonly string _builds;

    internal OrdersCluster(Scratch scratch, NetworkLab network, string builds)
        : base(scratch, network)
    {
        (_builds, InService) = (builds, Replicas);
        _certificates = new TestCertificateFiles(scratch.Sub("certificates"));
        _certificates.EnsureAuthority(Id);
        Array.ForEach(Replicas, replica => _certificates.Issue(Id, replica, TimeSpan.FromDays(100)));
        Publish(Replicas);
        Http.DefaultRequestHeaders.Authorization =
            new("Basic", Convert.ToBase64String(Encoding.ASCII.GetBytes($"admin:{_password}")));
    }

    /// <summary>The release that each replica starts with.</summary>
    internal ConcurrentDictionary<uint, int> Releases { get; } = new(Replicas.ToDictionary(id => id, _ => 0));

    internal override void Start(uint replica, params string[] extra)
    {
        string program = Path.Combine(_builds, $"{Releases[replica]}", "Orders");
        CredentialFiles tls = _certificates.Of(replica);
        string[] settings =
        [
            "Replicas=", "Address=",
            $"Cluster={Id}", .. Replicas.Select(peer => $"Peers__{peer}={DnsName(peer)}:7101"),
            $"TransportSecurity__CertificateFile={tls.Certificate}", $"TransportSecurity__KeyFile={tls.Key}",
            $"TransportSecurity__TrustFile={tls.Trust}", "Groups__orders__MaxIdempotencyKeys=1000000",
            "Groups__orders__Snapshots__LogBytes=200000", "Groups__orders__Snapshots__KeptLogBytes=0", .. extra,
        ];
        Launch(replica, program, [.. Through(replica), $"AdminPassword={_password}"], settings);
    }

    internal void Move(uint replica)
    {
        Network.Move(replica);
        Publish(Replicas);
    }

    protected override string DnsName(uint replica) => $"orders-{replica}.test";
}
