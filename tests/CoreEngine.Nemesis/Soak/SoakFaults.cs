using System;
using System.Diagnostics;
using System.IO;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Config;
using CoreEngine.Cli.Resp;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Nemesis.Cluster;
using CoreEngine.Nemesis.Machine;
using CoreEngine.Nemesis.Mixed;

namespace CoreEngine.Nemesis.Soak;

/// <summary>Faults that last a set time, or that need TLS or a movable clock. No replica may end from them.</summary>
internal sealed class SoakFaults(Stage stage, NetworkLab network, WallClocks clocks)
{
    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan RecoveryMax = TimeSpan.FromSeconds(5);

    internal Fault[] All =>
    [
        AtLeader(FaultMenu.DiskFull, FillDiskAsync),
        AtLeader("no free descriptors", ExhaustDescriptorsAsync),
        AtLeader("unusable certificate renewal", RenewBadlyAsync),
        AtLeader("wall clock five years ahead", JumpClockAsync),
        AtLeader("health probes", ProbeAsync),
        AtLeader("session sequence near 2^64", SendHugeSequenceAsync),
    ];

    /// <summary>Drops all packets between replicas, for long enough that TCP backs off.</summary>
    internal Fault SilentPartition(TimeSpan length) => new("silent partition", Need.Network, async () =>
    {
        foreach (ServerProcess replica in stage.Cluster.Replicas)
        {
            network.Isolate(replica.Replica);
        }

        await Task.Delay(length);
        network.Heal();
        long healed = Stopwatch.GetTimestamp();
        await stage.Load.GoesOnAsync(1);
        TimeSpan recovery = Stopwatch.GetElapsedTime(healed);
        string result = $"{length.TotalSeconds:0} s, first write {recovery.TotalSeconds:0.0} s after it healed";
        return recovery <= RecoveryMax ? result : throw new ClusterException(result);
    });

    private Fault AtLeader(string name, Func<ServerProcess, Task> strike) => new(name, Need.None, async () =>
    {
        ServerProcess leader = await stage.Cluster.FindLeaderAsync();
        await strike(leader);
        return $"replica {leader.Replica}";
    });

    private static async Task FillDiskAsync(ServerProcess victim)
    {
        using var ballast = new Ballast(Path.GetDirectoryName(victim.DataDirectory)!);
        await Task.Delay(2 * Duration);
    }

    /// <summary>The replica is also cut off for a while, so that it needs new sockets.</summary>
    private async Task ExhaustDescriptorsAsync(ServerProcess victim)
    {
        string process = $"--pid={victim.ProcessId()}";
        Shell.TryRun(out string limit, "prlimit", process, "--nofile", "--output=SOFT", "--noheadings");
        Shell.Run("prlimit", process, "--nofile=16:");
        await Task.Delay(Duration / 2);
        network.Isolate(victim.Replica);
        await Task.Delay(Duration);
        network.Heal();
        Shell.Run("prlimit", process, $"--nofile={limit}:");
    }

    /// <summary>Installs a certificate without the clientAuth usage, and later a valid one.</summary>
    private async Task RenewBadlyAsync(ServerProcess victim)
    {
        var files = new TestCertificateFiles(stage.Scratch.Sub("certificates"));
        CredentialFiles own = files.Of(victim.Replica);
        using var root = X509Certificate2.CreateFromPemFile(
            files.Authority, Path.ChangeExtension(files.Authority, "key"));
        using var valid = X509Certificate2.CreateFromPemFile(own.Certificate, own.Key);
        using ECDsa key = valid.GetECDsaPrivateKey()!;
        var request = new CertificateRequest(valid.SubjectName, key, HashAlgorithmName.SHA256);
        foreach (X509Extension extension in valid.Extensions)
        {
            request.CertificateExtensions.Add(extension is X509EnhancedKeyUsageExtension
                ? new X509EnhancedKeyUsageExtension([new Oid("1.3.6.1.5.5.7.3.1")], critical: false)
                : extension);
        }

        using X509Certificate2 serverOnly = request.Create(root, valid.NotBefore, valid.NotAfter, [1]);
        await File.WriteAllTextAsync(own.Certificate, serverOnly.ExportCertificatePem());
        await Task.Delay(TimeSpan.FromSeconds(ReplicaConfig.Defaults.TlsReloadSeconds) + Duration);
        await stage.Cluster.CallAsync(victim, ["SET", "renewed", "badly"]);
        files.Issue(stage.Cluster.Id, victim.Replica, TimeSpan.FromDays(100));
    }

    private async Task JumpClockAsync(ServerProcess victim)
    {
        clocks.Set(victim.Replica, "+5y");
        await Task.Delay(Duration);
        clocks.Set(victim.Replica, "+0");
    }

    private async Task ProbeAsync(ServerProcess victim)
    {
        for (int i = 0; i < 200; i++)
        {
            using Socket socket = network.OpenSocket();
            await socket.ConnectAsync(victim.Client.Address, NemesisCluster.PeerPort);
        }
    }

    /// <summary>The reply may be a refusal, but there must be one.</summary>
    private async Task SendHugeSequenceAsync(ServerProcess victim)
    {
        using RespConnection first = await stage.Cluster.ConnectAsync(victim);
        using RespConnection second = await stage.Cluster.ConnectAsync(victim);
        await first.CallAsync("SESSION", "OPEN");
        long session = (await first.ReadAsync()).Integer;
        await second.CallAsync("SESSION", "RESUME", $"{session}", $"{ulong.MaxValue - 15}");
        await second.CallAsync("SET", "huge", "sequence");
    }
}
