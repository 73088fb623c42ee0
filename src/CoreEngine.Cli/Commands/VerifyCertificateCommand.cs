using System;
using System.CommandLine;
using System.IO;
using System.Linq;
using CoreEngine.Cli.Keys;
using CoreEngine.Crypto;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Cli.Commands;

/// <summary><c>coreengine verify-certificate</c>: checks a commit proof or evidence offline.</summary>
internal static class VerifyCertificateCommand
{
    /// <summary>Larger than any proof or evidence.</summary>
    private const int FileBytesMax = 4 * 1024 * 1024;
    private const int PreviewBytesMax = 128;

    internal static Command Create()
    {
        var file = new Argument<string>("FILE") { Description = "A commit proof or exported evidence." };
        var keys = new Option<string[]>("--keys")
        {
            Description = "The trusted public keys: a key directory, a members.pem, or every member's .pub file.",
            Required = true,
            AllowMultipleArgumentsPerToken = true,
        };
        var export = Syntax.Option<string?>(
            "--export", "A directory for a valid proof's command.bin, reply.bin, checkpoint.bin and checkpoint.sig.")
            .AsPath();
        var inclusion = new Option<bool>("--inclusion-only")
        {
            Description = "Accepts a proof without an outcome, whose command may have been rejected.",
        };
        var command = new Command("verify-certificate", "Verifies a commit proof or exported evidence offline.")
        {
            file, keys, export, inclusion,
        };
        command.SetAction(parsed => Run(
            parsed.GetRequiredValue(file),
            parsed.GetRequiredValue(keys),
            parsed.GetValue(export),
            parsed.GetValue(inclusion)));
        return command;
    }

    private static int Run(string file, string[] paths, string? export, bool isInclusionEnough)
    {
        TrustedKeys[] sets = KeyInput.Read(() => Array.ConvertAll(paths, KeyFiles.LoadTrusted));
        MemberKey[] members = [.. sets.SelectMany(static set => set.Members).Distinct()];
        byte[] bytes = KeyInput.Read(() => Read(file));
        if (bytes.AsSpan().StartsWith(Evidence.Magic))
        {
            return export is null
                ? VerifyEvidence(bytes, sets[0], [.. members, .. KeyInput.Read(() => LaterMembers(paths))])
                : throw new BadInputException("--export: evidence holds no command or checkpoint; omit the option");
        }

        CommitProof proof;
        try
        {
            proof = CommitProof.Parse(bytes);
        }
        catch (InvalidDataException malformed)
        {
            return Invalid(malformed.Message);
        }

        TrustedKeys trusted = Ed25519Keys.Trust(members, [.. sets.SelectMany(static set => set.ThresholdKeys)]);
        if (isInclusionEnough
            ? !proof.TryVerifyInclusion(trusted, out VerifiedCommit? commit, out string? error)
            : !proof.TryVerify(trusted, out commit, out error))
        {
            return Invalid(error);
        }

        Print(commit);
        if (export is not null)
        {
            try
            {
                Export(commit, export);
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or ArgumentException)
            {
                throw new BadInputException($"--export: {failure.Message} Choose another directory.", failure);
            }
        }

        return ExitCode.Ok;
    }

    private static byte[] Read(string file)
    {
        if (file.Length == 0 || Directory.Exists(file))
        {
            throw new BadInputException("FILE must name one file, written by 'admin proof' or 'admin evidence'");
        }

        using FileStream stream = File.OpenRead(file);
        byte[] bytes = new byte[FileBytesMax];
        return bytes[..stream.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false)];
    }

    private static MemberKey[] LaterMembers(string[] paths) =>
    [
        .. paths.Where(Directory.Exists).SelectMany(static path => Directory.GetFiles(path, "replica-*.pub"))
            .Select(KeyFiles.LoadMember),
    ];

    private static int VerifyEvidence(byte[] bytes, TrustedKeys initial, MemberKey[] members)
    {
        if (Evidence.Verify(bytes, initial, members) is not { } evidence)
        {
            return Invalid("The file proves no violation by a trusted key. If the accused member joined later or "
                + "changed its key, add its .pub file to --keys.");
        }

        Console.WriteLine($"valid: {evidence}");
        Console.WriteLine($"key          {evidence.Key.Key}");
        return ExitCode.Ok;
    }

    private static int Invalid(string reason)
    {
        Console.Error.WriteLine($"invalid: {reason}");
        return ExitCode.Fault;
    }

    private static void Print(VerifiedCommit commit)
    {
        ReadOnlySpan<byte> command = commit.Command.Span;
        string outcome = commit.Outcome is { } signed
            ? $"{signed}, with a reply of {Preview(signed.Reply.Span)}"
            : "not covered: the command may have been refused or rejected";
        string threshold = commit.StatedThreshold switch
        {
            null => "none",
            { IsKeyTrusted: true } signature => $"valid, key {signature.Key}",
            { } signature => $"ignored, because --keys does not include key {signature.Key}",
        };
        Console.WriteLine($"""
            valid: the command was committed at index {commit.Index} in term {commit.Term}
            cluster      {commit.Cluster}
            group        {commit.Group}
            protocol     {(commit.IsByzantine ? "HotStuff" : "Raft (assumes that no leader lied)")}
            command      {Preview(command)}
            outcome      {outcome}
            sha256       {Digest.Of(command)}
            checkpoint   index {commit.CheckpointIndex}, root {commit.CheckpointRoot}
            signers      {string.Join(", ", commit.Signers)} of {commit.Members.Count} members
            threshold    {threshold}
            """);
    }

    private static string Preview(ReadOnlySpan<byte> bytes)
    {
        string start = string.Concat(bytes[..int.Min(bytes.Length, PreviewBytesMax)].ToArray().Select(
            static value => value is >= 0x20 and < 0x7F and not (byte)'\\' ? $"{(char)value}" : $"\\x{value:x2}"));
        return $"{bytes.Length} bytes: {start}{(bytes.Length > PreviewBytesMax ? "..." : "")}";
    }

    private static void Export(VerifiedCommit commit, string directory)
    {
        Directory.CreateDirectory(directory);
        File.WriteAllBytes(Path.Combine(directory, "command.bin"), commit.Command.Span);
        string reply = Path.Combine(directory, "reply.bin");
        File.Delete(reply);
        if (commit.Outcome is { Status: CommandStatus.Applied } outcome)
        {
            File.WriteAllBytes(reply, outcome.Reply.Span);
        }

        string message = Path.Combine(directory, "checkpoint.bin");
        string signature = Path.Combine(directory, "checkpoint.sig");
        if (commit.Threshold is { } threshold)
        {
            File.WriteAllBytes(message, threshold.Message.Span);
            File.WriteAllBytes(signature, threshold.Signature.Span);
        }
        else
        {
            // Files from an earlier export would appear to belong to this command.
            File.Delete(message);
            File.Delete(signature);
        }
    }
}
