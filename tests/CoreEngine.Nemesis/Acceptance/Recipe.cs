using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>What a file in the sample's deploy folder gives to each replica.</summary>
internal sealed class Recipe
{
    /// <summary>The variables of the CoreEngine section, without their prefix.</summary>
    internal required Dictionary<string, string> Settings { get; init; }

    /// <summary>The name that the platform gives to a replica's machine, whatever the settings say.</summary>
    internal required Func<uint, string> DnsName { get; init; }

    internal required string DataVolume { get; init; }

    internal required string BackupVolume { get; init; }

    internal required string SecretVolume { get; init; }

    /// <summary>Whether a replica gets a new IP address with every start.</summary>
    internal bool Moves { get; init; }

    internal static Recipe Read(string path) =>
        Path.GetExtension(path) == ".yaml" ? OfManifest(File.ReadAllText(path)) : OfUnit(File.ReadAllText(path));

    /// <summary>The manifest as the sample's README has it edited for clients.</summary>
    internal static Recipe ReadForClients(string path) => OfManifest(File.ReadAllText(path)
        .Replace("# CoreEngine__ClientAddress", "CoreEngine__ClientAddress", StringComparison.Ordinal));

    private static Recipe OfManifest(string text)
    {
        Dictionary<string, string> settings = Pairs(text, "^  CoreEngine__(\\w+): \"(.*)\"");
        string set = Find(text, @"^kind: StatefulSet\nmetadata: \{ name: (\S+)");
        string service = Find(text, @"^  serviceName: (\S+)");

        // The run starts the pods and publishes their names as Kubernetes does with these lines.
        _ = Find(text, $@"^  replicas: {settings["Replicas"]}\b");
        _ = Find(text, "^  podManagementPolicy: Parallel");
        _ = Find(text, @"^  updateStrategy: \{ type: OnDelete");
        _ = Find(text, $@"name: {service} \}}\nspec:\n  clusterIP: None\n  publishNotReadyAddresses: true");
        return new()
        {
            Settings = settings,
            DnsName = replica => $"{set}-{replica - 1}.{service}",
            DataVolume = Find(text, @"name: data, mountPath: ([\w/]+)"),
            BackupVolume = Find(text, @"name: backups, mountPath: ([\w/]+)"),
            SecretVolume = Find(text, @"name: tls, mountPath: ([\w/]+)"),
            Moves = true,
        };
    }

    private static Recipe OfUnit(string text) => new()
    {
        Settings = Pairs(text, @"^Environment=CoreEngine__(\w+)=(.*)"),
        DnsName = static replica => $"node{replica}",
        DataVolume = $"/var/lib/{Find(text, "^StateDirectory=(.*)")}",
        BackupVolume = Find(text, "^ReadWritePaths=-(.*)"),
        SecretVolume = Find(text, "^EnvironmentFile=-(.*)/"),
    };

    internal static Dictionary<string, string> Pairs(string text, string pattern) =>
        Regex.Matches(text, pattern, RegexOptions.Multiline)
            .ToDictionary(static match => match.Groups[1].Value, static match => match.Groups[2].Value);

    internal static string Find(string text, string pattern) =>
        Regex.Match(text, pattern, RegexOptions.Multiline) is { Success: true } match
            ? match.Groups[1].Value
            : throw new ClusterException($"the recipe has no line that matches {pattern}");
}
