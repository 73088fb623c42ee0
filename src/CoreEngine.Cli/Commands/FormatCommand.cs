using System;
using System.Collections.Generic;
using System.CommandLine;
using System.IO;
using System.Security.Cryptography;
using CoreEngine.Model;
using CoreEngine.Settings;

namespace CoreEngine.Cli.Commands;

/// <summary><c>coreengine format DIR...</c>: prepares data directories.</summary>
internal static class FormatCommand
{
    internal const long SegmentBytesDefault = 64L * 1024 * 1024;

    private const int ShardsTop = 64;

    internal static Command Create()
    {
        var directories = new Argument<string[]>("DIR")
        {
            Description = "Empty or missing directories. Several become replicas 1, 2, ... of one cluster.",
            Arity = ArgumentArity.OneOrMore,
        }.AsPath();
        var replica = Syntax.Option<uint?>("--replica", "The replica ID, from 1. Only with a single DIR. Default: 1.");
        var cluster = Syntax.Option<string?>(
            "--cluster", "The cluster's name, or its ID of 32 hexadecimal digits. Default: a new random ID.");
        var segmentBytes = Syntax.Option<long>(
            "--segment-bytes", SegmentBytesDefault,
            "Log segment size, a multiple of 1 MiB. Must match segmentBytes in the configuration.");
        var shards = Syntax.Option<int>(
            "--shards", 1, "Number of shards, each with a log and a thread. Must match shards in the configuration.");
        var command = new Command("format", "Prepares data directories for the replicas of a cluster.")
        {
            directories, replica, cluster, segmentBytes, shards,
        };
        command.SetAction(parsed => Run(
            parsed.GetRequiredValue(directories),
            parsed.GetValue(replica),
            parsed.GetValue(cluster),
            parsed.GetRequiredValue(segmentBytes),
            parsed.GetRequiredValue(shards)));
        return command;
    }

    private static int Run(string[] directories, uint? replica, string? clusterText, long segmentBytes, int shards)
    {
        ClusterId cluster =
            ReadCluster("--cluster", clusterText) ?? ClusterId.Read(RandomNumberGenerator.GetBytes(ClusterId.Bytes));
        Verify(directories, replica, segmentBytes, shards);
        uint next = replica ?? 1;
        foreach (string directory in directories)
        {
            Engine.Format(directory, cluster, next, segmentBytes, shards);
            Console.WriteLine($"formatted {directory} as replica {next} of cluster {cluster}");
            next++;
        }

        ShowNext(directories, cluster, segmentBytes, shards);
        return ExitCode.Ok;
    }

    /// <returns>Null if the option was not given.</returns>
    internal static ClusterId? ReadCluster(string option, string? text) => text is null ? null
        : ClusterName.Parse(text) ?? throw new BadInputException(
            $"{option}: must be {ClusterName.Expected}, but is {SettingText.Quote(text)}");

    private static void Verify(string[] directories, uint? replica, long segmentBytes, int shards)
    {
        Syntax.Check(replica != 0, "--replica: is 0; replica IDs start at 1");
        Syntax.Check(
            replica is null || directories.Length <= 1,
            "--replica: needs a single DIR; several directories get the IDs 1, 2, ...");
        Syntax.Check(
            segmentBytes >= 1024 * 1024 && segmentBytes % (1024 * 1024) == 0,
            $"--segment-bytes: is {segmentBytes}, must be a multiple of 1048576 (1 MiB)");
        Syntax.Check(shards is >= 1 and <= ShardsTop, $"--shards: is {shards}, must be from 1 to {ShardsTop}");
        var seen = new HashSet<string>(StringComparer.Ordinal);
        string? twice = Array.Find(directories, directory => !seen.Add(Path.GetFullPath(directory)));
        Syntax.Check(twice is null, $"DIR: {twice} is listed twice; each replica needs its own directory");
    }

    private static void ShowNext(string[] directories, ClusterId cluster, long segmentBytes, int shards)
    {
        Console.WriteLine();
        Console.WriteLine("next: one configuration file per replica (the commented sample is replica.json), with");
        Console.WriteLine($"  \"directory\": \"{directories[0]}\", \"cluster\": \"{cluster}\"");
        if (segmentBytes != SegmentBytesDefault)
        {
            Console.WriteLine($"  \"segmentBytes\": {segmentBytes}");
        }

        if (shards != 1)
        {
            Console.WriteLine($"  \"shards\": {shards}");
        }

        Console.WriteLine("then: coreengine run --config replica.json");
    }
}
