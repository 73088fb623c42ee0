using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using CoreEngine.Cli.Cluster;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>Processes of the Orders sample with the settings and the secret of clients.yaml.</summary>
/// <remarks>They take the machines after the replicas', so <see cref="ServiceCluster.InService"/> can name both.
/// </remarks>
internal sealed class ClientPods : NamespacedCluster
{
    internal static readonly uint[] Machines = [.. Enumerable.Range(4, 12).Select(static id => (uint)id)];

    private readonly string _program;
    private readonly string[] _variables;

    /// <param name="certificates">The directory that the replicas' certificates came from.</param>
    internal ClientPods(
        Scratch scratch, NetworkLab network, Recipe replicas, string manifest, string certificates, string program)
        : base(scratch, network)
    {
        _program = program;
        string text = File.ReadAllText(manifest);

        // The run merges the settings and scales as Kubernetes does with these lines.
        _ = Recipe.Find(text, @"configMapRef: \{ name: orders \}\n *- configMapRef: \{ name: orders-clients \}");
        _ = Recipe.Find(text, $"^  maxReplicas: {Machines.Length}$");
        string[] options = ["--cluster", replicas.Settings["Cluster"], "--replicas", "3", "--out", certificates];
        _ = ChildProcess.Run(ToolProcess.Command(["certificates", "--client", .. options])).RequireSuccess();
        string secret = Directory.CreateDirectory(scratch.Sub("client-secret")).FullName;
        foreach ((string key, string path) in Recipe.Pairs(text, @"\{ key: (\S+), path: (\S+) \}"))
        {
            File.Copy(Path.Combine(certificates, key), Path.Combine(secret, path));
        }

        // The pods lack the replicas' other volumes, so those paths lead nowhere.
        string volume = Recipe.Find(text, @"name: tls, mountPath: ([\w/]+)");
        string Relocate(string value) => !value.StartsWith('/') ? value
            : value.StartsWith($"{volume}/", StringComparison.Ordinal) ? secret + value[volume.Length..]
            : Unmounted + value;
        IEnumerable<KeyValuePair<string, string>> settings = Recipe.Pairs(text, "^  CoreEngine__(\\w+): \"(.*)\"")
            .UnionBy(replicas.Settings, static it => it.Key);
        _variables = [.. settings.Select(it => $"CoreEngine__{it.Key}={Relocate(it.Value)}")];
    }

    /// <summary>Stands for the data and backup volumes. It exists only if a client has written to them.</summary>
    internal string Unmounted => Scratch.Sub("unmounted");

    internal override void Start(uint replica, params string[] extra) =>
        Launch(replica, _program, [.. Through(replica), .. _variables, .. extra.Select(it => $"CoreEngine__{it}")]);

    /// <summary>The replica that a client's log names last.</summary>
    internal uint ReplicaOf(uint client) => uint.Parse(
        Recipe.Find(File.ReadAllText(LogFile(client)), @"(?s).*This client now uses replica (\d+)"),
        CultureInfo.InvariantCulture);

    protected override string DnsName(uint replica) => $"orders-clients-5d9c7b6f4-x{replica}";
}
