using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;

namespace CoreEngine.Load.Clients;

/// <summary>Three replicas in processes of their own, and their clients. All connections use mutual TLS.</summary>
internal sealed class InstanceCluster : IDisposable
{
    private const string Name = "totals";
    private const int AttemptsMax = 100;

    private static readonly uint[] Ids = [1, 2, 3];

    private readonly IPEndPoint[] _ports = FreePorts.Addresses(2);
    private readonly Dictionary<uint, ChildProcess> _replicas = [];
    private readonly string _home;
    private readonly ProcessGroup _processes;
    private readonly TestCertificateFiles _certificates;

    internal InstanceCluster(string home)
    {
        _home = home;
        _processes = new(home);
        _certificates = new(Path.Combine(home, "certificates"));
        ClusterId cluster = ClusterName.Parse(Name)!.Value;
        _ = _certificates.EnsureAuthority(cluster);
        Array.ForEach([PeerName.Client, .. Ids], id => _certificates.Issue(cluster, id, TimeSpan.FromDays(90)));
        Array.ForEach(Ids, Restart);
    }

    internal IReadOnlyList<ChildProcess> Replicas => [.. _replicas.Values];

    internal ChildProcess this[uint replica] => _replicas[replica];

    public void Dispose() => _processes.Dispose();

    /// <summary>Sends a request to an instance's process. It answers only once it has been healthy.</summary>
    internal static async Task<T> AskAsync<T>(ChildProcess instance, string request)
    {
        instance.WriteLine(request);
        return JsonSerializer.Deserialize<T>(
            await instance.ReadLineAsync() ?? throw new IOException($"an instance has exited: {instance.Tail()}"))!;
    }

    /// <param name="id">A replica's ID, or <see cref="PeerName.Client"/>.</param>
    internal string[] SettingsOf(uint id)
    {
        CredentialFiles tls = _certificates.Of(id);
        string[] settings =
        [
            $"Cluster={Name}", "Replicas=3", $"Replica={(id == PeerName.Client ? "none" : id)}", "FormatIfEmpty=true",
            $"Directory={_home}/{{id}}", $"Address=127.0.0.{{id}}:{_ports[0].Port}",
            $"ClientAddress=127.0.0.{{id}}:{_ports[1].Port}", $"TransportSecurity:CertificateFile={tls.Certificate}",
            $"TransportSecurity:KeyFile={tls.Key}", $"TransportSecurity:TrustFile={tls.Trust}",
        ];
        return [.. settings.Select(static setting => $"CoreEngine:{setting}")];
    }

    internal ChildProcess Spawn(uint id)
    {
        _processes.Start(
            ProcessGroup.OwnCommand(["clients-instance", .. SettingsOf(id)]), new() { OnError = static _ => { } });
        return _processes.Members[^1];
    }

    internal void Restart(uint replica) => _replicas[replica] = Spawn(replica);

    /// <summary>Waits for all replicas.</summary>
    internal async Task<(uint Leader, uint Follower)> FindRolesAsync()
    {
        bool[] leads = await Task.WhenAll(Ids.Select(id => AskAsync<bool>(_replicas[id], "leads")));
        return leads.Count(true) == 1
            ? (Ids[leads.IndexOf(true)], Ids[leads.IndexOf(false)])
            : throw new IOException("the replicas are healthy, but do not have exactly one leader");
    }

    /// <summary>Starts clients in this process until one chooses the replica.</summary>
    internal async Task<Instance> ConnectAsync(uint replica)
    {
        for (int attempt = 0; attempt < AttemptsMax; attempt++)
        {
            Instance client = await Instance.StartAsync(SettingsOf(PeerName.Client));
            if (client.Replica == $"{replica}")
            {
                return client;
            }

            await client.DisposeAsync();
        }

        throw new IOException($"none of {AttemptsMax} clients chose replica {replica}");
    }
}
