using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using CoreEngine.Cli.Cluster;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>Processes of the Orders sample that differ only in their host names and volumes.</summary>
internal sealed class RecipeCluster : NamespacedCluster
{
    internal static readonly uint[] Machines = [1, 2, 3, 4, 5];

    /// <summary>One line for each event, which begins with a sortable time.</summary>
    private static readonly string[] LogFormat =
    [
        "Logging__Console__FormatterName=simple",
        "Logging__Console__FormatterOptions__SingleLine=true",
        "Logging__Console__FormatterOptions__UseUtcTimestamp=true",
        "Logging__Console__FormatterOptions__TimestampFormat=yyyy-MM-ddTHH:mm:ss.ffffff ",
    ];

    private readonly Recipe _recipe;
    private readonly string _program;

    internal RecipeCluster(Scratch scratch, NetworkLab network, Recipe recipe, string program)
        : base(scratch, network)
    {
        (_recipe, _program, InService) = (recipe, program, Machines[..3]);
        string[] options = ["--cluster", recipe.Settings["Cluster"], "--replicas", $"{Machines.Length}"];
        _ = ChildProcess.Run(ToolProcess.Command(["certificates", .. options, "--out", Secrets])).RequireSuccess();
    }

    internal string Secrets => Scratch.Sub("certificates");

    /// <summary>Edits the recipe. A replica reads it at its next start.</summary>
    internal void SetReplicas(int count) => _recipe.Settings["Replicas"] = $"{count}";

    internal override void Start(uint replica, params string[] extra)
    {
        if (_recipe.Moves)
        {
            Network.Move(replica);
        }

        Directory.CreateDirectory(Disk(replica));
        Directory.CreateDirectory(Backups(replica));
        IEnumerable<string> variables = _recipe.Settings.Select(it => $"{it.Key}={Relocate(replica, it.Value)}")
            .Concat(extra).Select(static setting => $"CoreEngine__{setting}");
        Launch(replica, _program, [.. Through(replica), .. LogFormat, .. variables]);
    }

    internal void WipeBackups(uint replica) => Directory.Delete(Backups(replica), recursive: true);

    /// <summary>The complete lines that all processes on a machine have logged.</summary>
    internal string[] ReadLog(uint replica) =>
        File.Exists(LogFile(replica)) ? File.ReadAllText(LogFile(replica)).Split('\n')[..^1] : [];

    protected override string DnsName(uint replica) => _recipe.DnsName(replica);

    private string Backups(uint replica) => Scratch.Sub($"backups-{replica}");

    /// <summary>Moves a path from its volume to the directory that plays that volume.</summary>
    private string Relocate(uint replica, string value)
    {
        return !value.StartsWith('/') ? value
            : Move(_recipe.DataVolume, Disk(replica))
            ?? Move(_recipe.BackupVolume, Backups(replica))
            ?? Move(_recipe.SecretVolume, Secrets)
            ?? throw new ClusterException($"{value} is on none of the recipe's volumes");

        string? Move(string volume, string target) =>
            $"{value}/".StartsWith($"{volume}/", StringComparison.Ordinal) ? target + value[volume.Length..] : null;
    }
}
